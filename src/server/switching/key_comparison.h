// KeyComparison decides from the digests of the members whether this member may lock the old server out.
//
// If two members differ, the switch stops until the operator names a member to trust. Each member that differs from the
// trusted one then withdraws its log from the election. The trusted log is not simply chosen, because it may lack
// acknowledged writes. Not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "backup/etcd/history_digest.h"
#include "base/result.h"
#include "server/switching/log_election.h"
#include "server/switching/old_server.h"

namespace quorate::server::switching {

inline constexpr char kTrustVariable[] = "QUORATE_TRUST_MEMBER";  // Installers pass only etcd's flags.

std::string TrustedMember();  // Empty if the variable is not set.
std::string NameOf(ReplicaId id, const EtcdMembership& membership);

class KeyComparison {
 public:
  struct Peer {
    LogSummary log;
    std::shared_ptr<const etcd_file::HistoryDigest> digest;
  };

  // `trusted` is the name of a member, or empty.
  KeyComparison(const OldServer& old_server, etcd_file::HistoryDigest own, std::string trusted)
      : old_server_(old_server), own_(std::move(own)), trusted_(std::move(trusted)) {}

  const etcd_file::HistoryDigest& own() const { return own_; }
  // Returns true if the change is large enough to publish own() again.
  bool UpdateFreeBytes(std::uint64_t bytes);

  // Returns what the member must wait for, or an empty string if it may proceed. May withdraw `own_log`. Returns
  // DATA_LOSS if the operator must decide, and RESOURCE_EXHAUSTED if one member has no space for the data of another.
  Result<std::string> Evaluate(const std::map<ReplicaId, Peer>& peers, LogSummary* own_log);

 private:
  struct CachedResult {
    std::shared_ptr<const etcd_file::HistoryDigest> digest;
    std::string difference;
  };

  const std::string& DifferenceFrom(const Peer& peer);  // Describes a record, or is empty.

  const OldServer& old_server_;
  etcd_file::HistoryDigest own_;
  std::uint64_t published_free_bytes_ = own_.disk_bytes_free;
  const std::string trusted_;
  std::map<ReplicaId, CachedResult> results_;
};

}  // namespace quorate::server::switching
