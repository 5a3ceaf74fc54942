#include "server/zookeeper/server_list_watcher.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/space/space_table.h"
#include "lifecycle/lineage.h"
#include "node/config/zookeeper/settings.h"
#include "node/membership/join.h"
#include "server/zookeeper/ensemble_view.h"

namespace quorate::server::zookeeper {
namespace {

using ChangeKind = ServerListPlanner::Change::Kind;

constexpr std::uint64_t kReportRoundNs = 250 * kMillisecond;
constexpr std::uint64_t kEditAnnouncementNs = 5 * kSecond;
constexpr std::uint64_t kRewriteDelayNs = kSecond;      // Members that have an edit announce it within this time.
constexpr std::uint64_t kFoundAgainDelayNs = kSecond;   // Shorter than the time that empty servers wait for this one.
constexpr std::uint64_t kProblemDelayNs = 2 * kSecond;  // Most problems last only until the next election or restart.

ServerListPlanner::Identity IdentityOf(const ServeConfig& config) {
  return {config.zookeeper->ensemble.myid.value_or(1),
          config.cluster,
          config.self,
          std::ranges::count(config.initial_voters, config.self) != 0,
          SupersededClusters(config.token),
          MarkOf(config.token)};
}

bool HasClientData(const coord::Machine& machine) {
  const coord::Contents contents = machine.contents();
  return contents.keys + contents.znodes + contents.consul_keys + contents.consul_services + contents.locks != 0 ||
         !machine.auth().users().empty() || !machine.spaces().all().empty();
}

std::string DescribeChange(const ServerListPlanner::Change& change) {
  const std::string server = "server." + std::to_string(change.server);
  if (change.kind == ChangeKind::kMove) return "move " + server + " to " + change.peer.ToString();
  if (change.kind == ChangeKind::kAddLearner) return "add " + server + " at " + change.peer.ToString();
  return change.kind == ChangeKind::kPromote ? "make " + server + " a voter" : "remove the member of " + server;
}

}  // namespace

ServerListWatcher::ServerListWatcher(Dependencies deps)
    : deps_(std::move(deps)),
      planner_(IdentityOf(deps_.config), *deps_.directory.server_list()),
      collector_(deps_.config),
      founders_(deps_.config, deps_.config.cluster, MarkOf(deps_.config.token)),
      dynamic_file_(deps_.config.zookeeper->ensemble),
      next_rewrite_ns_(deps_.clock.MonotonicNs() + kRewriteDelayNs) {
  UpdatePlanner();
}

void ServerListWatcher::Tick() {
  for (ReportCollector::Answer& answer : collector_.TakeAnswers()) {
    founders_.OnReport(answer.peer, answer.report);
    planner_.OnReport(answer.peer, std::move(answer.report));
  }
  UpdatePlanner();
  const std::uint64_t now_ns = deps_.clock.MonotonicNs();
  if (!HasOutdatedIds()) found_again_ns_ = now_ns + kFoundAgainDelayNs;
  if (now_ns < next_round_ns_) return;
  next_round_ns_ = now_ns + kReportRoundNs;
  collector_.Ask(planner_.AddressesToAsk(now_ns < edit_announced_until_ns_), !planner_.record().Edited().empty());
  if (IsFounderWithoutLog()) collector_.Ask(founders_.AddressesToAsk(), false);
  ProposeNextChange();
  UpdateDynamicFile(now_ns);
  LogProblem(now_ns);
}

std::optional<std::string> ServerListWatcher::HandleRequest(std::string_view request) {
  const std::optional<ReportRequest> decoded = DecodeReportRequest(request, deps_.config.token);
  if (!decoded) return std::nullopt;
  if (decoded->has_edit) edit_announced_until_ns_ = deps_.clock.MonotonicNs() + kEditAnnouncementNs;
  UpdatePlanner();
  return EncodeServerReport(planner_.OwnReport());
}

bool ServerListWatcher::IsFounderWithoutLog() const {
  return !deps_.has_log() && deps_.config.members.size() > 1 && IdentityOf(deps_.config).founder;
}

bool ServerListWatcher::HasOutdatedIds() const {
  if (!IsFounderWithoutLog() || !founders_.HasTriedOwnAddresses() || founders_.OwnAddresses().empty()) return false;
  std::size_t agreeing = 1;
  std::size_t disagreeing = 0;
  for (const Member& member : deps_.config.members) {
    const std::optional<ServerId> id = member.name.empty() ? std::nullopt : ParseServerId(member.name.substr(1));
    const ServerReport* const report = id ? founders_.ReportOf(*id) : nullptr;
    // A silent peer that has met this member may have entries, and counts this member as part of its cluster.
    if (report != nullptr ? report->has_log : deps_.directory.peers().contains(member.id)) return false;
    if (report != nullptr) ++(report->cluster == deps_.config.cluster ? agreeing : disagreeing);
  }
  if (2 * agreeing > deps_.config.members.size()) return false;  // They are about to elect a leader.
  const bool edited = VotersOf(planner_.record().latest) != planner_.record().applied;
  return (edited || disagreeing != 0) &&
         MakeClusterId(founders_.Founders(), deps_.config.token) != deps_.config.cluster;
}

void ServerListWatcher::UpdateDynamicFile(std::uint64_t now_ns) {
  const EnsembleSettings& settings = dynamic_file_.settings();
  if (!deps_.host.catch_up_state().caught_up()) next_rewrite_ns_ = now_ns + kRewriteDelayNs;
  if (settings.dynamic_file.empty() || removed_ || now_ns < next_rewrite_ns_) return;
  // An edit needs its supporters, and the servers that it has added, to keep their lists until it is complete.
  const bool keeps_list =
      !planner_.record().Edited().empty() || (planner_.record().joined && now_ns < edit_announced_until_ns_);
  if (keeps_list && !settings.removed) return;
  ServerLines lines = EnsembleView::ReadPublished(deps_.host.machine()).lines;
  // The znode differs from the member table during a reconfig and after an import.
  std::map<std::string, bool> listed, members;
  for (const auto& [id, line] : lines) listed[settings.PeerAddress(line).ToString()] = line.observer;
  for (const coord::MemberInfo& info : deps_.host.machine().members()) {
    for (const Member& member : AddressesOf({info})) members[member.peer.ToString()] = info.learner;
  }
  if (listed != members) return;
  if (keeps_list) {  // A line without a role means a voter, so naming that role does not change the list.
    const auto own = lines.find(settings.myid.value_or(1));
    if (own == lines.end() || own->second.observer) return;
    lines = settings.servers;
  }
  const Status written = dynamic_file_.Write(std::move(lines));
  LogDynamicFileError(written);
  if (!written.ok()) next_rewrite_ns_ = now_ns + kRewriteDelayNs;
  if (!keeps_list) planner_.OnFileRewritten(ServerListOf(settings));
  UpdatePlanner();
}

void ServerListWatcher::LogDynamicFileError(const Status& status) {
  if (!status.ok() && logged_refusals_.insert(status.message()).second)
    LogWarn("cannot write the members into " + dynamic_file_.settings().dynamic_file + ": " + status.message());
}

std::shared_ptr<const Settings> ServerListWatcher::CurrentSettings() const {
  auto settings = std::make_shared<Settings>(*deps_.config.zookeeper);
  settings->ensemble = dynamic_file_.settings();
  return settings;
}

void ServerListWatcher::OnRemoved() {
  removed_ = true;
  if (!dynamic_file_.settings().dynamic_file.empty() && planner_.record().Edited().empty())
    LogDynamicFileError(dynamic_file_.MarkRemoved());
}

bool ServerListWatcher::RejoinsAfterRemoval() const {
  if (dynamic_file_.settings().reconfig_enabled) return true;
  const ServerListRecord& record = planner_.record();
  const ServerId own_id = planner_.OwnReport().id;
  if (record.latest.size() < 2) return false;
  const bool demoted = record.Edited().contains(own_id) && record.latest.at(own_id).observer;
  return demoted || !deps_.host.catch_up_state().caught_up_once();
}

void ServerListWatcher::UpdatePlanner() {
  const ReplicaId self = deps_.config.self;
  const std::optional<ReplicaId> leader = deps_.host.group().leadership().leader;
  const coord::Machine& machine = deps_.host.machine();
  ServerListPlanner::LocalState state;
  state.has_log = deps_.has_log();
  state.has_leader = leader.has_value();
  state.leads = leader == self;
  state.has_client_data = HasClientData(machine);
  state.caught_up = deps_.host.catch_up_state().caught_up();
  for (const coord::MemberInfo& member : deps_.host.backend().members()) {
    const std::vector<Member> addresses = AddressesOf({member});
    state.members.push_back({member.id, member.name, addresses.empty() ? HostPort() : addresses.front().peer,
                             member.learner, deps_.directory.peers().contains(member.id),
                             member.id == self || deps_.host.peers().IsReachable(member.id)});
  }
  planner_.Update(std::move(state));
  const Status stored = deps_.directory.SetServerList(planner_.record());
  if (!stored.ok() && logged_refusals_.insert(stored.message()).second)
    LogError("cannot record the server lines in the data directory: " + stored.message());
}

void ServerListWatcher::ProposeNextChange() {
  if (proposing_ || deps_.host.machine().members().empty()) return;  // A recovery leaves the table empty at first.
  const std::vector<ServerListPlanner::Change> changes = planner_.NextChanges();
  if (changes.empty()) return;
  const ServerListPlanner::Change& change = changes[refused_changes_ % changes.size()];
  proposing_ = true;
  const auto done = [this, description = DescribeChange(change)](const Status& status) {
    proposing_ = false;
    refused_changes_ = status.ok() ? 0 : refused_changes_ + 1;
    if (status.ok()) {
      next_round_ns_ = 0;
      logged_refusals_.clear();
      return LogInfo("applied an edit of zoo.cfg: " + description);
    }
    const std::string message = "cannot " + description + " yet, and will retry: " + status.message();
    if (logged_refusals_.insert(message).second) LogInfo(message);
  };
  deps_.host.backend().ChangeMembers(CommandFor(change), lifetime_.Guard(done));
}

coord::CommandBody ServerListWatcher::CommandFor(const ServerListPlanner::Change& change) const {
  std::string url = PeerUrl(deps_.config, change.peer);
  if (change.kind == ChangeKind::kPromote) return coord::PromoteMember{change.member};
  if (change.kind == ChangeKind::kAddLearner) {
    // Older builds add a listed observer unless the derived id was ever used, so that id is preferred.
    HostPort quorum = change.peer;
    quorum.port -= static_cast<std::uint16_t>(deps_.config.zookeeper->ensemble.peer_port_offset);
    return coord::AddMember{
        UnusedMemberId(change.server, quorum, deps_.config, deps_.host.machine(), deps_.random), {url}, true};
  }
  if (change.kind != ChangeKind::kMove) return coord::RemoveMember{change.member};
  // The table rejects duplicate URLs. As in PeerUrlUpdater, a trailing slash lets two members swap their addresses.
  for (const coord::MemberInfo& member : deps_.host.machine().members()) {
    if (std::ranges::count(member.peer_urls, url) != 0) url += '/';
  }
  return coord::UpdateMember{change.member, {url}};
}

void ServerListWatcher::LogProblem(std::uint64_t now_ns) {
  std::string problem = planner_.Problem(deps_.config.data_dir);
  if (problem != problem_) {
    problem_ = std::move(problem);
    problem_since_ns_ = now_ns;
    logged_problem_.clear();
  }
  if (problem_ == logged_problem_ || now_ns < problem_since_ns_ + kProblemDelayNs) return;
  logged_problem_ = problem_;
  LogWarn(problem_);
}

}  // namespace quorate::server::zookeeper
