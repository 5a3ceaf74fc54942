#include "server/zookeeper/four_letter_words.h"

#include <algorithm>
#include <array>
#include <sstream>

#include "base/hex.h"
#include "base/time_units.h"
#include "coord/znode/paths.h"
#include "server/zookeeper/monitor_metrics.h"

namespace quorate::server::zookeeper {
namespace {

// A client may watch a path with arbitrary bytes. Mask them, so that they cannot forge lines or control a terminal.
std::string SanitizePath(std::string_view path) {
  std::string text(path);
  if (coord::IsValidPath(path)) return text;
  std::replace_if(
      text.begin(), text.end(), [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

void PrintSession(const ServerInfo::Client& client, std::ostream& out) {
  const frontend::zookeeper::ConnectionStats& traffic = client.traffic;
  out << ",sid=0x" << Hex(client.session) << ",lop=" << client.last_operation << ",est=" << client.established_ms
      << ",to=" << client.timeout_ms;
  if (traffic.xid >= 0 || client.last_operation != "NA") {  // The handshake counts as xid 0.
    out << ",lcxid=0x" << Hex(static_cast<std::uint64_t>(std::max(traffic.xid, 0)));
  }
  out << ",lzxid=0x" << Hex(static_cast<std::uint64_t>(traffic.zxid)) << ",lresp=" << NsToMs(traffic.last_response_ns)
      << ",llat=" << NsToMs(traffic.latency_ns.last) << ",minlat=" << NsToMs(traffic.latency_ns.min)
      << ",avglat=" << client.average_ms << ",maxlat=" << NsToMs(traffic.latency_ns.max);
}

void PrintClients(const ServerInfo& info, bool with_sessions, std::ostream& out) {
  for (const ServerInfo::Client& client : info.Clients()) {
    out << " /" << client.peer << '[' << client.interest_ops << "](queued=" << client.queued
        << ",recved=" << client.traffic.received << ",sent=" << client.traffic.sent;
    if (with_sessions && client.session != 0) PrintSession(client, out);
    out << ")\n";
  }
  out << '\n';
}

void PrintServer(const ServerInfo& info, bool with_clients, std::ostream& out) {
  out << "Zookeeper version: " << info.version() << '\n';
  if (info.read_only()) out << "READ-ONLY mode; serving only read-only clients\n";
  if (with_clients) PrintClients(info, false, out << "Clients:\n");
  const frontend::zookeeper::PortStats& traffic = info.traffic();
  const ServerInfo::Load load = info.CountLoad();
  out << "Latency min/avg/max: " << NsToMs(traffic.latency_ns.min) << '/' << AverageMs(traffic.latency_ns) << '/'
      << NsToMs(traffic.latency_ns.max) << "\nReceived: " << traffic.received << "\nSent: " << traffic.sent
      << "\nConnections: " << load.connections << "\nOutstanding: " << load.outstanding << "\nZxid: 0x"
      << Hex(info.zxid()) << "\nMode: " << info.State() << "\nNode count: " << info.ZnodeCount() << '\n';
  if (info.State() == "leader") out << "Proposal sizes last/min/max: -1/-1/-1\n";  // Not measured.
}

void PrintPaths(const PathsBySession& sessions, std::string_view id_suffix, std::ostream& out) {
  for (const auto& [session, paths] : sessions) {
    out << "0x" << Hex(session) << id_suffix << '\n';
    for (const std::string_view path : paths) out << '\t' << SanitizePath(path) << '\n';
  }
}

// Lists the sessions in the format of a ZooKeeper follower.
void PrintDump(ServerInfo& info, std::ostream& out) {
  const std::vector<ServerInfo::Client> clients = info.Clients();
  std::map<std::uint64_t, std::uint64_t> timeouts;
  for (const ServerInfo::Client& client : clients) timeouts[client.session] = client.timeout_ms;
  out << "SessionTracker dump:\nGlobal Sessions(" << info.tree().sessions().size() << "):\n";
  for (const auto& [session, password] : info.tree().sessions()) {
    out << "0x" << Hex(session.value);
    if (timeouts.contains(session.value)) out << '\t' << timeouts[session.value] << "ms";
    out << '\n';
  }
  const PathsBySession ephemerals = info.Ephemerals();
  out << "ephemeral nodes dump:\nSessions with Ephemerals (" << ephemerals.size() << "):\n";
  PrintPaths(ephemerals, ":", out);
  out << "Connections dump:\nConnections Sets (1)/(" << clients.size() << "):\n";
  for (const ServerInfo::Client& client : clients) {
    out << "\tip: /" << client.peer << " sessionId: 0x" << Hex(client.session) << '\n';
  }
}

void PrintDirectories(ServerInfo& info, std::ostream& out) {
  out << "datadir_size: " << info.data_dir().Bytes() << "\nlogdir_size: " << info.log_dir().Bytes() << '\n';
}

void PrintEnvironment(ServerInfo& info, std::ostream& out) {
  out << "Environment:\n";
  for (const auto& [key, value] : info.environment()) out << key << '=' << value << '\n';
}

void PrintReadWriteMode(ServerInfo& info, std::ostream& out) {
  out << (!info.is_serving() ? "null" : info.refuses_writes() ? "ro" : "rw");
}

void PrintMonitor(ServerInfo& info, std::ostream& out) {
  for (const Fields& fields : {MonitorStrings(info), MonitorNumbers(info)}) {
    for (const auto& [key, value] : fields) out << "zk_" << key << '\t' << value << '\n';
  }
}

void PrintWatchSummary(ServerInfo& info, std::ostream& out) {
  out << info.CountLoad().watching_connections << " connections watching " << info.watches().data.by_path().size()
      << " paths\nTotal watches:" << info.watches().data.size() << '\n';
}

void PrintWatchesBySession(ServerInfo& info, std::ostream& out) {
  PrintPaths(info.WatchesBySession(), "", out);
  out << '\n';
}

void PrintWatchesByPath(ServerInfo& info, std::ostream& out) {
  for (const auto& [path, sessions] : info.WatchesByPath()) {
    out << SanitizePath(path) << '\n';
    for (const std::uint64_t session : sessions) out << "\t0x" << Hex(session) << '\n';
  }
  out << '\n';
}

void RunResetClientStats(ServerInfo& info, std::ostream& out) {
  info.ResetClientStats();
  out << "Connection stats reset.\n";
}

void RunResetServerStats(ServerInfo& info, std::ostream& out) {
  info.ResetServerStats();
  out << "Server stats reset.\n";
}

struct FourLetterWord {
  std::string_view name;
  void (*print)(ServerInfo&, std::ostream&);
  bool always_available = false;  // Also runs while the server is not serving clients.
};
constexpr auto kFourLetterWords = std::to_array<FourLetterWord>({
    {"conf", [](ServerInfo& info, std::ostream& out) { out << ConfigurationText(info); }},
    {"cons", [](ServerInfo& info, std::ostream& out) { PrintClients(info, true, out); }},
    {"crst", RunResetClientStats},
    {"dirs", PrintDirectories},
    {"dump", PrintDump},
    {"envi", PrintEnvironment, true},
    {"gtmk", [](ServerInfo& info, std::ostream& out) { out << info.trace_mask(); }, true},
    {"hash", [](ServerInfo&, std::ostream&) {}},  // Empty, as with digest.enabled=false.
    {"isro", PrintReadWriteMode, true},
    {"mntr", PrintMonitor},
    {"ruok", [](ServerInfo&, std::ostream& out) { out << "imok"; }, true},
    {"srst", RunResetServerStats},
    {"srvr", [](ServerInfo& info, std::ostream& out) { PrintServer(info, false, out); }},
    {"stat", [](ServerInfo& info, std::ostream& out) { PrintServer(info, true, out); }},
    {"stmk", [](ServerInfo& info, std::ostream& out) { out << info.trace_mask(); }, true},
    {"wchc", PrintWatchesBySession},
    {"wchp", PrintWatchesByPath},
    {"wchs", PrintWatchSummary},
});

}  // namespace

std::string ConfigurationText(const ServerInfo& info) {
  const Settings& settings = info.settings();
  std::ostringstream out;
  out << "clientPort=" << info.client_port() << "\nsecureClientPort=" << settings.admin.secure_port
      << "\ndataDir=" << info.data_dir().path << "\ndataDirSize=" << info.data_dir().Bytes()
      << "\ndataLogDir=" << info.log_dir().path << "\ndataLogSize=" << info.log_dir().Bytes()
      << "\ntickTime=" << settings.tick_ms << "\nmaxClientCnxns=" << settings.service.connections_per_address_max
      << "\nminSessionTimeout=" << settings.service.session_timeout_min_ms
      << "\nmaxSessionTimeout=" << settings.service.session_timeout_max_ms
      << "\nclientPortListenBacklog=-1\nserverId=" << info.ensemble().OwnId() << '\n';
  if (info.ensemble().IsStandalone()) return std::move(out).str();
  const ServerLine own = info.OwnLine();
  out << "initLimit=" << settings.admin.init_limit << "\nsyncLimit=" << settings.admin.sync_limit
      << "\nelectionAlg=3\nelectionPort=" << own.election_port << "\nquorumPort=" << own.quorum.port
      << "\npeerType=" << (own.observer ? 1 : 0) << "\nmembership: \n"
      << FormatServerLines(info.ensemble().CurrentServers().lines) << "version=" << std::hex
      << info.ensemble().ReadPublished().version;
  return std::move(out).str();
}

std::optional<std::string> HandleFourLetterWord(ServerInfo& info, std::string_view input) {
  const auto* const word =
      std::find_if(kFourLetterWords.begin(), kFourLetterWords.end(),
                   [input](const FourLetterWord& candidate) { return input.starts_with(candidate.name); });
  if (word == kFourLetterWords.end()) return std::nullopt;
  ++info.traffic().received;
  const auto& whitelist = info.settings().admin.whitelist;
  std::ostringstream out;
  if (!whitelist.contains(word->name) && !whitelist.contains("*")) {
    out << word->name << " is not executed because it is not in the whitelist.\n";
  } else if (!word->always_available && !info.is_serving()) {
    out << kNotServing << '\n';
  } else {
    frontend::zookeeper::JuteReader argument(input.substr(word->name.size()));
    if (const std::int64_t mask = argument.Long(); word->name == "stmk" && argument.ok()) info.trace_mask() = mask;
    word->print(info, out);
  }
  ++info.traffic().sent;
  return std::move(out).str();
}

}  // namespace quorate::server::zookeeper
