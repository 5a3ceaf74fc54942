#include "server/zookeeper/server_info.h"

#include <sys/stat.h>
#include <sys/utsname.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <filesystem>

#include "base/time_units.h"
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
  for (const auto& [known_op, name] : kOperationNames) {
    if (known_op == op) return name;
  }
  return "NA";
}

// Monitoring tools require a build date. The binary embeds none, so use the modification time of the executable.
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

Fields CollectEnvironment(const std::string& version) {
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

std::string AverageMs(const frontend::zookeeper::SampleStats& ns) {
  std::array<char, 32> digits{};
  const double ms = ns.count == 0 ? 0 : static_cast<double>(ns.sum) / static_cast<double>(ns.count) / kMillisecond;
  std::string text(digits.data(), std::to_chars(digits.begin(), digits.end(), ms, std::chars_format::fixed, 4).ptr);
  while (text.ends_with('0') && !text.ends_with(".0")) text.pop_back();
  return text;
}

std::uint64_t ServerInfo::Directory::Bytes() const {
  std::uint64_t bytes = 0;
  std::error_code error, size_error;
  for (std::filesystem::recursive_directory_iterator it(path, error), end; !error && it != end; it.increment(error)) {
    const std::uintmax_t size = it->file_size(size_error);
    if (!size_error) bytes += size;
  }
  return bytes;
}

ServerInfo::ServerInfo(const Port::Context& context, frontend::zookeeper::Service& service,
                       const EnsembleView& ensemble)
    : context_(context),
      service_(service),
      ensemble_(ensemble),
      started_ns_(context.clock.MonotonicNs()),
      version_(FullVersion()),
      environment_(CollectEnvironment(version_)),
      data_dir_{AbsolutePath(context.config.data_dir + "/" + Keyspace::kDirectory)},
      log_dir_{AbsolutePath(context.config.data_dir + "/wal")} {}

std::string_view ServerInfo::State() const {
  if (read_only()) return "read-only";
  if (ensemble_.IsStandalone()) return "standalone";
  const coord::ClusterView view = cluster();
  if (view.leader == view.self) return "leader";
  return OwnLine().observer ? "observer" : "follower";
}

ServerLine ServerInfo::OwnLine() const {
  const EnsembleView::Servers servers = ensemble_.CurrentServers();
  const std::optional<ServerId> id = servers.IdOf(context_.config.self);
  ServerLine line = id ? servers.lines.at(*id) : ServerLine();
  line.quorum = context_.config.advertise_peer;
  return line;
}

// ZooKeeper counts its root twice, as "" and as "/". The built-in znodes always count, because clients can always see
// them.
std::uint64_t ServerInfo::ZnodeCount() const {
  constexpr std::uint64_t kBuiltIn = 4;
  return std::max(tree().size(), kBuiltIn) + 1;
}

ServerInfo::Load ServerInfo::CountLoad() const {
  Load load;
  for (const auto& [id, connection] : service_.connections()) {
    if (connection->closed()) continue;
    ++load.connections;
    load.outstanding += connection->outstanding();
    if (!watches().data.WatchesOf(id).paths.empty()) ++load.watching_connections;
  }
  return load;
}

ServerInfo::Followers ServerInfo::CountFollowers() const {
  const members::GroupControl group(context_.host.group(), context_.host.peers());
  const std::set<ReplicaId> connected = context_.host.peers().Reachable(), caught_up = group.CaughtUp();
  const EnsembleView::Servers servers = ensemble_.CurrentServers();
  Followers followers;
  for (const auto& [id, member] : servers.members) {
    if (!connected.contains(member)) continue;
    ++followers.connected;
    if (!caught_up.contains(member)) continue;
    if (servers.lines.at(id).observer) {
      followers.observers.push_back(id);
    } else {
      const std::vector<ReplicaId>& voters = group.membership().voters;
      ++(std::binary_search(voters.begin(), voters.end(), member) ? followers.voting : followers.not_yet_voting);
    }
  }
  return followers;
}

std::vector<ServerInfo::Client> ServerInfo::Clients() const {
  const std::uint64_t origin_ns = static_cast<std::uint64_t>(context_.clock.WallNs()) - context_.clock.MonotonicNs();
  std::vector<Client> clients;
  for (const auto& [id, connection] : service_.connections()) {
    if (connection->closed()) continue;
    const frontend::zookeeper::ConnectionStats& stats = connection->traffic();
    const bool readable = connection->session() && connection->wants_input();
    clients.push_back(
        {.peer = connection->peer(),
         .interest_ops = (readable ? 1 : 0) | (connection->output().empty() ? 0 : 4),
         .queued = connection->outstanding(),
         .session = connection->session().value,
         .timeout_ms = connection->timeout_ms(),
         .traffic = stats,
         .last_operation = NameOfOperation(stats.op),
         .established_ms = NsToMs(origin_ns + stats.opened_ns),
         .average_ms = NsToMs(stats.latency_ns.sum / std::max<std::uint64_t>(stats.latency_ns.count, 1))});
  }
  return clients;
}

PathsBySession ServerInfo::Ephemerals() const {
  PathsBySession paths;
  for (const auto& [owner, path] : tree().ephemerals()) paths[static_cast<std::uint64_t>(owner)].push_back(path);
  return paths;
}

PathsBySession ServerInfo::WatchesBySession() const {
  PathsBySession paths;
  for (const auto& [id, connection] : service_.connections()) {
    for (const std::string_view path : watches().data.WatchesOf(id).paths) {
      paths[connection->session().value].push_back(path);
    }
  }
  return paths;
}

std::map<std::string_view, std::vector<std::uint64_t>> ServerInfo::WatchesByPath() const {
  std::map<std::string_view, std::vector<std::uint64_t>> sessions;
  for (const auto& [session, paths] : WatchesBySession()) {
    for (const std::string_view path : paths) sessions[path].push_back(session);
  }
  return sessions;
}

void ServerInfo::ResetServerStats() {
  service_.traffic() = {};
}

void ServerInfo::ResetClientStats() {
  for (const auto& [id, connection] : service_.connections()) {
    frontend::zookeeper::ConnectionStats cleared;
    cleared.opened_ns = connection->traffic().opened_ns;
    cleared.op = Op::kError;
    connection->traffic() = cleared;
  }
}

}  // namespace quorate::server::zookeeper
