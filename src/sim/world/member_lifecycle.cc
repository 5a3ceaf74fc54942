// The part of Member that performs the actions of server::Lifecycle, as server/node_instance.cc does for a real node.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "sim/core/history.h"
#include "sim/trace/recorder.h"
#include "sim/world/member.h"
#include "sim/world/member_process.h"

namespace quorate::sim {
namespace {

using server::Inquiry;
using server::NodeAction;

constexpr char kSimToken[] = "simulated";
constexpr std::uint64_t kLastAnswersNs = 500 * kMillisecond;
constexpr std::uint64_t kPersistPositionsNs = 500 * kMillisecond;  // Short, so that rollbacks are soon detectable.

members::MemberList RowsOf(const std::vector<server::Member>& members) {
  members::MemberList rows;
  for (const server::Member& member : members)
    rows.push_back({member.id, member.name, {UrlOf(member.peer)}, {}, false});
  return rows;
}

}  // namespace

void Member::Perform(NodeAction action) {
  server::Lifecycle& lifecycle = life_->lifecycle;
  switch (action) {
    case NodeAction::kNone:
    case NodeAction::kAdmitClients:  // The simulator never holds clients.
      break;
    case NodeAction::kOpenDirectory:
      Perform(lifecycle.OnDirectoryOpened({.needs_identity = options_.by_table && directory_.id == 0,
                                           .is_marked_rolled_back = directory_.is_rolled_back}));
      break;
    case NodeAction::kJoin:
      BeginInquiry(options_.founders.empty() || directory_.has_archive ? Inquiry::Goal::kJoin : Inquiry::Goal::kFound);
      break;
    case NodeAction::kOpenLog:
      Perform(lifecycle.OnLogOpened(OpenLog()));
      break;
    case NodeAction::kReportLoss:
      ReportLoss();
      break;
    case NodeAction::kStartGroups: {
      const Status started = StartGroups();
      Perform(started.ok() ? lifecycle.OnGroupsStarted({}) : lifecycle.OnFailed(started));
      break;
    }
    case NodeAction::kOpenPorts:
      OpenPorts();
      break;
    case NodeAction::kSendLastAnswers:
      life_->executor.After(kLastAnswersNs, [this] { Perform(life_->lifecycle.OnLeft(/*may_rejoin=*/false, {})); });
      break;
    case NodeAction::kMarkRolledBack:
      directory_.is_rolled_back = true;
      Perform(lifecycle.OnMarked({}));
      break;
    case NodeAction::kSetDataAside:
    case NodeAction::kSetUnusedDataAside:
      directory_ = {.has_archive = true};
      Perform(lifecycle.OnMarked({}));
      break;
    case NodeAction::kDrain:
    case NodeAction::kStopGroups:
      CHECK(false) << "the simulator requests no orderly stop";
      break;
    case NodeAction::kClose:
      life_->ending = EndingOf(lifecycle);
      break;
  }
}

// Any end that no fault explains is a finding.
Ending Member::EndingOf(const server::Lifecycle& lifecycle) {
  const Status& result = lifecycle.result();
  if (disk_->stopped()) return Ending::kPowerLost;
  const bool was_removed = lifecycle.exit() == server::NodeExit::kDismissed && !directory_.has_archive;
  if (was_removed) return Ending::kGone;
  // If a running node has failed, the callback that reported the failure has checked its cause.
  if (lifecycle.exit() != server::NodeExit::kStop || life_->has_served) return Ending::kRestart;
  if (faults_.disk_limited && result.code() == StatusCode::kResourceExhausted) return Ending::kNoRoom;
  if (damage_.log && result.code() == StatusCode::kDataLoss) return Ending::kGone;
  monitor_.Report("recovery", Numbered("member ", id().value) + ": " + result.message());
  return Ending::kPowerLost;
}

// ---- Without a place in the cluster

void Member::ReportLoss() {
  if (!damage_.log && !damage_.set_back)
    monitor_.Report("recovery", Numbered("an intact node is held back: member ", id().value));
  if (options_.by_table) {
    BeginInquiry(Inquiry::Goal::kBeReplaced);
  } else {
    life_->ending = Ending::kGone;  // Without a member table, only the operator can replace it.
  }
}

void Member::BeginInquiry(Inquiry::Goal goal) {
  life_->inquiry.emplace(
      Inquiry::Options{.goal = goal,
                       .who = {name(), address_, std::string(consensus::ProtocolName(options_.protocol)), level_},
                       .token = kSimToken,
                       .cluster = kCluster,
                       .self = id(),
                       .data_dir = name(),
                       .never_gives_up = true,
                       .loss = {kSimToken, kCluster, id(), address_, 0, LogIndex(), ""}});
  Follow(life_->inquiry->BeginRound(network_.AddressesBeside(id())));
}

void Member::Follow(const Inquiry::Step& step) {
  using Kind = Inquiry::Step::Kind;
  switch (step.kind) {
    case Kind::kAsk:
      network_.Ask(id(), life_->process, step.peer, step.request, [this](const Result<std::string>& answer) {
        life_->was_told_of_cluster |= answer.ok() && server::DecodeStanding(*answer) == server::Standing::kBegun;
        Follow(life_->inquiry->OnAnswer(answer));
      });
      break;
    case Kind::kPause:
      life_->executor.After(step.pause_ns,
                            [this] { Follow(life_->inquiry->BeginRound(network_.AddressesBeside(id()))); });
      break;
    case Kind::kFound:
      if (life_->was_told_of_cluster)
        monitor_.Report("set-back", Numbered("an empty node founds a cluster that has begun: member ", id().value));
      CreateDirectory(options_.founders, /*is_founder=*/true);
      Perform(life_->lifecycle.OnAdmitted());
      break;
    case Kind::kJoin:
      Join(step.welcome);
      break;
    case Kind::kReplaced:
      Perform(life_->lifecycle.OnReplaced());
      break;
    case Kind::kUnknown:
    case Kind::kGiveUp:
      CHECK(false) << "the inquiry was told to wait";
      break;
  }
}

// The checkers know a Member by its id, so a node that gets a new id continues as another Member.
void Member::Join(const server::JoinAnswer& welcome) {
  if (welcome.self == id()) {
    if (damage_.set_back) monitor_.Report("set-back", Numbered("a used id is handed out again: member ", id().value));
    CreateDirectory(RowsOf(welcome.members), /*is_founder=*/false);
    Perform(life_->lifecycle.OnAdmitted());
    return;
  }
  if (successor_ == nullptr || successor_->id() != welcome.self) {
    monitor_.Report("set-back", Numbered("a node gets the id of another node: member ", id().value));
    return;
  }
  successor_->CreateDirectory(RowsOf(welcome.members), /*is_founder=*/false);
  life_->ending = Ending::kSucceeded;
}

// A node that joins takes the others for voters, and is nobody itself until the log says so.
void Member::CreateDirectory(members::MemberList members, bool is_founder) {
  directory_ = {.id = leaps_.Next() | 1, .members = std::move(members)};
  options_.core.initial = {};
  for (const coord::MemberInfo& member : directory_.members) {
    if (is_founder || member.id != id()) options_.core.initial.voters.push_back(member.id);
  }
}

// ---- Among the peers

Status Member::OpenGate() {
  wal::Log& log = *life_->log;
  env::PeerHello hello;
  hello.cluster = kCluster;
  hello.sender = id();
  hello.incarnation = log.incarnation();
  hello.directory = directory_.id;
  hello.feature_level = level_;
  hello.found = log.found();
  hello.start = life_->process.value;
  ASSIGN_OR_RETURN(hello.starts, env::RecordStart(*disk_, {log.incarnation(), log.found()}));

  const auto remember_directory = [this](ReplicaId peer, std::uint64_t directory) {
    directory_.peers[peer] = directory;
    return Status::Ok();
  };
  life_->incarnations.emplace(directory_.lives, [this](const env::KnownPeers& lives) { directory_.lives = lives; });
  life_->gate.emplace(env::PeerGate::Options{std::move(hello), nullptr, directory_.peers, remember_directory},
                      *life_->incarnations);
  return Status::Ok();
}

void Member::StartMembership() {
  const bool is_founder = std::ranges::count(options_.core.initial.voters, id()) != 0;
  const auto choose_id = [this](ReplicaId replaced) { return options_.successor_of(replaced).id(); };
  const auto dial = [this](const members::MemberList& peers) {
    network_.SetBook(id(), server::AddressesOf(peers));
    return Status::Ok();
  };
  const auto store = [this](const members::MemberList& members) {
    directory_.members = members;
    return Status::Ok();
  };
  life_->membership.emplace(
      server::NodeMembership::Dependencies{{name(), id(), kCluster, kSimToken, options_.protocol, is_founder},
                                           directory_.members,
                                           *life_->host,
                                           *life_->gate,
                                           life_->executor,
                                           choose_id,
                                           dial,
                                           store,
                                           kPersistPositionsNs});

  network_.SetBook(id(), server::AddressesOf(directory_.members));
  network_.SetPeerPort(
      id(), {.gate = &*life_->gate,
             .position = [this] { return life_->log->position(); },
             .on_request = [this](std::string_view request) { return life_->membership->HandleRequest(request); },
             .on_refused = std::bind_front(&Member::OnRefused, this),
             .on_accepted =
                 [this] {
                   if (damage_.set_back)
                     monitor_.Report("set-back",
                                     Numbered("a node that has lost promises is let in: member ", id().value));
                 }});
}

void Member::OnRefused(env::PeerRejection reason) {
  const bool is_for_a_loss = reason == env::PeerRejection::kSetBack || reason == env::PeerRejection::kOtherDirectory;
  if (is_for_a_loss && !damage_.set_back)
    monitor_.Report("set-back", Numbered("an intact node is refused: member ", id().value));
  Perform(life_->lifecycle.OnRefused(reason, life_->membership->facts()));
}

void Member::OpenPorts() {
  life_->has_served = true;
  if (Recorder* recorder = scheduler_.recorder())
    recorder->OnStarted(scheduler_.now(), id(), life_->log->incarnation());
  // A node that has lost data keeps no promise, and no client's watch goes on. It only must not be heard.
  if (!damage_.set_back) monitor_.OnRecovered(id(), group().core());
  CheckNothingReleasedTooEarly();
  life_->router().Start(group());
  if (!damage_.set_back) probe_.Attach(machine());
}

env::PeerHello Member::HelloOfCopy() {
  CHECK(running());
  env::PeerHello hello = life_->gate->Hello({});
  hello.incarnation.value += 1 + leaps_.Below(kLeapBelow);
  hello.found = life_->log->position();
  hello.start = leaps_.Next();
  hello.starts.push_back({hello.incarnation, *hello.found});
  return hello;
}

}  // namespace quorate::sim
