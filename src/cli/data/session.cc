#include "cli/data/session.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/prefix.h"
#include "client/retry.h"

namespace quorate::cli {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using std::chrono::steady_clock;

constexpr std::chrono::milliseconds kBetweenTries{200};
constexpr std::chrono::milliseconds kBetweenLooks{50};
constexpr std::string_view kSessionExpired = "the session has expired: its lease has ended";

Compare CreatedAt(const std::string& key, std::int64_t revision) {
  Compare compare;
  compare.set_key(key);
  compare.set_target(Compare::CREATE);
  compare.set_result(Compare::EQUAL);
  compare.set_create_revision(revision);
  return compare;
}

RangeRequest OfPrefix(const std::string& prefix, RangeRequest::SortOrder order) {
  RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(PrefixEnd(prefix));
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(order);
  request.set_limit(1);
  return request;
}

// The rest of a queue's life may be waited for; what the server says about the request itself is final.
bool WorthTryingAgain(const Status& status) {
  return status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded ||
         status.code() == StatusCode::kOutOfRange;
}

bool Asked(const std::function<bool()>& stop) {
  return stop && stop();
}

}  // namespace

Result<std::unique_ptr<Session>> Session::Open(const ConnectionArguments& arguments, std::int64_t ttl_seconds) {
  Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return client.status();
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(ttl_seconds);
  const Result<etcdserverpb::LeaseGrantResponse> granted = (*client)->LeaseGrant(request);
  if (!granted.ok()) return granted.status();
  return std::unique_ptr<Session>(new Session(*std::move(client), granted->id(), granted->ttl()));
}

Session::Session(std::unique_ptr<client::EtcdClient> client, std::int64_t lease, std::int64_t ttl_seconds)
    : client_(std::move(client)),
      lease_(lease),
      ttl_(std::max<std::int64_t>(ttl_seconds, 1)),
      good_until_(steady_clock::now() + ttl_),
      renewer_([this] { Renew(); }) {}

Session::~Session() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ended_ = true;
  }
  changed_.notify_all();
  renewer_.join();
}

void Session::Renew() {
  std::unique_lock<std::mutex> lock(mutex_);
  auto pause = std::chrono::duration_cast<steady_clock::duration>(ttl_) / 3;
  while (!changed_.wait_for(lock, pause, [this] { return ended_; })) {
    lock.unlock();
    const auto asked = steady_clock::now();
    const Result<etcdserverpb::LeaseKeepAliveResponse> renewed = client_->LeaseKeepAliveOnce(lease_);
    lock.lock();
    const bool gone = renewed.ok() && renewed->ttl() <= 0;
    if (renewed.ok() && !gone) {
      ttl_ = std::chrono::seconds(renewed->ttl());
      good_until_ = asked + ttl_;
      pause = std::chrono::duration_cast<steady_clock::duration>(ttl_) / 3;
    } else if (gone || steady_clock::now() >= good_until_) {
      lost_ = true;
      changed_.notify_all();
      return;
    } else {
      pause = kBetweenTries;
    }
  }
}

void Session::Wait(const std::function<bool()>& stop) {
  std::unique_lock<std::mutex> lock(mutex_);
  while (!lost_ && !Asked(stop)) changed_.wait_for(lock, kBetweenLooks);
}

Result<Queue::Place> Queue::Join(std::int64_t lease, const std::string& value) {
  Place place;
  place.key = prefix_ + Hex(lease);
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = CreatedAt(place.key, 0);
  auto* const put = txn.add_success()->mutable_request_put();
  put->set_key(place.key);
  put->set_value(value);
  put->set_lease(lease);
  txn.add_failure()->mutable_request_range()->set_key(place.key);
  const Result<etcdserverpb::TxnResponse> answer = client_.Txn(txn);
  if (!answer.ok()) return answer.status();
  place.fresh = answer->succeeded();
  place.revision = answer->header().revision();
  if (!place.fresh && answer->responses_size() == 1 && answer->responses(0).response_range().kvs_size() == 1) {
    place.revision = answer->responses(0).response_range().kvs(0).create_revision();
  }
  return place;
}

Status Queue::WaitForDelete(const std::string& key, std::int64_t revision, const std::function<bool()>& stop) {
  etcdserverpb::WatchCreateRequest create;
  create.set_key(key);
  create.set_start_revision(revision);
  return client_.Watch(
      create,
      [](const etcdserverpb::WatchResponse& response) {
        return std::none_of(response.events().begin(), response.events().end(),
                            [](const mvccpb::Event& event) { return event.type() == mvccpb::Event::DELETE; });
      },
      stop);
}

Status Queue::WaitForTurn(const Place& place, const std::function<bool()>& stop) {
  for (client::Retry retry({.pause = kBetweenTries, .stop = stop});;) {
    if (Asked(stop)) return {StatusCode::kCancelled, "interrupted while waiting"};
    RangeRequest request = OfPrefix(prefix_, RangeRequest::DESCEND);
    request.set_max_create_revision(place.revision - 1);
    const Result<RangeResponse> before = client_.Range(request);
    if (before.ok() && before->kvs_size() == 0) break;
    const Status waited =
        before.ok() ? WaitForDelete(before->kvs(0).key(), before->header().revision() + 1, stop) : before.status();
    if (!waited.ok() && !WorthTryingAgain(waited)) return waited;
    if (!waited.ok()) retry.Pause();
  }
  const Result<RangeResponse> own = Get(place);
  if (!own.ok()) return own.status();
  if (own->kvs_size() != 1 || own->kvs(0).create_revision() != place.revision) {
    return Status::FailedPrecondition(std::string(kSessionExpired));
  }
  return Status::Ok();
}

Result<RangeResponse> Queue::Get(const Place& place) {
  RangeRequest request;
  request.set_key(place.key);
  return client_.Range(request);
}

Status Queue::Proclaim(const Place& place, std::int64_t lease, const std::string& value) {
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = CreatedAt(place.key, place.revision);
  auto* const put = txn.add_success()->mutable_request_put();
  put->set_key(place.key);
  put->set_value(value);
  put->set_lease(lease);
  const Result<etcdserverpb::TxnResponse> answer = client_.Txn(txn);
  if (!answer.ok()) return answer.status();
  return answer->succeeded() ? Status::Ok() : Status::FailedPrecondition(std::string(kSessionExpired));
}

Status Queue::Leave(const Place& place) {
  etcdserverpb::TxnRequest txn;
  *txn.add_compare() = CreatedAt(place.key, place.revision);
  txn.add_success()->mutable_request_delete_range()->set_key(place.key);
  return client_.Txn(txn).status();
}

// From `first` on, until its key is deleted.
Status Queue::Follow(const RangeResponse& first, const std::function<bool(const RangeResponse&)>& on_leader,
                     const std::function<bool()>& stop, bool* go_on) {
  *go_on = on_leader(first);
  if (!*go_on) return Status::Ok();
  etcdserverpb::WatchCreateRequest create;
  create.set_key(first.kvs(0).key());
  create.set_start_revision(first.header().revision() + 1);
  return client_.Watch(
      create,
      [&](const etcdserverpb::WatchResponse& response) {
        for (const mvccpb::Event& event : response.events()) {
          if (event.type() == mvccpb::Event::DELETE) return false;
          RangeResponse next;
          *next.mutable_header() = response.header();
          *next.add_kvs() = event.kv();
          next.set_count(1);
          *go_on = on_leader(next);
          if (!*go_on) return false;
        }
        return true;
      },
      stop);
}

Status Queue::Observe(const std::function<bool(const RangeResponse&)>& on_leader, const std::function<bool()>& stop) {
  bool go_on = true;
  for (client::Retry retry({.pause = kBetweenTries, .stop = stop}); go_on && !Asked(stop);) {
    const Result<RangeResponse> first = client_.Range(OfPrefix(prefix_, RangeRequest::ASCEND));
    Status seen = first.status();
    if (first.ok() && first->kvs_size() > 0) {
      seen = Follow(*first, on_leader, stop, &go_on);
    } else if (first.ok()) {
      etcdserverpb::WatchCreateRequest create;
      create.set_key(prefix_);
      create.set_range_end(PrefixEnd(prefix_));
      create.set_start_revision(first->header().revision() + 1);
      create.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
      seen = client_.Watch(
          create, [](const etcdserverpb::WatchResponse& response) { return response.events_size() == 0; }, stop);
    }
    if (!seen.ok() && !WorthTryingAgain(seen)) return seen;
    if (!seen.ok()) retry.Pause();
  }
  return Status::Ok();
}

}  // namespace quorate::cli
