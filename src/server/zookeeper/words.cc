#include "server/zookeeper/words.h"

#include <algorithm>
#include <array>
#include <sstream>

#include "coord/znode/paths.h"
#include "server/zookeeper/figures.h"

namespace quorate::server::zookeeper {
namespace {

// A client may watch any bytes. They are not to forge lines, or to reach a terminal.
std::string Harmless(std::string_view path) {
  std::string text(path);
  if (coord::IsValidPath(path)) return text;
  std::replace_if(
      text.begin(), text.end(), [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

void PrintSession(const Facts::Client& client, std::ostream& out) {
  const frontend::zookeeper::ConnectionTraffic& traffic = client.traffic;
  out << ",sid=0x" << InHex(client.session) << ",lop=" << client.last_operation << ",est=" << client.established_ms
      << ",to=" << client.timeout_ms;
  if (traffic.xid >= 0 || client.last_operation != "NA") {  // the handshake counts as 0
    out << ",lcxid=0x" << InHex(static_cast<std::uint64_t>(std::max(traffic.xid, 0)));
  }
  out << ",lzxid=0x" << InHex(static_cast<std::uint64_t>(traffic.zxid)) << ",lresp=" << WholeMs(traffic.last_response_ns)
      << ",llat=" << WholeMs(traffic.latency_ns.last) << ",minlat=" << WholeMs(traffic.latency_ns.min)
      << ",avglat=" << client.average_ms << ",maxlat=" << WholeMs(traffic.latency_ns.max);
}

void PrintClients(const Facts& facts, bool with_sessions, std::ostream& out) {
  for (const Facts::Client& client : facts.Clients()) {
    out << " /" << client.peer << '[' << client.interest << "](queued=" << client.queued
        << ",recved=" << client.traffic.received << ",sent=" << client.traffic.sent;
    if (with_sessions && client.session != 0) PrintSession(client, out);
    out << ")\n";
  }
  out << '\n';
}

void PrintServer(const Facts& facts, bool with_clients, std::ostream& out) {
  out << "Zookeeper version: " << facts.version() << '\n';
  if (facts.read_only()) out << "READ-ONLY mode; serving only read-only clients\n";
  if (with_clients) PrintClients(facts, false, out << "Clients:\n");
  const frontend::zookeeper::PortTraffic& traffic = facts.traffic();
  const Facts::Load load = facts.CountLoad();
  out << "Latency min/avg/max: " << WholeMs(traffic.latency_ns.min) << '/' << AverageMs(traffic.latency_ns) << '/'
      << WholeMs(traffic.latency_ns.max) << "\nReceived: " << traffic.received << "\nSent: " << traffic.sent
      << "\nConnections: " << load.connections << "\nOutstanding: " << load.outstanding << "\nZxid: 0x"
      << InHex(facts.zxid()) << "\nMode: " << facts.State() << "\nNode count: " << facts.ZnodeCount() << '\n';
  if (facts.State() == "leader") out << "Proposal sizes last/min/max: -1/-1/-1\n";  // none was measured
}

void PrintPaths(const PathsBySession& sessions, std::string_view behind_id, std::ostream& out) {
  for (const auto& [session, paths] : sessions) {
    out << "0x" << InHex(session) << behind_id << '\n';
    for (const std::string_view path : paths) out << '\t' << Harmless(path) << '\n';
  }
}

// The sessions as a follower lists them.
void PrintDump(Facts& facts, std::ostream& out) {
  const std::vector<Facts::Client> clients = facts.Clients();
  std::map<std::uint64_t, std::uint64_t> timeouts;
  for (const Facts::Client& client : clients) timeouts[client.session] = client.timeout_ms;
  out << "SessionTracker dump:\nGlobal Sessions(" << facts.tree().sessions().size() << "):\n";
  for (const auto& [session, password] : facts.tree().sessions()) {
    out << "0x" << InHex(session.value);
    if (timeouts.contains(session.value)) out << '\t' << timeouts[session.value] << "ms";
    out << '\n';
  }
  const PathsBySession ephemerals = facts.Ephemerals();
  out << "ephemeral nodes dump:\nSessions with Ephemerals (" << ephemerals.size() << "):\n";
  PrintPaths(ephemerals, ":", out);
  out << "Connections dump:\nConnections Sets (1)/(" << clients.size() << "):\n";
  for (const Facts::Client& client : clients) {
    out << "\tip: /" << client.peer << " sessionId: 0x" << InHex(client.session) << '\n';
  }
}

void PrintDirectories(Facts& facts, std::ostream& out) {
  out << "datadir_size: " << facts.data().Bytes() << "\nlogdir_size: " << facts.log().Bytes() << '\n';
}

void PrintEnvironment(Facts& facts, std::ostream& out) {
  out << "Environment:\n";
  for (const auto& [key, value] : facts.environment()) out << key << '=' << value << '\n';
}

void PrintAccess(Facts& facts, std::ostream& out) {
  out << (!facts.serves() ? "null" : facts.read_only() ? "ro" : "rw");
}

void PrintMonitor(Facts& facts, std::ostream& out) {
  for (const Fields& fields : {MonitorTexts(facts), MonitorNumbers(facts)}) {
    for (const auto& [key, value] : fields) out << "zk_" << key << '\t' << value << '\n';
  }
}

void PrintWatchSummary(Facts& facts, std::ostream& out) {
  out << facts.CountLoad().watching << " connections watching " << facts.watches().data.by_path().size()
      << " paths\nTotal watches:" << facts.watches().data.size() << '\n';
}

void PrintWatchesBySession(Facts& facts, std::ostream& out) {
  PrintPaths(facts.WatchesBySession(), "", out);
  out << '\n';
}

void PrintWatchesByPath(Facts& facts, std::ostream& out) {
  for (const auto& [path, sessions] : facts.WatchesByPath()) {
    out << Harmless(path) << '\n';
    for (const std::uint64_t session : sessions) out << "\t0x" << InHex(session) << '\n';
  }
  out << '\n';
}

void RunResetClientStats(Facts& facts, std::ostream& out) {
  facts.ResetClients();
  out << "Connection stats reset.\n";
}

void RunResetServerStats(Facts& facts, std::ostream& out) {
  facts.ResetServer();
  out << "Server stats reset.\n";
}

struct Word {
  std::string_view letters;
  void (*print)(Facts&, std::ostream&);
  bool always = false;  // also when it does not serve
};
constexpr auto kWords = std::to_array<Word>({
    {"conf", [](Facts& facts, std::ostream& out) { out << ConfigurationText(facts); }},
    {"cons", [](Facts& facts, std::ostream& out) { PrintClients(facts, true, out); }},
    {"crst", RunResetClientStats},
    {"dirs", PrintDirectories},
    {"dump", PrintDump},
    {"envi", PrintEnvironment, true},
    {"gtmk", [](Facts& facts, std::ostream& out) { out << facts.trace_mask(); }, true},
    {"hash", [](Facts&, std::ostream&) {}},  // as with digest.enabled=false
    {"isro", PrintAccess, true},
    {"mntr", PrintMonitor},
    {"ruok", [](Facts&, std::ostream& out) { out << "imok"; }, true},
    {"srst", RunResetServerStats},
    {"srvr", [](Facts& facts, std::ostream& out) { PrintServer(facts, false, out); }},
    {"stat", [](Facts& facts, std::ostream& out) { PrintServer(facts, true, out); }},
    {"stmk", [](Facts& facts, std::ostream& out) { out << facts.trace_mask(); }, true},
    {"wchc", PrintWatchesBySession},
    {"wchp", PrintWatchesByPath},
    {"wchs", PrintWatchSummary},
});

}  // namespace

std::string ConfigurationText(const Facts& facts) {
  const Settings& settings = facts.settings();
  std::ostringstream out;
  out << "clientPort=" << facts.client_port() << "\nsecureClientPort=" << settings.words.secure_port
      << "\ndataDir=" << facts.data().path << "\ndataDirSize=" << facts.data().Bytes()
      << "\ndataLogDir=" << facts.log().path << "\ndataLogSize=" << facts.log().Bytes()
      << "\ntickTime=" << settings.tick_ms << "\nmaxClientCnxns=" << settings.service.connections_per_address_max
      << "\nminSessionTimeout=" << settings.service.session_timeout_min_ms
      << "\nmaxSessionTimeout=" << settings.service.session_timeout_max_ms
      << "\nclientPortListenBacklog=-1\nserverId=" << facts.roster().OwnId() << '\n';
  if (facts.roster().IsStandalone()) return std::move(out).str();
  const ServerLine own = facts.OwnLine();
  out << "initLimit=" << settings.words.init_limit << "\nsyncLimit=" << settings.words.sync_limit
      << "\nelectionAlg=3\nelectionPort=" << own.election_port << "\nquorumPort=" << own.quorum.port
      << "\npeerType=" << (own.observer ? 1 : 0) << "\nmembership: \n"
      << FormatServerLines(facts.roster().Now().lines) << "version=" << std::hex << facts.roster().Read().version;
  return std::move(out).str();
}

std::optional<std::string> HandleFourLetterWord(Facts& facts, std::string_view sent) {
  const auto* const word =
      std::find_if(kWords.begin(), kWords.end(), [sent](const Word& known) { return sent.starts_with(known.letters); });
  if (word == kWords.end()) return std::nullopt;
  ++facts.traffic().received;
  const auto& whitelist = facts.settings().words.whitelist;
  std::ostringstream out;
  if (!whitelist.contains(word->letters) && !whitelist.contains("*")) {
    out << word->letters << " is not executed because it is not in the whitelist.\n";
  } else if (!word->always && !facts.serves()) {
    out << kNotServing << '\n';
  } else {
    frontend::zookeeper::JuteReader argument(sent.substr(word->letters.size()));
    if (const std::int64_t mask = argument.Long(); word->letters == "stmk" && argument.ok()) facts.trace_mask() = mask;
    word->print(facts, out);
  }
  ++facts.traffic().sent;
  return std::move(out).str();
}

}  // namespace quorate::server::zookeeper
