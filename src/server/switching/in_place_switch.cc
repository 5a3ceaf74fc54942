#include "server/switching/in_place_switch.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <ranges>
#include <set>
#include <thread>
#include <utility>

#include "backup/etcd/etcd_migration_advice.h"
#include "backup/restore/recover.h"
#include "backup/zookeeper/server_files.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/quantities.h"
#include "base/reason.h"
#include "env/posix/posix_disk.h"
#include "monitor/health/finding.h"
#include "node/config/secrets.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/membership/join.h"
#include "server/switching/preflight.h"
#include "server/switching/switch_files.h"

namespace quorate::server::switching {
namespace {

using health::Concat;

constexpr auto kStepInterval = std::chrono::milliseconds(10);
constexpr auto kFirstContactTime = std::chrono::milliseconds(200);
constexpr auto kDifferenceLingerTime = std::chrono::seconds(1);

std::string DescribeEnd(SwitchPoint::From from, const LogEnd& end) {
  if (from == SwitchPoint::From::kEtcd) return Concat("entry ", end.index, " of term ", end.term);
  if (end.index == 0) return Concat("the start of epoch ", end.term);
  return Concat("zxid ", zookeeper_file::FormatZxid(static_cast<Revision>(end.index)), " in epoch ", end.term);
}

// --force-new-cluster on a directory of Quorate.
Status RecoverUnlessSoleVoter(const ServeConfig& config, env::Disk& disk) {
  const Result<ClusterFile> cluster = ReadClusterFile(disk);
  RecoverOptions options;
  options.data_dir = config.data_dir;
  options.skip_sole_voter = true;
  options.majority_advice = "Start it without the flag. Nothing was changed";
  ASSIGN_OR_RETURN(options.accept_loss, IsLossAccepted());
  const bool is_alone = cluster.ok() && cluster->members.size() == 1;
  if (is_alone && !options.accept_loss) return Status::Ok();  // This saves loading the state. The start checks it.
  const Result<RecoverReport> report = Recover(options);
  if (!report.ok()) return {report.status().code(), "--force-new-cluster: " + report.status().message()};
  if (!report->refusal.ok())
    return Status::DataLoss("--force-new-cluster: " + report->refusal.message() +
                            " (the flag belongs to quorate recover)");
  if (!report->restored) return Status::Ok();
  for (const RebuiltSpaceReport& space : report->rebuild.spaces) LogWarn("--force-new-cluster: " + space.ToString());
  for (const CutTransaction& cut : report->rebuild.transactions)
    LogWarn("--force-new-cluster: transaction " + cut.ToString());
  LogWarn(Concat("--force-new-cluster: this member is now the only member of the new cluster ",
                 Hex(report->restored->cluster.value), ". Writes after revision ", report->restored->old_revision,
                 " may be lost, and the revision was raised to ", report->restored->revision, ". The old data is in ",
                 report->old_data_path));
  return Status::Ok();
}

}  // namespace

Status InPlaceSwitch::PrepareDirectory() {
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> opened, env::PosixDisk::Open(config_.data_dir, executor));
  env::Disk& disk = *opened;
  ASSIGN_OR_RETURN(const std::optional<SwitchState> saved, LoadSwitchState(disk, *old_server_));
  ASSIGN_OR_RETURN(const bool converted, ResumeConversion(disk, saved));
  if (converted || !old_server_->HoldsData(disk)) {
    const bool recovers = config_.force_new_cluster && disk.Exists("cluster") && !locked_;
    return recovers ? RecoverUnlessSoleVoter(config_, disk) : Status::Ok();
  }
  if (old_.kind == SwitchPoint::From::kEtcd && !config_.uses_etcd_flags)
    return Status::FailedPrecondition(etcd_file::MigrationAdvice(config_));

  Status prepared = PrepareFiles(disk, saved);
  trial_files_.reset();
  comparison_.reset();
  if (!prepared.ok()) {
    if (prepared.reason() == Reason::kOldWritesWouldBeLost) return prepared;  // It has its own advice.
    std::string advice = "Nothing was changed";
    if (exchange_ == nullptr || !SeesConvertedMember()) advice += ", and " + old_.name + " can be started again";
    if (exchange_ == nullptr) advice += " unless a majority has switched";
    if (old_server_->IsLockedOut(disk)) advice = old_.way_back;
    return {prepared.code(), Concat(prepared.message(), ". ", advice)};
  }
  RETURN_IF_ERROR(FinishSwitch(disk, state_, *old_server_, config_).status());
  exchange_->Close();
  old_server_.reset();
  LogInfo(Concat("this member has switched from ", old_.name, ". Its files stay in ", old_.directory,
                 ", and are no longer updated"));
  return Status::Ok();
}

Status InPlaceSwitch::PrepareFiles(env::Disk& disk, const std::optional<SwitchState>& saved) {
  const Status started = on_start_();
  SetStatus("reading " + old_.name + "'s log");
  RETURN_IF_ERROR(OpenOldLog(saved));
  RETURN_IF_ERROR(started);  // If the old server runs, the error above says so more clearly than a busy port.
  RETURN_IF_ERROR(CheckSecrets(config_));
  ASSIGN_OR_RETURN(exchange_, StateExchange::Open(config_, state_));
  trial_files_.emplace(TrialPath());  // This removes what an interrupted trial has left.
  needed_bytes_ = DiskBytesNeeded(*old_server_);
  RETURN_IF_ERROR(CheckFreeSpace(config_, needed_bytes_));
  if (config_.force_new_cluster && state_.log.membership.Voters() != std::vector{state_.log.owner})
    return ForceNewCluster(disk);
  // A latecomer does not use its own data, so that data may even be damaged.
  Status trial = SeesConvertedMember() ? Status::Ok() : RunTrial();
  if (!trial.ok() && !SeesConvertedMember()) return trial;
  for (;; std::this_thread::sleep_for(kStepInterval)) {
    ASSIGN_OR_RETURN(const bool prepared, Step(disk));
    if (prepared) return Status::Ok();
  }
}

bool InPlaceSwitch::SeesConvertedMember() const {
  for (auto waited = std::chrono::milliseconds(0);; waited += kStepInterval) {
    const Contacts contacts = exchange_->contacts();
    bool has_answer = contacts.empty();
    for (const auto& [address, contact] : contacts) {
      if (contact.state && contact.state->phase == Phase::kConverted) return true;
      has_answer = has_answer || contact.state;
    }
    if (has_answer || waited >= kFirstContactTime) return false;
    std::this_thread::sleep_for(kStepInterval);
  }
}

std::vector<SwitchState> InPlaceSwitch::StatesOfOthers(const Contacts& contacts) const {
  std::map<ReplicaId, SwitchState> by_member;  // A member may answer at several addresses.
  for (const auto& [address, contact] : contacts) {
    if (contact.state && contact.state->log.owner != state_.log.owner)
      by_member[contact.state->log.owner] = *contact.state;
  }
  return by_member | std::views::values | std::ranges::to<std::vector>();
}

std::string InPlaceSwitch::TrialPath() const {
  return Concat(config_.data_dir, "/", kTrialFolder);
}

Status InPlaceSwitch::RunTrial() {
  SetStatus("converting " + old_.name + "'s data on trial");
  old_server_->LearnFrom(StatesOfOthers(exchange_->contacts()));
  trial_files_.emplace(TrialPath());
  const std::uint64_t free_bytes = DiskBytesFree(config_.data_dir);
  ASSIGN_OR_RETURN(Conversion conversion, old_server_->Convert(TrialPath(), /*as_new_cluster=*/false));
  etcd_file::HistoryDigest& digest = conversion.digest;
  digest.disk_bytes_needed = needed_bytes_;
  digest.disk_bytes_free = free_bytes;
  exchange_->PublishDigest(digest);
  comparison_ = std::make_unique<KeyComparison>(*old_server_, std::move(digest), TrustedMember());
  return Status::Ok();
}

Result<bool> InPlaceSwitch::MayCommit(const Contacts& contacts) {
  if (!trial_files_) {  // The wait may have been long.
    RETURN_IF_ERROR(CheckFreeSpace(config_, needed_bytes_));
    if (comparison_->UpdateFreeBytes(DiskBytesFree(config_.data_dir))) exchange_->PublishDigest(comparison_->own());
  }
  std::map<ReplicaId, KeyComparison::Peer> peers;
  for (const auto& [address, contact] : contacts) {
    if (contact.state && contact.digest) peers[contact.state->log.owner] = {contact.state->log, contact.digest};
  }
  const Result<std::string> wait = comparison_->Evaluate(peers, &state_.log);
  if (!wait.ok()) {
    std::this_thread::sleep_for(kDifferenceLingerTime);  // So that the other member finds the difference too.
    return wait.status();
  }
  exchange_->Publish(state_);
  if (!wait->empty()) SetStatus(*wait);
  return wait->empty();
}

Result<bool> InPlaceSwitch::ResumeConversion(env::Disk& disk, const std::optional<SwitchState>& saved) {
  const bool has_cluster = disk.Exists("cluster");
  if (!saved) return has_cluster;
  if (saved->phase == Phase::kCommitted) {
    RETURN_IF_ERROR(Lock(disk));
    return FinishSwitch(disk, *saved, *old_server_, config_);
  }
  if (saved->phase == Phase::kWaiting) {
    if (!has_cluster || !old_server_->HoldsData(disk)) return has_cluster;
    return Status::FailedPrecondition(
        Concat("the file \"", old_.lock_out_file, "\" in ", old_.directory, " is gone, so ", old_.name,
               " may have written there since the switch. If it has not, create that file again. ", old_.way_back));
  }
  if (has_cluster || !old_server_->HoldsData(disk) || HasArchive(disk)) return true;
  return Status::FailedPrecondition(Concat(
      old_.directory, " was switched from ", old_.name, ", but Quorate's files are gone, and ", old_.name,
      "'s files lack all later writes. ", old_.rejoin_advice, ". At the switch, the voters were --initial-cluster ",
      etcd_file::FormatVoters(saved->log.membership), ". ", old_.way_back));
}

Status InPlaceSwitch::OpenOldLog(const std::optional<SwitchState>& saved) {
  ASSIGN_OR_RETURN(OldServer::Log log, old_server_->Open());
  const ClusterId cluster = log.cluster;
  committed_ = log.committed;
  if (saved && saved->cluster == cluster) state_ = *saved;
  state_.cluster = cluster;
  const bool was_withdrawn = state_.phase == Phase::kCommitted && !state_.log.IsCandidate();
  state_.log = std::move(log.summary);
  if (was_withdrawn) state_.log.Withdraw();
  LogInfo(Concat(old_.directory, " belongs to ", old_.name, "'s member ",
                 NameOf(state_.log.owner, state_.log.membership), ". Its log ends with ",
                 DescribeEnd(old_.kind, state_.log.end)));
  return Status::Ok();
}

Status InPlaceSwitch::ForceNewCluster(env::Disk& disk) {
  const EtcdMembership& membership = state_.log.membership;
  std::map<ReplicaId, std::future<bool>> probes;
  for (const Member& member : AddressesOf(membership.members)) {
    if (member.id != state_.log.owner)
      probes[member.id] = std::async(std::launch::async, AcceptsConnections, member.peer);
  }
  std::set<ReplicaId> answering{state_.log.owner};
  std::vector<std::string> names;
  for (auto& [id, probe] : probes) {
    if (!probe.get()) continue;
    answering.insert(id);
    names.push_back(NameOf(id, membership));
  }
  if (!names.empty() && membership.IsQuorum(answering)) {
    return Status::FailedPrecondition(Concat("--force-new-cluster: no majority is lost: this member has one with ",
                                             health::FormatNames(names), ". Start it without the flag"));
  }
  SetStatus("converting etcd's data");
  RETURN_IF_ERROR(old_server_->Convert(TrialPath(), /*as_new_cluster=*/true).status());
  // This state is not published, so that the member never counts toward a switch of the old cluster.
  SwitchState next = state_;
  next.phase = Phase::kCommitted;
  RETURN_IF_ERROR(Lock(disk));
  RETURN_IF_ERROR(SaveSwitchState(disk, next, *old_server_));
  exchange_->Close();
  RETURN_IF_ERROR(PrepareConvertedMember(disk));
  LogWarn(Concat("--force-new-cluster: this member is now the only member of a new cluster. Writes after ",
                 DescribeEnd(old_.kind, state_.log.end), " may be lost, and the revision was raised by at least ",
                 kDefaultBump));
  return Status::Ok();
}

Result<bool> InPlaceSwitch::Step(env::Disk& disk) {
  const Contacts contacts = exchange_->contacts();
  for (const auto& [address, contact] : contacts) {
    if (!contact.refusal.empty()) {
      return Status::FailedPrecondition(
          contact.refusal + ". To join that cluster, add this member to it, and start with an empty data directory");
    }
    if (!contact.state || contact.state->log.owner == state_.log.owner) continue;
    if (contact.state->phase != Phase::kConverted) continue;
    RETURN_IF_ERROR(CheckNothingIsLost(contact.state->accepted.end));
    RETURN_IF_ERROR(old_server_->CheckMayJoin(disk, contact.state->accepted));
    SwitchState next = state_;
    next.phase = Phase::kCommitted;
    RETURN_IF_ERROR(Save(disk, next));
    RETURN_IF_ERROR(PrepareEmptyMember(disk, state_.log.owner, *contact.state, old_.kind, config_));
    return true;
  }
  if (comparison_ == nullptr) {
    SetStatus("waiting for a member that has switched");
    return false;
  }
  if (state_.phase == Phase::kWaiting) {
    ASSIGN_OR_RETURN(const bool may_commit, MayCommit(contacts));
    if (!may_commit) return false;
  }
  std::vector<SwitchState> states = StatesOfOthers(contacts);
  if (old_server_->LearnFrom(states)) trial_files_.reset();
  return Elect(disk, std::move(states), contacts);
}

Result<bool> InPlaceSwitch::Elect(env::Disk& disk, std::vector<SwitchState> states, const Contacts& contacts) {
  const SwitchState next = NextState(state_, states);
  const bool has_committed_peer = std::ranges::count(states, Phase::kCommitted, &SwitchState::phase) > 0;
  states.push_back(state_);
  const LogSummary* winner = WinningLog(states);
  const bool is_winner = winner != nullptr && winner->owner == state_.log.owner;
  if (is_winner && !trial_files_) {
    RETURN_IF_ERROR(RunTrial());
    return false;
  }
  // The likely winner commits first, so that nobody locks its old server out before its conversion exists.
  if (state_.phase != Phase::kWaiting || is_winner || has_committed_peer) RETURN_IF_ERROR(Save(disk, next));
  states.back() = state_;
  const LogSummary* chosen = ChosenLog(states);
  if (chosen == nullptr || chosen->owner != state_.log.owner) {
    // Before a long wait, the trial is removed, because the operator may yet go back to the old server.
    const bool expects_quorum = std::ranges::any_of(contacts, [](const auto& one) { return one.second.is_in_trial; });
    if (state_.phase == Phase::kWaiting && winner == nullptr && !expects_quorum) trial_files_.reset();
    SetStatus(DescribeWait(states, contacts));
    return false;
  }
  RETURN_IF_ERROR(CheckNothingIsLost(chosen->end));
  SetStatus("converting " + old_.name + "'s data, because this member's log was chosen");
  if (!trial_files_) RETURN_IF_ERROR(RunTrial());
  RETURN_IF_ERROR(PrepareConvertedMember(disk));
  return true;
}

// The lock is a file, so it is taken only before the first change.
Status InPlaceSwitch::Lock(env::Disk& disk) {
  return std::exchange(locked_, true) ? Status::Ok() : disk.Lock("lock");
}

Status InPlaceSwitch::Save(env::Disk& disk, const SwitchState& next) {
  if (next == state_) return Status::Ok();
  if (next.accepted_ballot.number != 0) RETURN_IF_ERROR(CheckNothingIsLost(next.accepted.end));
  RETURN_IF_ERROR(Lock(disk));
  RETURN_IF_ERROR(SaveSwitchState(disk, next, *old_server_));
  if (state_.phase != next.phase) LogInfo("from now on, " + old_.name + " refuses to start on " + old_.directory);
  state_ = next;
  exchange_->Publish(state_);
  return Status::Ok();
}

// This fails only if the old server has run with a majority since the log was chosen, which takes a change by hand.
Status InPlaceSwitch::CheckNothingIsLost(const LogEnd& chosen) const {
  if (committed_.index <= chosen.index && committed_.term <= chosen.term) return Status::Ok();
  return {StatusCode::kFailedPrecondition,
          Concat("this member refuses to join, because writes would be lost: ", old_.name, " has committed ",
                 DescribeEnd(old_.kind, committed_), " here, but the other members chose a log that ends with ",
                 DescribeEnd(old_.kind, chosen), ". ", old_.way_back),
          Reason::kOldWritesWouldBeLost};
}

std::string InPlaceSwitch::DescribeWait(const std::vector<SwitchState>& states, const Contacts& contacts) const {
  if (const LogSummary* chosen = ChosenLog(states))
    return Concat("waiting for ", NameOf(chosen->owner, chosen->membership), " to convert ", old_.name, "'s data");
  if (WinningLog(states) != nullptr && state_.accepted_ballot.number == 0)
    return "choosing the " + old_.name + " log to convert";
  const LogSummary& newest =
      std::ranges::max_element(states, {}, [](const SwitchState& state) { return state.log.end; })->log;
  if (!TrustedMember().empty() && !newest.IsCandidate()) {
    return Concat("waiting for another member to run Quorate, because ", NameOf(newest.owner, newest.membership),
                  " has the newest log, and its keys cannot be used. If there is none, go back to etcd, and switch the "
                  "trusted member last");
  }
  const EtcdMembership& membership = newest.membership;
  std::vector<std::string> switched, running_old, silent;
  for (const Member& member : AddressesOf(membership.members)) {
    const auto contact = contacts.find(member.peer.ToString());
    const bool runs_old_server = contact != contacts.end() && contact->second.runs_old_server;
    const bool has_state =
        std::ranges::any_of(states, [&](const SwitchState& state) { return state.log.owner == member.id; });
    const bool is_in_trial = contact != contacts.end() && contact->second.is_in_trial;
    (has_state || is_in_trial ? switched
     : runs_old_server        ? running_old
                              : silent)
        .push_back(NameOf(member.id, membership));
  }
  if (running_old.empty() && silent.empty() && WinningLog(states) != nullptr)
    return "choosing the " + old_.name + " log to convert";
  std::string text = Concat("waiting for a majority of ", old_.name, "'s ", membership.Voters().size(), " voters");
  if (!membership.previous_voters.empty()) text += ", before and after its last membership change,";
  text += " to run Quorate";
  for (const auto& [label, names] :
       {std::pair("Still running " + old_.name, &running_old), {"Not answering", &silent}, {"Switched", &switched}}) {
    std::ranges::sort(*names);
    if (!names->empty()) text += Concat(". ", label, ": ", health::FormatNames(*names));
  }
  return text;
}

void InPlaceSwitch::SetStatus(const std::string& status) {
  if (status == status_) return;
  status_ = status;
  LogInfo(status);
  on_status_(status);
}

}  // namespace quorate::server::switching
