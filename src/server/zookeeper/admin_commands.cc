#include "server/zookeeper/admin_commands.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>

#include "base/hex.h"
#include "base/json_string.h"
#include "base/time_units.h"
#include "server/zookeeper/four_letter_words.h"
#include "server/zookeeper/monitor_metrics.h"

namespace quorate::server::zookeeper {
namespace {

// In this file, the values of Fields are already encoded as JSON.
std::string Json(std::string_view text) {
  return JsonString(text, JsonEscaping::kGo);
}

// Prints integers as signed, as Java does. A session id may therefore be negative.
std::string Json(std::integral auto value) {
  if (std::is_same_v<decltype(value), bool>) return value ? "true" : "false";
  return std::to_string(static_cast<std::int64_t>(value));
}

std::string Json(const Fields& fields) {
  std::string out = "{";
  for (const auto& [key, value] : fields) {
    out.append(out.size() == 1 ? "\n  " : ",\n  ").append(Json(key)).append(" : ");
    for (const char c : value) c == '\n' ? out += "\n  " : out += c;
  }
  return out.append(fields.empty() ? " }" : "\n}");
}

template <class Item>
std::string JsonList(const std::vector<Item>& items) {
  std::string out = "[";
  for (const Item& item : items) out.append(out.size() == 1 ? " " : ", ").append(Json(item));
  return out.append(" ]");
}

std::string Json(const PathsBySession& sessions) {
  Fields fields;
  for (const auto& [session, paths] : sessions) fields.emplace_back(Json(session), JsonList(paths));
  return Json(fields);
}

Fields QuoteValues(Fields fields) {
  for (auto& [key, value] : fields) value = Json(value);
  return fields;
}

Fields ConcatFields(Fields first, const Fields& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

Fields SessionFields(const ServerInfo::Client& client) {
  const frontend::zookeeper::ConnectionStats& traffic = client.traffic;
  return {{"session_id", Json(client.session)},
          {"last_operation", Json(client.last_operation)},
          {"established", Json(client.established_ms)},
          {"session_timeout", Json(client.timeout_ms)},
          {"last_cxid", Json(traffic.xid)},
          {"last_zxid", Json(traffic.zxid)},
          {"last_response_time", Json(NsToMs(traffic.last_response_ns))},
          {"last_latency", Json(NsToMs(traffic.latency_ns.last))},
          {"min_latency", Json(NsToMs(traffic.latency_ns.min))},
          {"avg_latency", Json(client.average_ms)},
          {"max_latency", Json(NsToMs(traffic.latency_ns.max))}};
}

Fields ConnectionFields(const ServerInfo& info, bool with_sessions) {
  std::vector<Fields> connections;
  for (const ServerInfo::Client& client : info.Clients()) {
    connections.push_back(ConcatFields({{"remote_socket_address", Json(client.peer)},
                                        {"interest_ops", Json(client.interest_ops)},
                                        {"outstanding_requests", Json(client.queued)},
                                        {"packets_received", Json(client.traffic.received)},
                                        {"packets_sent", Json(client.traffic.sent)}},
                                       with_sessions ? SessionFields(client) : Fields()));
  }
  return {{"connections", JsonList(connections)}, {"secure_connections", "[ ]"}};
}

Fields ConfigurationFields(ServerInfo& info) {
  const frontend::zookeeper::Options& options = info.settings().service;
  return {{"client_port", Json(info.client_port())},
          {"data_dir", Json(info.data_dir().path)},
          {"data_log_dir", Json(info.log_dir().path)},
          {"tick_time", Json(info.settings().tick_ms)},
          {"max_client_cnxns", Json(options.connections_per_address_max)},
          {"min_session_timeout", Json(options.session_timeout_min_ms)},
          {"max_session_timeout", Json(options.session_timeout_max_ms)},
          {"server_id", Json(info.ensemble().OwnId())},
          {"client_port_listen_backlog", "-1"}};
}

Fields ServerFields(ServerInfo& info) {
  const frontend::zookeeper::PortStats& traffic = info.traffic();
  const ServerInfo::Load load = info.CountLoad();
  const Fields response_sizes{{"last_buffer_size", Json(traffic.response_bytes.last)},
                              {"min_buffer_size", Json(traffic.response_bytes.min)},
                              {"max_buffer_size", Json(traffic.response_bytes.max)}};
  const Fields stats{{"packets_sent", Json(traffic.sent)},
                     {"packets_received", Json(traffic.received)},
                     {"client_response_stats", Json(response_sizes)},
                     {"auth_failed_count", Json(traffic.auth_failures)},
                     {"server_state", Json(info.State())},
                     {"provider_null", "false"},
                     {"uptime", Json(info.uptime_ms())},
                     {"min_latency", Json(NsToMs(traffic.latency_ns.min))},
                     {"avg_latency", AverageMs(traffic.latency_ns)},
                     {"max_latency", Json(NsToMs(traffic.latency_ns.max))},
                     {"outstanding_requests", Json(load.outstanding)},
                     {"last_processed_zxid", Json(info.zxid())},
                     {"data_dir_size", Json(info.data_dir().Bytes())},
                     {"log_dir_size", Json(info.log_dir().Bytes())},
                     {"num_alive_client_connections", Json(load.connections)}};
  return {{"version", Json(info.version())},
          {"read_only", Json(info.read_only())},
          {"server_stats", Json(stats)},
          {"client_response", Json(response_sizes)},
          {"node_count", Json(info.ZnodeCount())}};
}

Fields LeaderFields(ServerInfo& info) {
  const EnsembleView::Servers servers = info.ensemble().CurrentServers();
  const std::optional<ServerId> id = servers.IdOf(info.cluster().leader);
  if (!id || info.ensemble().IsStandalone()) return {{"error", Json("server is not initialized")}};
  return {{"is_leader", Json(info.State() == "leader")},
          {"leader_id", Json(*id)},
          {"leader_ip", Json(servers.lines.at(*id).quorum.host)}};
}

Fields ObserverFields(ServerInfo& info) {
  std::vector<Fields> observers;
  for (const ServerId id : info.CountFollowers().observers) observers.push_back({{"sid", Json(id)}});
  return {{"synced_observers", Json(observers.size())}, {"observers", JsonList(observers)}};
}

Fields VoterFields(ServerInfo& info) {
  const EnsembleView::Servers servers = info.ensemble().CurrentServers();
  Fields voters;
  for (const auto& [id, line] : servers.lines) {
    if (line.observer || info.ensemble().IsStandalone()) continue;
    const env::HostPort election{line.quorum.host, line.election_port};
    const Fields voter{{"server_addresses", JsonList(std::vector{line.quorum.ToString()})},
                       {"election_addresses", JsonList(std::vector{election.ToString()})},
                       {"client_address", Json(line.client.port == 0 ? "" : line.client.ToString())},
                       {"learner_type", Json(line.role())}};
    voters.emplace_back(Json(id), Json(voter));
  }
  return {{"current_config", Json(voters)}};
}

Fields ZabFields(ServerInfo& info) {
  if (info.ensemble().IsStandalone()) return {{"voting", "false"}, {"zabstate", Json("")}};
  return {{"myid", Json(info.ensemble().OwnId())},
          {"is_leader", Json(info.State() == "leader")},
          {"voting", Json(!info.OwnLine().observer)},
          {"last_zxid", Json(std::string("0x").append(Hex(info.zxid())))},
          {"zab_epoch", Json(info.zxid() >> 32)},
          {"zab_counter", Json(info.zxid() & UINT32_MAX)},
          {"zabstate", Json(info.cluster().leader ? "broadcast" : "election")}};
}

Fields WatchedPathFields(ServerInfo& info) {
  Fields paths;
  for (const auto& [path, sessions] : info.WatchesByPath()) paths.emplace_back(path, JsonList(sessions));
  return {{"path_to_session_ids", Json(paths)}};
}

Fields WatchSummaryFields(ServerInfo& info) {
  return {{"num_connections", Json(info.CountLoad().watching_connections)},
          {"num_paths", Json(info.watches().data.by_path().size())},
          {"num_total_watches", Json(info.watches().data.size())}};
}

Fields WatchFields(ServerInfo& info) {
  return {{"session_id_to_watched_paths", Json(info.WatchesBySession())}};
}

Fields DirectoryFields(ServerInfo& info) {
  return {{"datadir_size", Json(info.data_dir().Bytes())}, {"logdir_size", Json(info.log_dir().Bytes())}};
}

Fields DumpFields(ServerInfo& info) {
  return {{"expiry_time_to_session_ids", "{ }"}, {"session_id_to_ephemeral_paths", Json(info.Ephemerals())}};
}

Fields TraceMaskFields(ServerInfo& info) {
  return {{"tracemask", Json(info.trace_mask())}};
}

template <void (ServerInfo::*kReset)()>
Fields Reset(ServerInfo& info) {
  (info.*kReset)();
  return {};
}

bool SetTraceMask(ServerInfo& info, std::string_view query) {
  constexpr std::string_view kKey = "traceMask=";
  const std::size_t pos = query.find(kKey);
  return pos != std::string_view::npos &&
         std::from_chars(query.data() + pos + kKey.size(), query.data() + query.size(), info.trace_mask()).ec ==
             std::errc();
}

struct AdminCommand {
  std::array<std::string_view, 3> names;
  Fields (*run)(ServerInfo&);
  bool always_available = false;  // Also runs while the server is not serving clients.
};
constexpr auto kAdminCommands = std::to_array<AdminCommand>({
    {{"configuration", "conf", "config"}, ConfigurationFields},
    {{"connection_stat_reset", "crst"}, Reset<&ServerInfo::ResetClientStats>},
    {{"connections", "cons"}, [](ServerInfo& info) { return ConnectionFields(info, true); }},
    {{"dirs"}, DirectoryFields},
    {{"dump"}, DumpFields},
    {{"environment", "env", "envi"}, [](ServerInfo& info) { return QuoteValues(info.environment()); }, true},
    {{"get_trace_mask", "gtmk"}, TraceMaskFields, true},
    {{"hash"},
     [](ServerInfo&) {
       return Fields(1, {"digests", "[ ]"});
     }},
    {{"initial_configuration", "icfg"},
     [](ServerInfo& info) {
       return Fields(1, {"initial_configuration", Json(ConfigurationText(info))});
     }},
    {{"is_read_only", "isro"},
     [](ServerInfo& info) {
       return Fields(1, {"read_only", Json(info.refuses_writes())});
     }},
    {{"last_snapshot", "lsnp"},
     [](ServerInfo&) {
       return Fields{{"zxid", Json(Hex(UINT64_MAX))}, {"timestamp", "-1"}};
     }},
    {{"leader", "lead"}, LeaderFields},
    {{"monitor", "mntr"},
     [](ServerInfo& info) { return ConcatFields(QuoteValues(MonitorStrings(info)), MonitorNumbers(info)); }},
    {{"observer_connection_stat_reset", "orst"}, [](ServerInfo&) { return Fields(); }},
    {{"observers", "obsr"}, ObserverFields},
    {{"ruok"}, [](ServerInfo&) { return Fields(); }},
    {{"server_stats", "srvr"}, ServerFields},
    {{"set_trace_mask", "stmk"}, TraceMaskFields, true},
    {{"stat_reset", "srst"}, Reset<&ServerInfo::ResetServerStats>},
    {{"stats", "stat"},
     [](ServerInfo& info) { return ConcatFields(ServerFields(info), ConnectionFields(info, false)); }},
    {{"system_properties", "sysp"}, [](ServerInfo& info) { return QuoteValues(info.environment()); }, true},
    {{"voting_view"}, VoterFields},
    {{"watch_summary", "wchs"}, WatchSummaryFields},
    {{"watches", "wchc"}, WatchFields},
    {{"watches_by_path", "wchp"}, WatchedPathFields},
    {{"zabstate"}, ZabFields, true},
});

std::string ErrorJson(std::string_view name, std::string_view reason) {
  return Json(Fields{{"command", Json(name)}, {"error", Json(reason)}});
}

std::string RunKnownCommand(ServerInfo& info, const AdminCommand& command, std::string_view name,
                            std::string_view query) {
  if (!command.always_available && !info.is_serving()) return ErrorJson(name, kNotServing);
  if (command.names[0] == "set_trace_mask" && !SetTraceMask(info, query)) {
    return ErrorJson(command.names[0], "setTraceMask requires long traceMask argument");
  }
  Fields fields = command.run(info);
  fields.emplace_back("command", Json(command.names[0]));
  if (fields.front().first != "error") fields.emplace_back("error", "null");
  return Json(fields);
}

}  // namespace

AdminResponse RunAdminCommand(ServerInfo& info, std::string_view name, std::string_view query) {
  for (const AdminCommand& command : kAdminCommands) {
    if (!name.empty() && std::ranges::count(command.names, name) > 0)
      return {200, RunKnownCommand(info, command, name, query)};
  }
  std::string reason = std::string("Unknown command: ").append(name);
  if (name == "snapshot" || name == "snap") reason += ". Use quorate snapshot save";
  if (name == "restore" || name == "rest") reason += ". Use quorate snapshot restore";
  return {404, ErrorJson(name, reason)};
}

std::vector<std::string_view> AdminCommandNames() {
  std::vector<std::string_view> names;
  names.reserve(kAdminCommands.size());
  for (const AdminCommand& command : kAdminCommands) names.push_back(command.names[0]);
  return names;
}

}  // namespace quorate::server::zookeeper
