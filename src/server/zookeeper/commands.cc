#include "server/zookeeper/commands.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <concepts>

#include "frontend/json/writer.h"
#include "server/zookeeper/figures.h"
#include "server/zookeeper/words.h"

namespace quorate::server::zookeeper {
namespace {

// The values of Fields are JSON in this file.
std::string Json(std::string_view text) {
  std::string out;
  frontend::json::AppendString(text, &out);
  return out;
}

// Java has no unsigned numbers, and the id of a session may be negative there.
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

Fields Quoted(Fields texts) {
  for (auto& [key, value] : texts) value = Json(value);
  return texts;
}

Fields Joined(Fields first, const Fields& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

Fields SessionFields(const Facts::Client& client) {
  const frontend::zookeeper::ConnectionTraffic& traffic = client.traffic;
  return {{"session_id", Json(client.session)},
          {"last_operation", Json(client.last_operation)},
          {"established", Json(client.established_ms)},
          {"session_timeout", Json(client.timeout_ms)},
          {"last_cxid", Json(traffic.xid)},
          {"last_zxid", Json(traffic.zxid)},
          {"last_response_time", Json(WholeMs(traffic.last_response_ns))},
          {"last_latency", Json(WholeMs(traffic.latency_ns.last))},
          {"min_latency", Json(WholeMs(traffic.latency_ns.min))},
          {"avg_latency", Json(client.average_ms)},
          {"max_latency", Json(WholeMs(traffic.latency_ns.max))}};
}

Fields ConnectionFields(const Facts& facts, bool with_sessions) {
  std::vector<Fields> all;
  for (const Facts::Client& client : facts.Clients()) {
    all.push_back(Joined({{"remote_socket_address", Json(client.peer)},
                          {"interest_ops", Json(client.interest)},
                          {"outstanding_requests", Json(client.queued)},
                          {"packets_received", Json(client.traffic.received)},
                          {"packets_sent", Json(client.traffic.sent)}},
                         with_sessions ? SessionFields(client) : Fields()));
  }
  return {{"connections", JsonList(all)}, {"secure_connections", "[ ]"}};
}

Fields ConfigurationFields(Facts& facts) {
  const frontend::zookeeper::Options& options = facts.settings().service;
  return {{"client_port", Json(facts.client_port())},
          {"data_dir", Json(facts.data().path)},
          {"data_log_dir", Json(facts.log().path)},
          {"tick_time", Json(facts.settings().tick_ms)},
          {"max_client_cnxns", Json(options.connections_per_address_max)},
          {"min_session_timeout", Json(options.session_timeout_min_ms)},
          {"max_session_timeout", Json(options.session_timeout_max_ms)},
          {"server_id", Json(facts.roster().OwnId())},
          {"client_port_listen_backlog", "-1"}};
}

Fields ServerFields(Facts& facts) {
  const frontend::zookeeper::PortTraffic& traffic = facts.traffic();
  const Facts::Load load = facts.CountLoad();
  const Fields response_sizes{{"last_buffer_size", Json(traffic.response_bytes.last)},
                       {"min_buffer_size", Json(traffic.response_bytes.min)},
                       {"max_buffer_size", Json(traffic.response_bytes.max)}};
  const Fields stats{{"packets_sent", Json(traffic.sent)},
                     {"packets_received", Json(traffic.received)},
                     {"client_response_stats", Json(response_sizes)},
                     {"auth_failed_count", Json(traffic.auth_failures)},
                     {"server_state", Json(facts.State())},
                     {"provider_null", "false"},
                     {"uptime", Json(facts.uptime_ms())},
                     {"min_latency", Json(WholeMs(traffic.latency_ns.min))},
                     {"avg_latency", AverageMs(traffic.latency_ns)},
                     {"max_latency", Json(WholeMs(traffic.latency_ns.max))},
                     {"outstanding_requests", Json(load.outstanding)},
                     {"last_processed_zxid", Json(facts.zxid())},
                     {"data_dir_size", Json(facts.data().Bytes())},
                     {"log_dir_size", Json(facts.log().Bytes())},
                     {"num_alive_client_connections", Json(load.connections)}};
  return {{"version", Json(facts.version())},
          {"read_only", Json(facts.read_only())},
          {"server_stats", Json(stats)},
          {"client_response", Json(response_sizes)},
          {"node_count", Json(facts.ZnodeCount())}};
}

Fields LeaderFields(Facts& facts) {
  const Roster::Servers now = facts.roster().Now();
  const std::optional<ServerId> id = now.IdOf(facts.cluster().leader);
  if (!id || facts.roster().IsStandalone()) return {{"error", Json("server is not initialized")}};
  return {{"is_leader", Json(facts.State() == "leader")},
          {"leader_id", Json(*id)},
          {"leader_ip", Json(now.lines.at(*id).quorum.host)}};
}

Fields ObserverFields(Facts& facts) {
  std::vector<Fields> all;
  for (const ServerId id : facts.CountFollowers().observers) all.push_back({{"sid", Json(id)}});
  return {{"synced_observers", Json(all.size())}, {"observers", JsonList(all)}};
}

Fields VoterFields(Facts& facts) {
  const Roster::Servers now = facts.roster().Now();
  Fields voters;
  for (const auto& [id, line] : now.lines) {
    if (line.observer || facts.roster().IsStandalone()) continue;
    const env::HostPort election{line.quorum.host, line.election_port};
    const Fields voter{{"server_addresses", JsonList(std::vector{line.quorum.ToString()})},
                       {"election_addresses", JsonList(std::vector{election.ToString()})},
                       {"client_address", Json(line.client.port == 0 ? "" : line.client.ToString())},
                       {"learner_type", Json(line.role())}};
    voters.emplace_back(Json(id), Json(voter));
  }
  return {{"current_config", Json(voters)}};
}

Fields ZabFields(Facts& facts) {
  if (facts.roster().IsStandalone()) return {{"voting", "false"}, {"zabstate", Json("")}};
  return {{"myid", Json(facts.roster().OwnId())},
          {"is_leader", Json(facts.State() == "leader")},
          {"voting", Json(!facts.OwnLine().observer)},
          {"last_zxid", Json(std::string("0x").append(InHex(facts.zxid())))},
          {"zab_epoch", Json(facts.zxid() >> 32)},
          {"zab_counter", Json(facts.zxid() & UINT32_MAX)},
          {"zabstate", Json(facts.cluster().leader ? "broadcast" : "election")}};
}

Fields WatchedPathFields(Facts& facts) {
  Fields paths;
  for (const auto& [path, sessions] : facts.WatchesByPath()) paths.emplace_back(path, JsonList(sessions));
  return {{"path_to_session_ids", Json(paths)}};
}

Fields WatchSummaryFields(Facts& facts) {
  return {{"num_connections", Json(facts.CountLoad().watching)},
          {"num_paths", Json(facts.watches().data.by_path().size())},
          {"num_total_watches", Json(facts.watches().data.size())}};
}

Fields WatchFields(Facts& facts) {
  return {{"session_id_to_watched_paths", Json(facts.WatchesBySession())}};
}

Fields DirectoryFields(Facts& facts) {
  return {{"datadir_size", Json(facts.data().Bytes())}, {"logdir_size", Json(facts.log().Bytes())}};
}

Fields DumpFields(Facts& facts) {
  return {{"expiry_time_to_session_ids", "{ }"}, {"session_id_to_ephemeral_paths", Json(facts.Ephemerals())}};
}

Fields TraceMaskFields(Facts& facts) {
  return {{"tracemask", Json(facts.trace_mask())}};
}

template <void (Facts::*kReset)()>
Fields Reset(Facts& facts) {
  (facts.*kReset)();
  return {};
}

bool SetTraceMask(Facts& facts, std::string_view query) {
  constexpr std::string_view kKey = "traceMask=";
  const std::size_t at = query.find(kKey);
  return at != std::string_view::npos &&
         std::from_chars(query.data() + at + kKey.size(), query.data() + query.size(), facts.trace_mask()).ec ==
             std::errc();
}

struct AdminCommand {
  std::array<std::string_view, 3> names;
  Fields (*run)(Facts&);
  bool always = false;  // also when it does not serve
};
constexpr auto kAdminCommands = std::to_array<AdminCommand>({
    {{"configuration", "conf", "config"}, ConfigurationFields},
    {{"connection_stat_reset", "crst"}, Reset<&Facts::ResetClients>},
    {{"connections", "cons"}, [](Facts& facts) { return ConnectionFields(facts, true); }},
    {{"dirs"}, DirectoryFields},
    {{"dump"}, DumpFields},
    {{"environment", "env", "envi"}, [](Facts& facts) { return Quoted(facts.environment()); }, true},
    {{"get_trace_mask", "gtmk"}, TraceMaskFields, true},
    {{"hash"},
     [](Facts&) {
       return Fields(1, {"digests", "[ ]"});
     }},
    {{"initial_configuration", "icfg"},
     [](Facts& facts) {
       return Fields(1, {"initial_configuration", Json(ConfigurationText(facts))});
     }},
    {{"is_read_only", "isro"},
     [](Facts& facts) {
       return Fields(1, {"read_only", Json(facts.read_only())});
     }},
    {{"last_snapshot", "lsnp"},
     [](Facts&) {
       return Fields{{"zxid", Json(InHex(UINT64_MAX))}, {"timestamp", "-1"}};
     }},
    {{"leader", "lead"}, LeaderFields},
    {{"monitor", "mntr"}, [](Facts& facts) { return Joined(Quoted(MonitorTexts(facts)), MonitorNumbers(facts)); }},
    {{"observer_connection_stat_reset", "orst"}, [](Facts&) { return Fields(); }},
    {{"observers", "obsr"}, ObserverFields},
    {{"ruok"}, [](Facts&) { return Fields(); }},
    {{"server_stats", "srvr"}, ServerFields},
    {{"set_trace_mask", "stmk"}, TraceMaskFields, true},
    {{"stat_reset", "srst"}, Reset<&Facts::ResetServer>},
    {{"stats", "stat"}, [](Facts& facts) { return Joined(ServerFields(facts), ConnectionFields(facts, false)); }},
    {{"system_properties", "sysp"}, [](Facts& facts) { return Quoted(facts.environment()); }, true},
    {{"voting_view"}, VoterFields},
    {{"watch_summary", "wchs"}, WatchSummaryFields},
    {{"watches", "wchc"}, WatchFields},
    {{"watches_by_path", "wchp"}, WatchedPathFields},
    {{"zabstate"}, ZabFields, true},
});

std::string Failure(std::string_view name, std::string_view why) {
  return Json(Fields{{"command", Json(name)}, {"error", Json(why)}});
}

}  // namespace

std::string RunAdminCommand(Facts& facts, std::string_view name, std::string_view query) {
  for (const AdminCommand& command : kAdminCommands) {
    if (name.empty() || std::find(command.names.begin(), command.names.end(), name) == command.names.end()) continue;
    if (!command.always && !facts.serves()) return Failure(name, kNotServing);
    if (command.names[0] == "set_trace_mask" && !SetTraceMask(facts, query)) {
      return Failure(command.names[0], "setTraceMask requires long traceMask argument");
    }
    Fields fields = command.run(facts);
    fields.emplace_back("command", Json(command.names[0]));
    if (fields.front().first != "error") fields.emplace_back("error", "null");
    return Json(fields);
  }
  return Failure(name, std::string("Unknown command: ").append(name));
}

std::vector<std::string_view> CommandNames() {
  std::vector<std::string_view> names;
  names.reserve(kAdminCommands.size());
  for (const AdminCommand& command : kAdminCommands) names.push_back(command.names[0]);
  return names;
}

}  // namespace quorate::server::zookeeper
