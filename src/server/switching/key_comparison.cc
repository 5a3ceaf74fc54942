#include "server/switching/key_comparison.h"

#include <algorithm>
#include <cstdlib>

#include "base/hex.h"
#include "base/log.h"
#include "monitor/health/finding.h"

namespace quorate::server::switching {

using health::Concat;

std::string TrustedMember() {
  const char* const name = std::getenv(kTrustVariable);
  return name == nullptr ? "" : name;
}

std::string NameOf(ReplicaId id, const EtcdMembership& membership) {
  const coord::MemberInfo* member = membership.Find(id);
  return member == nullptr || member->name.empty() ? Hex(id.value) : member->name;
}

bool KeyComparison::UpdateFreeBytes(std::uint64_t bytes) {
  own_.disk_bytes_free = bytes;
  const std::uint64_t change = std::max(bytes, published_free_bytes_) - std::min(bytes, published_free_bytes_);
  if (change <= bytes / 20) return false;  // Each publication restarts the downloads of the digest.
  published_free_bytes_ = bytes;
  return true;
}

const std::string& KeyComparison::DifferenceFrom(const Peer& peer) {
  CachedResult& cached = results_[peer.log.owner];
  if (cached.digest != peer.digest) {
    const std::optional<store::RecordKey> record = FirstDifference(own_, *peer.digest);
    cached = {peer.digest, record ? old_server_.DescribeRecord(*record) : ""};
  }
  return cached.difference;
}

Result<std::string> KeyComparison::Evaluate(const std::map<ReplicaId, Peer>& peers, LogSummary* own_log) {
  const std::string own_name = NameOf(own_log->owner, own_log->membership);
  bool has_trusted = trusted_.empty() || trusted_ == own_name;
  std::string differences;
  for (const auto& [id, peer] : peers) {
    const std::string name = NameOf(id, peer.log.membership);
    const std::uint64_t needed = std::max(own_.disk_bytes_needed, peer.digest->disk_bytes_needed);
    if (needed > std::min(own_.disk_bytes_free, peer.digest->disk_bytes_free)) {
      return Status::ResourceExhausted(
          Concat("not enough disk space: restart ", needed > own_.disk_bytes_free ? own_name : name, " with ",
                 health::FormatBytes(static_cast<std::int64_t>(needed)), " free, for the newest data"));
    }
    has_trusted = has_trusted || name == trusted_;
    const std::string& difference = DifferenceFrom(peer);
    if (difference.empty()) continue;
    if (name == trusted_ && own_log->IsCandidate()) {
      LogWarn(Concat("this member's keys differ from those of ", name, ", which is trusted, so they will not be used"));
      own_log->Withdraw();
    }
    if (trusted_.empty() || (own_log->IsCandidate() && peer.log.IsCandidate()))
      differences += Concat("the keys of ", own_name, " and ", name, " differ at ", difference, "; ");
  }
  if (!has_trusted) return Concat("waiting for the member ", trusted_, ", which ", kTrustVariable, " names");
  if (differences.empty()) return std::string();
  if (!trusted_.empty())
    return Concat("waiting, because ", differences, "set ", kTrustVariable, " to the same one of them on both");
  return Status::DataLoss(Concat(differences, "repair the cluster with etcd, or start all members with ",
                                 kTrustVariable, " set to the name of a member that has the right data"));
}

}  // namespace quorate::server::switching
