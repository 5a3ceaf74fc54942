// IdleGroup is a Group that does nothing. Tests use it as a stub or as the base class of a fake. Not thread-safe.
#pragma once

#include <cstdlib>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "replica/group.h"

namespace quorate::replica {

class IdleGroup : public Group {
 public:
  void Propose(std::string, std::uint64_t, std::function<void(ProposeResult)>) override {}
  void ReadBarrier(std::uint64_t, std::function<void(Fate)>) override {}
  void ChangeMembers(consensus::Membership, std::uint64_t, std::function<void(Fate)>) override {}
  void TransferLeadership(ReplicaId, std::uint64_t, std::function<void(Fate)>) override {}
  void Wake() override {}
  void ReleaseAll() override {}
  void Abandon() override {}
  void Quarantine() override {}
  bool quarantined() const override { return is_quarantined; }
  void SetDiskHealth(DiskHealth) override {}
  bool IsCutOff() const override { return false; }
  void PauseApplying(bool) override {}
  void SkipBacklog() override {}
  bool NeedsSnapshotApproval() const override { return false; }
  void ApproveSnapshot(bool) override {}
  AsideReason aside_reason() const override { return aside; }
  bool awaits_snapshot() const override { return false; }
  bool IsWaitingToCommit() const override { return false; }
  bool IsWaitingForStorage() const override { return false; }
  std::vector<HashPoint> StateHashes() const override { return {}; }
  GroupStatus status() const override { return current_status; }
  const consensus::Leadership& leadership() const override { return current_status.leadership; }
  LogIndex decided() const override { return current_status.commit; }
  bool asleep() const override { return current_status.asleep; }
  bool installing() const override { return current_status.installing; }
  const consensus::Membership& membership() const override { return members; }
  std::map<ReplicaId, PeerProgress> progress() const override { return peers; }
  std::optional<ReplicaId> Successor() const override { return successor; }
  std::optional<consensus::SnapshotMeta> MetaNow() const override { return std::nullopt; }
  const consensus::Core& core() const override { std::abort(); }
  std::uint64_t messages_dropped() const override { return 0; }
  Accounts accounts() const override { return {}; }
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override {}
  void OnLinkDown(ReplicaId, LinkId) override {}
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override {}

  // The values that the accessors return.
  GroupStatus current_status;
  bool is_quarantined = false;
  AsideReason aside = AsideReason::kNone;
  consensus::Membership members;
  std::map<ReplicaId, PeerProgress> peers;
  std::optional<ReplicaId> successor;
};

}  // namespace quorate::replica
