// The undo of etcd's keys.
#include <algorithm>

#include "base/prefix.h"
#include "txn/sql/ledger.h"
#include "undo/data_models.h"

namespace quorate::cli::undo {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using ReadRange = std::function<Result<RangeResponse>(const RangeRequest&)>;

constexpr std::int64_t kPageBytes = 4 << 20, kPageKeysMax = 20'000;

Item ItemOf(const mvccpb::KeyValue& kv) {
  return {.key = kv.key(),
          .value = kv.value(),
          .create_revision = kv.create_revision(),
          .mod_revision = kv.mod_revision(),
          .has_session = kv.lease() != 0};
}

Result<RangeResponse> ReadBackupRange(const coord::Machine& backup, const RangeRequest& request) {
  coord::RangeRequest range{request.key(), request.range_end(), request.limit(), request.revision()};
  while (range.limit > 1 && backup.ReadBytes(range) > kPageBytes) range.limit /= 2;
  ASSIGN_OR_RETURN(const coord::RangeResponse found, backup.Range(range));
  RangeResponse response;
  response.set_more(found.more);
  for (const auto& kv : found.kvs) {
    mvccpb::KeyValue& out = *response.add_kvs();
    out.set_key(kv.key.ToString());
    out.set_value(kv.value.ToString());
    out.set_lease(kv.lease);
  }
  return response;
}

// Reads a range at one revision, in pages of about kPageBytes.
class KeyCursor {
 public:
  KeyCursor(ReadRange read, RangeRequest request) : read_(std::move(read)), request_(std::move(request)) {
    constexpr std::int64_t kFirstPageKeys = 16;
    request_.set_limit(kFirstPageKeys);
    page_.set_more(true);
  }

  // Returns null at the end.
  Result<const mvccpb::KeyValue*> Peek() {
    while (at_ == page_.kvs_size() && page_.more()) RETURN_IF_ERROR(ReadPage());
    return at_ == page_.kvs_size() ? nullptr : &page_.kvs(at_);
  }
  void Advance() { ++at_; }
  Revision revision() const { return request_.revision(); }  // Valid after Peek.

 private:
  Status ReadPage() {
    Result<RangeResponse> page = read_(request_);
    if (page.status().code() == StatusCode::kResourceExhausted && request_.limit() > 1) {
      request_.set_limit(request_.limit() / 2);
      return Status::Ok();
    }
    ASSIGN_OR_RETURN(page_, std::move(page));
    at_ = 0;
    if (request_.revision() == 0) request_.set_revision(page_.header().revision());
    if (page_.kvs().empty()) return page_.more() ? Status::Internal("the server has sent an empty page") : Status::Ok();
    request_.set_key(page_.kvs().rbegin()->key() + '\0');
    const auto fitting = page_.kvs_size() * kPageBytes / static_cast<std::int64_t>(page_.ByteSizeLong());
    request_.set_limit(std::clamp<std::int64_t>(fitting, 1, std::min(8 * request_.limit(), kPageKeysMax)));
    return Status::Ok();
  }

  const ReadRange read_;
  RangeRequest request_;
  RangeResponse page_;
  int at_ = 0;
};

class EtcdKeys final : public DataModel {
 public:
  EtcdKeys(const Options& options, client::EtcdClient& client, const coord::Machine* backup, Revision revision)
      : options_(options), client_(client), backup_(backup), revision_(revision) {}

  Status Compare(Plan* plan) override {
    const ReadRange read_server = std::bind_front(&client::EtcdClient::Range, &client_);
    KeyCursor old_keys(backup_ == nullptr ? read_server : std::bind_front(ReadBackupRange, std::cref(*backup_)),
                       RangeOf(options_, revision_));
    KeyCursor new_keys(read_server, RangeOf(options_, 0));
    for (;;) {
      ASSIGN_OR_RETURN(const mvccpb::KeyValue* then, old_keys.Peek());
      ASSIGN_OR_RETURN(const mvccpb::KeyValue* now, new_keys.Peek());
      if (then == nullptr && now == nullptr) break;
      if (then != nullptr && now != nullptr && then->key() < now->key()) now = nullptr;
      if (then != nullptr && now != nullptr && now->key() < then->key()) then = nullptr;
      RETURN_IF_ERROR(AddKey(then, now, new_keys.revision(), plan));
      if (then != nullptr) old_keys.Advance();
      if (now != nullptr) new_keys.Advance();
    }
    RETURN_IF_ERROR(AddDeletedKeys(plan));
    WarnAboutYoungerKeys(plan);
    if (plan->count(Decision::kRestore) != 0)
      plan->Warn("A restored key has a new create revision, and its version restarts at 1.");
    return Status::Ok();
  }

  Result<std::vector<Status>> Write(std::span<const Step> steps) override {
    return WriteInHalves(steps, std::bind_front(&EtcdKeys::WriteAll, this));
  }

 private:
  // A key that existed at `alive`, and was gone at `gone`.
  struct DeletedKey {
    mvccpb::KeyValue kv;
    Revision alive = 0, gone = 0;
    bool was_rewritten = false;  // After `revision_`.
  };

  Status AddKey(const mvccpb::KeyValue* then, const mvccpb::KeyValue* now, Revision current, Plan* plan) {
    if ((then != nullptr ? then : now)->key().starts_with(txn::kLedgerPrefix)) return Status::Ok();
    if (now == nullptr && backup_ == nullptr && !options_.revert_changed) {
      deleted_.push_back({*then, revision_, current});
      deleted_bytes_ += std::ssize(then->key()) + std::ssize(then->value());
      return deleted_.size() < probes_max_ && deleted_bytes_ < kPageBytes ? Status::Ok() : AddDeletedKeys(plan);
    }
    return plan->Add(then == nullptr ? std::optional<Item>() : ItemOf(*then),
                     now == nullptr ? std::optional<Item>() : ItemOf(*now));
  }

  // Finds the value that each key had just before its deletion. etcd cannot tell when a key was deleted, so this
  // bisects the revisions, for many keys in each request.
  Status AddDeletedKeys(Plan* plan) {
    for (;;) {
      std::vector<DeletedKey*> open;
      for (DeletedKey& key : deleted_) {
        if (key.alive + 1 < key.gone && open.size() < probes_max_) open.push_back(&key);
      }
      if (open.empty()) break;
      const Status probed = Probe(open);
      const bool is_too_large =
          probed.code() == StatusCode::kInvalidArgument || probed.code() == StatusCode::kResourceExhausted;
      if (is_too_large && open.size() > 1) {
        probes_max_ = open.size() / 2;
      } else {
        RETURN_IF_ERROR(probed);
      }
    }
    for (const DeletedKey& key : std::exchange(deleted_, {})) {
      last_deletion_ = key.gone;
      latest_deletion_ = std::max(latest_deletion_, key.gone);
      Item item = ItemOf(key.kv);
      if (key.was_rewritten) {
        plan->Warn(
            "Some keys were written again before their deletion, and get that last value. See --revert-changed.");
        ASSIGN_OR_RETURN(const RangeResponse last, client_.Range(RangeOf({.key = item.key}, key.alive)));
        if (!last.kvs().empty()) item = ItemOf(last.kvs(0));
      }
      RETURN_IF_ERROR(plan->Add(std::move(item), std::nullopt));
    }
    deleted_bytes_ = 0;
    return Status::Ok();
  }

  // Neighbouring keys were usually deleted together, which two probes confirm.
  Revision NextProbe(const DeletedKey& key) const {
    for (const Revision guess : {last_deletion_ - 1, last_deletion_}) {
      if (key.alive < guess && guess < key.gone) return guess;
    }
    return key.alive + (key.gone - key.alive) / 2;
  }

  Status Probe(const std::vector<DeletedKey*>& keys) {
    etcdserverpb::TxnRequest request;
    for (const DeletedKey* key : keys) {
      RangeRequest& range = *request.add_success()->mutable_request_range();
      range = RangeOf({.key = key->kv.key()}, NextProbe(*key));
      range.set_keys_only(true);
    }
    ASSIGN_OR_RETURN(const etcdserverpb::TxnResponse response, client_.Txn(request));
    if (response.responses_size() != request.success_size())
      return Status::Internal("the server's response is incomplete");
    for (int i = 0; i < request.success_size(); ++i) {
      DeletedKey& key = *keys[i];
      const auto& found = response.responses(i).response_range().kvs();
      if (found.empty() || found[0].create_revision() != key.kv.create_revision()) {
        key.gone = NextProbe(key);
      } else {
        key.alive = NextProbe(key);
        key.was_rewritten = found[0].mod_revision() != key.kv.mod_revision();
      }
    }
    return Status::Ok();
  }

  void WarnAboutYoungerKeys(Plan* plan) {
    if (latest_deletion_ <= revision_ + 1) return;
    RangeRequest younger = RangeOf(options_, latest_deletion_ - 1);
    younger.set_min_create_revision(revision_ + 1);
    younger.set_keys_only(true);
    younger.set_limit(1);
    if (const Result<RangeResponse> found = client_.Range(younger); found.ok() && found->kvs().empty()) return;
    plan->Warn("Keys that were created after revision " + std::to_string(revision_) +
               " are not restored. If the deletion at revision " + std::to_string(latest_deletion_) +
               " removed such keys too, use --to-revision " + std::to_string(latest_deletion_ - 1) + ".");
  }

  Status WriteAll(std::span<const Step> steps) {
    etcdserverpb::TxnRequest request;
    for (const auto& [decision, item] : steps) {
      etcdserverpb::Compare& compare = *request.add_compare();
      compare.set_key(item.key);
      compare.set_target(etcdserverpb::Compare::MOD);
      compare.set_mod_revision(item.mod_revision);
      if (decision == Decision::kRemove) {
        request.add_success()->mutable_request_delete_range()->set_key(item.key);
      } else {
        etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
        put.set_key(item.key);
        put.set_value(item.value.value_or(""));
      }
    }
    ASSIGN_OR_RETURN(const etcdserverpb::TxnResponse response, client_.Txn(request));
    return response.succeeded() ? Status::Ok() : ChangedSincePlan();
  }

  const Options& options_;
  client::EtcdClient& client_;
  const coord::Machine* const backup_;
  const Revision revision_;
  std::vector<DeletedKey> deleted_;
  std::int64_t deleted_bytes_ = 0;
  std::size_t probes_max_ = 128;
  Revision last_deletion_ = 0;  // That of the previous key.
  Revision latest_deletion_ = 0;
};

}  // namespace

RangeRequest RangeOf(const Options& options, Revision revision) {
  RangeRequest request;
  request.set_key(options.key.empty() ? std::string(1, '\0') : options.key);
  if (options.prefix) request.set_range_end(PrefixEnd(options.key));
  request.set_revision(revision);
  return request;
}

std::unique_ptr<DataModel> OpenEtcdKeys(const Options& options, client::EtcdClient& client,
                                        const coord::Machine* backup, Revision revision) {
  return std::make_unique<EtcdKeys>(options, client, backup, revision);
}

}  // namespace quorate::cli::undo
