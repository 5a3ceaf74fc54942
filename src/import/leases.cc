#include "import/leases.h"

#include <algorithm>

#include "base/reason.h"

namespace quorate::cli {

using std::chrono::steady_clock;

Result<etcdserverpb::LeaseTimeToLiveResponse> LeaseCopies::ReadOriginal(std::int64_t lease) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  auto answer = TryAgain(patience_, [&] { return from_.LeaseTimeToLive(request); });
  if (answer.status().code() != StatusCode::kNotFound) return answer;

  etcdserverpb::LeaseTimeToLiveResponse ended;
  ended.set_ttl(-1);
  return ended;
}

Result<std::int64_t> LeaseCopies::RemainingSeconds(std::int64_t lease) {
  ASSIGN_OR_RETURN(const etcdserverpb::LeaseTimeToLiveResponse original, ReadOriginal(lease));
  return original.ttl();
}

void LeaseCopies::Note(std::int64_t lease, std::int64_t ttl_seconds) {
  Lease& copy = leases_[lease];
  const auto now = steady_clock::now();
  copy.lives = true;
  copy.granted = std::chrono::seconds(ttl_seconds);
  copy.ends = now + copy.granted;
  copy.look_again = now + std::chrono::duration_cast<steady_clock::duration>(copy.granted) / 2;
}

Result<bool> LeaseCopies::Copy(std::int64_t lease) {
  if (const auto found = leases_.find(lease); found != leases_.end()) return found->second.lives;
  ASSIGN_OR_RETURN(const etcdserverpb::LeaseTimeToLiveResponse original, ReadOriginal(lease));
  if (original.ttl() < 0) {
    leases_[lease].lives = false;
    return false;
  }
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(lease);
  // A grant sets the TTL of all later renewals. With only the remaining time, the owner's renewals would come too late.
  request.set_ttl(std::max<std::int64_t>({original.grantedttl(), original.ttl(), 1}));
  const auto granted = TryAgain(patience_, [&] { return to_.LeaseGrant(request); });
  // It is there from an earlier attempt, whose answer was lost or which was interrupted: made to last as long as it
  // can.
  const bool there = granted.status().reason() == Reason::kLeaseExists;
  if (!granted.ok() && !there) return granted.status();
  std::int64_t ttl = there ? 0 : granted->ttl();
  if (there) {
    const auto renewed = TryAgain(patience_, [&] { return to_.LeaseKeepAliveOnce(lease); });
    if (!renewed.ok()) return renewed.status();
    ttl = renewed->ttl();
  }
  Note(lease, ttl);
  return true;
}

Status LeaseCopies::CopyAgain(std::int64_t lease) {
  leases_.erase(lease);
  return Copy(lease).status();
}

Status LeaseCopies::CopyAll() {
  const auto all = TryAgain(patience_, [&] { return from_.LeaseLeases(); });
  if (!all.ok()) return all.status();
  for (const etcdserverpb::LeaseStatus& lease : all->leases()) RETURN_IF_ERROR(Copy(lease.id()).status());
  return Status::Ok();
}

Status LeaseCopies::Renew() {
  const auto now = steady_clock::now();
  for (auto& [id, lease] : leases_) {
    if (!lease.lives || now < lease.look_again) continue;
    const Result<std::int64_t> remaining = RemainingSeconds(id);
    if (!remaining.ok()) return remaining.status();
    if (*remaining < 0) {
      lease.lives = false;  // its keys' deletion comes by the watch
      continue;
    }
    if (now + std::chrono::seconds(*remaining) > lease.ends) {
      const auto renewed = TryAgain(patience_, [&, lease_id = id] { return to_.LeaseKeepAliveOnce(lease_id); });
      if (!renewed.ok()) return renewed.status();
      if (renewed->ttl() > 0) Note(id, renewed->ttl());
    } else {
      lease.look_again = now + std::max<steady_clock::duration>((lease.ends - now) / 2, std::chrono::milliseconds(500));
    }
  }
  return Status::Ok();
}

Status LeaseCopies::EndWhatEnded() {
  for (auto& [id, lease] : leases_) {
    const Result<std::int64_t> remaining = lease.lives ? RemainingSeconds(id) : Result<std::int64_t>(std::int64_t{-1});
    if (!remaining.ok()) return remaining.status();
    if (*remaining >= 0) continue;
    lease.lives = false;
    etcdserverpb::LeaseTimeToLiveRequest keys;
    keys.set_id(id);
    keys.set_keys(true);
    const auto here = TryAgain(patience_, [&] { return to_.LeaseTimeToLive(keys); });
    if (!here.ok() || here->ttl() < 0 || here->keys_size() > 0) continue;
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(id);
    (void)to_.LeaseRevoke(revoke);  // otherwise it ends by itself
  }
  return Status::Ok();
}

std::uint64_t LeaseCopies::living() const {
  return static_cast<std::uint64_t>(
      std::count_if(leases_.begin(), leases_.end(), [](const auto& each) { return each.second.lives; }));
}

}  // namespace quorate::cli
