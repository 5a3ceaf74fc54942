#include "server/zookeeper/facts.h"

#include <sys/stat.h>
#include <sys/utsname.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <filesystem>

#include "base/version.h"
#include "host/membership/group_control.h"
#include "node/directory/keyspace.h"

namespace quorate::server::zookeeper {
namespace {

using frontend::zookeeper::Op;

constexpr auto kOperationNames = std::to_array<std::pair<Op, std::string_view>>({
    {Op::kCloseSession, "CLOS"},
    {Op::kCreateSession, "SESS"},
    {Op::kCreate, "CREA"},
    {Op::kDelete, "DELE"},
    {Op::kExists, "EXIS"},
    {Op::kGetData, "GETD"},
    {Op::kSetData, "SETD"},
    {Op::kGetAcl, "GETA"},
    {Op::kSetAcl, "SETA"},
    {Op::kGetChildren, "GETC"},
    {Op::kSync, "SYNC"},
    {Op::kPing, "PING"},
    {Op::kGetChildren2, "GETC"},
    {Op::kCheck, "CHEC"},
    {Op::kMulti, "MULT"},
    {Op::kCreate2, "CREA"},
    {Op::kReconfig, "RECO"},
    {Op::kCheckWatches, "CHKW"},
    {Op::kRemoveWatches, "REMW"},
    {Op::kCreateContainer, "CREA"},
    {Op::kCreateTtl, "CREA"},
    {Op::kMultiRead, "MLTR"},
    {Op::kSetWatches, "SETW"},
    {Op::kGetEphemerals, "GETE"},
    {Op::kGetAllChildrenNumber, "GETACN"},
    {Op::kSetWatches2, "STW2"},
    {Op::kAddWatch, "ADDW"},
    {Op::kWhoAmI, "HOMI"},
});

std::string_view NameOfOperation(Op op) {
  for (const auto& [known, name] : kOperationNames) {
    if (known == op) return name;
  }
  return "NA";
}

// Collectors insist on a date. A build has none inside, so it is that of the program's file.
std::string FullVersion() {
  struct stat program {};
  ::stat("/proc/self/exe", &program);
  std::tm parts{};
  ::gmtime_r(&program.st_mtime, &parts);
  std::array<char, 64> date{};
  const std::size_t length = std::strftime(date.data(), date.size(), "%F %R UTC", &parts);
  return std::string("3.8.0-quorate-").append(Version()).append(", built on ").append(date.data(), length);
}

std::string AbsolutePath(const std::string& path) {
  std::error_code error;
  return std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error).string();
}

Fields FindEnvironment(const std::string& version) {
  utsname system{};
  ::uname(&system);
  return {{"zookeeper.version", version},
          {"host.name", system.nodename},
          {"os.name", system.sysname},
          {"os.arch", system.machine},
          {"os.version", system.release},
          {"user.dir", AbsolutePath(".")},
          {"quorate.version", VersionAndCommit()}};
}

}  // namespace

std::string AverageMs(const frontend::zookeeper::Spread& ns) {
  std::array<char, 32> digits{};
  const double ms = ns.count == 0 ? 0 : static_cast<double>(ns.sum) / static_cast<double>(ns.count) / 1e6;
  std::string text(digits.data(), std::to_chars(digits.begin(), digits.end(), ms, std::chars_format::fixed, 4).ptr);
  while (text.ends_with('0') && !text.ends_with(".0")) text.pop_back();
  return text;
}

std::string InHex(std::uint64_t number) {
  std::array<char, 16> digits{};
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), number, 16).ptr};
}

std::uint64_t Facts::Folder::Bytes() const {
  std::uint64_t bytes = 0;
  std::error_code error, no_file;
  for (std::filesystem::recursive_directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    const std::uintmax_t size = at->file_size(no_file);
    if (!no_file) bytes += size;
  }
  return bytes;
}

Facts::Facts(const Port::Context& context, frontend::zookeeper::Service& service, const Roster& roster)
    : context_(context),
      service_(service),
      roster_(roster),
      started_ns_(context.clock.MonotonicNs()),
      version_(FullVersion()),
      environment_(FindEnvironment(version_)),
      data_{AbsolutePath(context.config.data_dir + "/" + Keyspace::kDirectory)},
      log_{AbsolutePath(context.config.data_dir + "/wal")} {}

std::string_view Facts::State() const {
  if (read_only()) return "read-only";
  if (roster_.IsStandalone()) return "standalone";
  const coord::ClusterView view = cluster();
  if (view.leader == view.self) return "leader";
  return OwnLine().observer ? "observer" : "follower";
}

ServerLine Facts::OwnLine() const {
  const Roster::Servers now = roster_.Now();
  const std::optional<ServerId> id = now.IdOf(context_.config.self);
  ServerLine line = id ? now.lines.at(*id) : ServerLine();
  line.quorum = context_.config.advertise_peer;
  return line;
}

// ZooKeeper counts its root twice, as "" and as "/". The built-in ones are there for whoever looks.
std::uint64_t Facts::ZnodeCount() const {
  constexpr std::uint64_t kBuiltIn = 4;
  return std::max(tree().size(), kBuiltIn) + 1;
}

Facts::Load Facts::CountLoad() const {
  Load load;
  for (const auto& [id, connection] : service_.connections()) {
    if (connection->closed()) continue;
    ++load.connections;
    load.outstanding += connection->outstanding();
    if (!watches().data.WatchesOf(id).paths.empty()) ++load.watching;
  }
  return load;
}

Facts::Followers Facts::CountFollowers() const {
  const members::GroupControl group(context_.host.group());
  const std::set<ReplicaId> linked = context_.linked(), caught_up = group.CaughtUp();
  const Roster::Servers now = roster_.Now();
  Followers followers;
  for (const auto& [id, member] : now.members) {
    if (!linked.contains(member)) continue;
    ++followers.linked;
    if (!caught_up.contains(member)) continue;
    if (now.lines.at(id).observer) {
      followers.observers.push_back(id);
    } else {
      const std::vector<ReplicaId>& voters = group.membership().voters;
      ++(std::binary_search(voters.begin(), voters.end(), member) ? followers.voting : followers.not_yet_voting);
    }
  }
  return followers;
}

std::vector<Facts::Client> Facts::Clients() const {
  const std::uint64_t origin_ns = static_cast<std::uint64_t>(context_.clock.WallNs()) - context_.clock.MonotonicNs();
  std::vector<Client> clients;
  for (const auto& [id, connection] : service_.connections()) {
    if (connection->closed()) continue;
    const frontend::zookeeper::ConnectionTraffic& own = connection->traffic();
    const bool reads = connection->session() && connection->wants_input();
    clients.push_back({.peer = connection->peer(),
                       .interest = (reads ? 1 : 0) | (connection->output().empty() ? 0 : 4),
                       .queued = connection->outstanding(),
                       .session = connection->session().value,
                       .timeout_ms = connection->timeout_ms(),
                       .traffic = own,
                       .last_operation = NameOfOperation(own.op),
                       .established_ms = WholeMs(origin_ns + own.opened_ns),
                       .average_ms = WholeMs(own.latency_ns.sum / std::max<std::uint64_t>(own.latency_ns.count, 1))});
  }
  return clients;
}

PathsBySession Facts::Ephemerals() const {
  PathsBySession paths;
  for (const auto& [owner, path] : tree().ephemerals()) paths[static_cast<std::uint64_t>(owner)].push_back(path);
  return paths;
}

PathsBySession Facts::WatchesBySession() const {
  PathsBySession paths;
  for (const auto& [id, connection] : service_.connections()) {
    for (const std::string_view path : watches().data.WatchesOf(id).paths) {
      paths[connection->session().value].push_back(path);
    }
  }
  return paths;
}

std::map<std::string_view, std::vector<std::uint64_t>> Facts::WatchesByPath() const {
  std::map<std::string_view, std::vector<std::uint64_t>> sessions;
  for (const auto& [session, paths] : WatchesBySession()) {
    for (const std::string_view path : paths) sessions[path].push_back(session);
  }
  return sessions;
}

void Facts::ResetServer() {
  service_.traffic() = {};
}

void Facts::ResetClients() {
  for (const auto& [id, connection] : service_.connections()) {
    frontend::zookeeper::ConnectionTraffic fresh;
    fresh.opened_ns = connection->traffic().opened_ns;
    fresh.op = Op::kError;
    connection->traffic() = fresh;
  }
}

}  // namespace quorate::server::zookeeper
