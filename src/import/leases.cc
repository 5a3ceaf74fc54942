#include "import/leases.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/reason.h"

namespace quorate::cli {

using std::chrono::steady_clock;

namespace {

using LeaseIds = std::span<const std::int64_t>;

Status ForEachLeaseWindow(LeaseIds ids, const std::function<Status(LeaseIds)>& action) {
  constexpr std::size_t kWindow = client::EtcdClient::kPipelineDepth;
  for (std::size_t first = 0; first < ids.size(); first += kWindow)
    RETURN_IF_ERROR(action(ids.subspan(first, std::min(kWindow, ids.size() - first))));
  return Status::Ok();
}

template <class Request>
std::vector<Request> RequestsForLeases(LeaseIds ids) {
  std::vector<Request> requests(ids.size());
  for (std::size_t i = 0; i < ids.size(); ++i) requests[i].set_id(ids[i]);
  return requests;
}

// Sends all requests together, and all of them again while the server is away. Each must bear being sent twice.
template <class Response, class Request>
Result<std::vector<Result<Response>>> CallAllPatiently(client::EtcdClient& client, const Patience& patience,
                                                       std::string_view path, const std::vector<Request>& requests) {
  return TryAgain(patience, [&]() -> Result<std::vector<Result<Response>>> {
    std::vector<Result<Response>> results = client.CallAll<Response>(path, requests, client::EtcdClient::Effect::kRead);
    for (const Result<Response>& result : results) {
      if (IsAway(result.status())) return result.status();
    }
    return results;
  });
}

}  // namespace

// The TTL of a lease that has ended is -1.
Result<std::vector<etcdserverpb::LeaseTimeToLiveResponse>> LeaseCopies::ReadOriginals(LeaseIds ids) {
  const auto requests = RequestsForLeases<etcdserverpb::LeaseTimeToLiveRequest>(ids);
  ASSIGN_OR_RETURN(const auto results, CallAllPatiently<etcdserverpb::LeaseTimeToLiveResponse>(
                                           from_, patience_, client::path::kLeaseTimeToLive, requests));
  std::vector<etcdserverpb::LeaseTimeToLiveResponse> originals(ids.size());
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (results[i].status().code() == StatusCode::kNotFound) {
      originals[i].set_ttl(-1);
    } else {
      ASSIGN_OR_RETURN(originals[i], results[i]);
    }
  }
  return originals;
}

void LeaseCopies::Note(std::int64_t lease, std::int64_t ttl_seconds) {
  Lease& copy = leases_[lease];
  const auto now = steady_clock::now();
  copy.lives = true;
  copy.granted = std::chrono::seconds(ttl_seconds);
  copy.ends = now + copy.granted;
  copy.look_again = now + std::chrono::duration_cast<steady_clock::duration>(copy.granted) / 2;
}

Status LeaseCopies::RenewCopies(LeaseIds ids) {
  const auto requests = RequestsForLeases<etcdserverpb::LeaseKeepAliveRequest>(ids);
  ASSIGN_OR_RETURN(const auto renewed, CallAllPatiently<etcdserverpb::LeaseKeepAliveResponse>(
                                           to_, patience_, client::path::kLeaseKeepAlive, requests));
  for (std::size_t i = 0; i < ids.size(); ++i) {
    RETURN_IF_ERROR(renewed[i].status());
    if (renewed[i]->ttl() > 0 || !leases_.contains(ids[i])) Note(ids[i], renewed[i]->ttl());
  }
  return Status::Ok();
}

Result<bool> LeaseCopies::Copy(std::int64_t lease) {
  if (!leases_.contains(lease)) RETURN_IF_ERROR(CopySome({&lease, 1}));
  return leases_.at(lease).lives;
}

Status LeaseCopies::CopyEach(std::vector<std::int64_t> ids) {
  std::erase_if(ids, [this](std::int64_t id) { return id == 0 || leases_.contains(id); });
  std::ranges::sort(ids);
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ForEachLeaseWindow(ids, std::bind_front(&LeaseCopies::CopySome, this));
}

Status LeaseCopies::CopySome(LeaseIds ids) {
  ASSIGN_OR_RETURN(const auto originals, ReadOriginals(ids));
  std::vector<etcdserverpb::LeaseGrantRequest> grants;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (originals[i].ttl() < 0) {
      leases_[ids[i]].lives = false;
      continue;
    }
    // A grant sets the TTL of all later renewals. With only the remaining time, the owner's renewals would come too
    // late.
    grants.emplace_back().set_id(ids[i]);
    grants.back().set_ttl(std::max<std::int64_t>({originals[i].grantedttl(), originals[i].ttl(), 1}));
  }

  // A copy may be there from an earlier attempt, whose answer was lost or which was interrupted. That one is renewed.
  ASSIGN_OR_RETURN(const auto granted, CallAllPatiently<etcdserverpb::LeaseGrantResponse>(
                                           to_, patience_, client::path::kLeaseGrant, grants));
  std::vector<std::int64_t> existing;
  for (std::size_t i = 0; i < grants.size(); ++i) {
    if (granted[i].status().reason() == Reason::kLeaseExists) {
      existing.push_back(grants[i].id());
    } else {
      RETURN_IF_ERROR(granted[i].status());
      Note(grants[i].id(), granted[i]->ttl());
    }
  }
  return RenewCopies(existing);
}

Status LeaseCopies::CopyAgain(std::int64_t lease) {
  leases_.erase(lease);
  return Copy(lease).status();
}

Status LeaseCopies::CopyAll() {
  const auto all = TryAgain(patience_, [&] { return from_.LeaseLeases(); });
  if (!all.ok()) return all.status();
  std::vector<std::int64_t> ids;
  for (const etcdserverpb::LeaseStatus& lease : all->leases()) ids.push_back(lease.id());
  return CopyEach(std::move(ids));
}

Status LeaseCopies::Renew() {
  const auto now = steady_clock::now();
  std::vector<std::int64_t> due;
  for (const auto& [id, lease] : leases_) {
    if (lease.lives && now >= lease.look_again) due.push_back(id);
  }
  return ForEachLeaseWindow(due, std::bind_front(&LeaseCopies::RenewSome, this));
}

Status LeaseCopies::RenewSome(LeaseIds ids) {
  const auto now = steady_clock::now();
  ASSIGN_OR_RETURN(const auto originals, ReadOriginals(ids));
  std::vector<std::int64_t> outlived;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    Lease& lease = leases_.at(ids[i]);
    if (originals[i].ttl() < 0) {
      lease.lives = false;  // its keys' deletion comes by the watch
    } else if (now + std::chrono::seconds(originals[i].ttl()) > lease.ends) {
      outlived.push_back(ids[i]);
    } else {
      lease.look_again = now + std::max<steady_clock::duration>((lease.ends - now) / 2, std::chrono::milliseconds(500));
    }
  }
  return RenewCopies(outlived);
}

Status LeaseCopies::EndWhatEnded() {
  std::vector<std::int64_t> ids;
  ids.reserve(leases_.size());
  for (const auto& [id, lease] : leases_) ids.push_back(id);
  return ForEachLeaseWindow(ids, std::bind_front(&LeaseCopies::EndSome, this));
}

Status LeaseCopies::EndSome(LeaseIds ids) {
  ASSIGN_OR_RETURN(const auto originals, ReadOriginals(ids));
  std::vector<etcdserverpb::LeaseTimeToLiveRequest> ended;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    Lease& lease = leases_.at(ids[i]);
    if (lease.lives && originals[i].ttl() >= 0) continue;
    lease.lives = false;
    ended.emplace_back().set_id(ids[i]);
    ended.back().set_keys(true);
  }

  // Errors are ignored, because a copy that is not revoked ends by itself.
  const auto copies =
      CallAllPatiently<etcdserverpb::LeaseTimeToLiveResponse>(to_, patience_, client::path::kLeaseTimeToLive, ended);
  std::vector<etcdserverpb::LeaseRevokeRequest> revokes;
  for (std::size_t i = 0; copies.ok() && i < ended.size(); ++i) {
    const auto& copy = (*copies)[i];
    if (copy.ok() && copy->ttl() >= 0 && copy->keys().empty()) revokes.emplace_back().set_id(ended[i].id());
  }
  to_.CallAll<etcdserverpb::LeaseRevokeResponse>(client::path::kLeaseRevoke, revokes,
                                                 client::EtcdClient::Effect::kWrite);
  return Status::Ok();
}

std::uint64_t LeaseCopies::living() const {
  return static_cast<std::uint64_t>(
      std::count_if(leases_.begin(), leases_.end(), [](const auto& each) { return each.second.lives; }));
}

}  // namespace quorate::cli
