#include "frontend/etcd/recipes/acquisition.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/prefix.h"
#include "etcd/kv.pb.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::int64_t kOwnTtlSeconds = 60;
constexpr std::uint64_t kRenewalNs = 20'000'000'000;  // a third of it, as etcd's client does
constexpr const char* kTxn = "/etcdserverpb.KV/Txn";
constexpr const char* kRange = "/etcdserverpb.KV/Range";

std::string KeyOf(const std::string& prefix, std::int64_t lease) {
  return prefix + Hex(lease);
}

void CompareCreation(const std::string& key, Revision revision, etcdserverpb::TxnRequest* txn) {
  etcdserverpb::Compare* compare = txn->add_compare();
  compare->set_key(key);
  compare->set_target(etcdserverpb::Compare::CREATE);
  compare->set_create_revision(revision);
}

// The key under `prefix` that was created first, or last.
etcdserverpb::RangeRequest Outermost(const std::string& prefix, etcdserverpb::RangeRequest::SortOrder order) {
  etcdserverpb::RangeRequest range;
  range.set_key(prefix);
  range.set_range_end(PrefixEnd(prefix));
  range.set_limit(1);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_sort_order(order);
  return range;
}

bool HasDeletion(const etcdserverpb::WatchResponse& reply) {
  return std::any_of(reply.events().begin(), reply.events().end(),
                     [](const mvccpb::Event& event) { return event.type() == mvccpb::Event::DELETE; });
}

}  // namespace

Acquisition::Acquisition(env::Executor& executor, const OpenCall& open, std::shared_ptr<const Caller> caller, Want want,
                         Done done, std::function<void()> over)
    : executor_(executor),
      steps_(executor, open, caller),
      renewal_(executor, open, caller),
      want_(std::move(want)),
      done_(std::move(done)),
      over_(std::move(over)) {
  held_.lease = want_.lease;
}

Acquisition::~Acquisition() {
  if (timer_ != 0) executor_.Cancel(timer_);
}

void Acquisition::Start() {
  want_.lease == 0 ? Grant() : Acquire();
}

void Acquisition::Cancel() {
  done_ = nullptr;
  if (!committing_) CleanUp();
}

void Acquisition::Grant() {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(kOwnTtlSeconds);
  committing_ = true;
  steps_.Ask<etcdserverpb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request,
                                               [this](const Result<etcdserverpb::LeaseGrantResponse>& granted) {
                                                 committing_ = false;
                                                 if (!granted.ok()) return Fail(granted.status());
                                                 held_.lease = granted->id();
                                                 own_lease_ = true;
                                                 if (done_ == nullptr) return CleanUp();
                                                 ArmRenewal();
                                                 Acquire();
                                               });
}

void Acquisition::Acquire() {
  const std::string prefix = want_.name + "/";
  held_.key = KeyOf(prefix, held_.lease);
  etcdserverpb::TxnRequest txn;
  CompareCreation(held_.key, 0, &txn);
  etcdserverpb::PutRequest* put = txn.add_success()->mutable_request_put();
  put->set_key(held_.key);
  put->set_value(want_.value.value_or(""));
  put->set_lease(held_.lease);
  txn.add_failure()->mutable_request_range()->set_key(held_.key);
  if (!want_.value.has_value()) {  // whose turn it is comes along: a free lock takes one round
    const etcdserverpb::RangeRequest owner = Outermost(prefix, etcdserverpb::RangeRequest::ASCEND);
    *txn.add_success()->mutable_request_range() = owner;
    *txn.add_failure()->mutable_request_range() = owner;
  }
  committing_ = true;
  steps_.Ask<etcdserverpb::TxnResponse>(
      kTxn, txn, [this](const Result<etcdserverpb::TxnResponse>& answer) { OnAcquired(answer); });
}

void Acquisition::OnAcquired(const Result<etcdserverpb::TxnResponse>& answer) {
  committing_ = false;
  if (!answer.ok()) return Fail(answer.status());
  const etcdserverpb::RangeResponse& mine = answer->responses(0).response_range();
  if (!answer->succeeded() && mine.kvs().empty()) return Fail({StatusCode::kUnknown, "mutex: session is expired"});
  has_key_ = true;
  held_.header = answer->header();
  held_.revision = answer->succeeded() ? answer->header().revision() : mine.kvs(0).create_revision();
  if (done_ == nullptr) return CleanUp();
  if (want_.value.has_value()) {
    const bool other_value = !answer->succeeded() && mine.kvs(0).value() != *want_.value;
    return other_value ? Proclaim() : WaitForEarlier();
  }
  const etcdserverpb::RangeResponse& owner = answer->responses(1).response_range();
  if (owner.kvs().empty() || owner.kvs(0).create_revision() == held_.revision) return Succeed(answer->header());
  WaitForEarlier();
}

// The candidate's key was there already, with another value.
void Acquisition::Proclaim() {
  etcdserverpb::TxnRequest txn;
  CompareCreation(held_.key, held_.revision, &txn);
  etcdserverpb::PutRequest* put = txn.add_success()->mutable_request_put();
  put->set_key(held_.key);
  put->set_value(*want_.value);
  put->set_lease(held_.lease);
  committing_ = true;
  steps_.Ask<etcdserverpb::TxnResponse>(kTxn, txn, [this](const Result<etcdserverpb::TxnResponse>& answer) {
    committing_ = false;
    if (!answer.ok()) return Fail(answer.status());
    if (!answer->succeeded()) return Fail({StatusCode::kUnknown, "election: not leader"});
    if (done_ == nullptr) return CleanUp();
    WaitForEarlier();
  });
}

void Acquisition::WaitForEarlier() {
  etcdserverpb::RangeRequest range = Outermost(want_.name + "/", etcdserverpb::RangeRequest::DESCEND);
  range.set_max_create_revision(held_.revision - 1);
  steps_.Ask<etcdserverpb::RangeResponse>(kRange, range, [this](const Result<etcdserverpb::RangeResponse>& earlier) {
    if (!earlier.ok()) return Fail(earlier.status());
    if (earlier->kvs().empty()) return OnFirst();
    WaitForDeletion(earlier->kvs(0).key(), earlier->header().revision());
  });
}

void Acquisition::WaitForDeletion(const std::string& key, Revision revision) {
  steps_.Watch(
      key, "", revision,
      [this](const etcdserverpb::WatchResponse& reply) {
        // One that compaction has overtaken is looked for anew.
        if (HasDeletion(reply) || reply.compact_revision() != 0) return WaitForEarlier();
        if (reply.canceled()) Fail({StatusCode::kUnknown, reply.cancel_reason()});
      },
      [this](const Status& status) { Fail(status); });
}

void Acquisition::OnFirst() {
  if (want_.value.has_value()) return Succeed(held_.header);
  etcdserverpb::RangeRequest range;
  range.set_key(held_.key);
  steps_.Ask<etcdserverpb::RangeResponse>(kRange, range, [this](const Result<etcdserverpb::RangeResponse>& mine) {
    if (!mine.ok()) return Fail(mine.status());
    // The lease may have ended while its owner waited: then somebody else holds the lock, or will.
    if (mine->kvs().empty()) return Fail({StatusCode::kUnknown, "mutex: session is expired"});
    Succeed(mine->header());
  });
}

void Acquisition::Succeed(const etcdserverpb::ResponseHeader& header) {
  held_.header = header;
  const Done done = std::exchange(done_, nullptr);
  if (done != nullptr) done(held_);
  Over();
}

void Acquisition::Fail(const Status& status) {
  failure_ = status;
  CleanUp();
}

void Acquisition::CleanUp() {
  if (own_lease_) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(held_.lease);
    committing_ = true;
    return steps_.Ask<etcdserverpb::LeaseRevokeResponse>(
        "/etcdserverpb.Lease/LeaseRevoke", request,
        [this](const Result<etcdserverpb::LeaseRevokeResponse>&) { Over(); });
  }
  if (!has_key_) return Over();
  etcdserverpb::TxnRequest txn;
  CompareCreation(held_.key, held_.revision, &txn);
  txn.add_success()->mutable_request_delete_range()->set_key(held_.key);
  committing_ = true;
  steps_.Ask<etcdserverpb::TxnResponse>(kTxn, txn, [this](const Result<etcdserverpb::TxnResponse>&) { Over(); });
}

void Acquisition::Over() {
  const Done done = std::exchange(done_, nullptr);
  if (done != nullptr) done(failure_);
  const std::function<void()> over = over_;
  over();  // destroys this
}

void Acquisition::ArmRenewal() {
  timer_ = executor_.After(kRenewalNs, [this] {
    ArmRenewal();
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(held_.lease);
    renewal_.Ask<etcdserverpb::LeaseKeepAliveResponse>("/etcdserverpb.Lease/LeaseKeepAlive", request,
                                                       [](const Result<etcdserverpb::LeaseKeepAliveResponse>&) {});
  });
}

}  // namespace quorate::frontend::etcd
