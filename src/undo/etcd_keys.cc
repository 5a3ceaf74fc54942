// The DataModel of etcd's keys.
#include <absl/strings/str_split.h>

#include <algorithm>

#include "base/prefix.h"
#include "base/quantities.h"
#include "base/reason.h"
#include "txn/sql/ledger.h"
#include "undo/data_models.h"
#include "undo/kubernetes_object.h"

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

// A periodic job keeps "START TOKEN" in the key NAME, and "START TOKEN END" in NAME.last-run (docs/guide/locks.md).
// START is a Unix time in milliseconds. Without its claim, the job would run twice in one period.
bool IsOfPeriodicJob(const mvccpb::KeyValue& kv) {
  constexpr std::size_t kTimeDigits = 13;
  const std::size_t word_count = kv.key().ends_with(".last-run") ? 3 : 2;
  const std::vector<std::string> words = absl::StrSplit(kv.value(), absl::MaxSplits(' ', 2));
  return words.size() == word_count && words[0].size() == kTimeDigits && ParseInteger<std::uint64_t>(words[0]) &&
         ParseInteger<std::uint64_t>(words[1]);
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

void AddToTransaction(const Step& step, etcdserverpb::TxnRequest* request) {
  const Item& item = step.item;
  etcdserverpb::Compare& compare = *request->add_compare();
  compare.set_key(item.key);
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_mod_revision(item.mod_revision);

  if (step.decision == Decision::kRemove) {
    request->add_success()->mutable_request_delete_range()->set_key(item.key);
  } else if (IsWrite(step.decision)) {
    etcdserverpb::PutRequest& put = *request->add_success()->mutable_request_put();
    put.set_key(item.key);
    put.set_value(item.value.value_or(""));
  }
}

// Turns the refusal of a transaction that is too large into OUT_OF_RANGE.
Status NameLimit(const Status& refusal) {
  if (refusal.reason() == Reason::kTooManyOps)
    return Status::OutOfRange("it has more operations than the server's --max-txn-ops, which is 128 by default");
  if (refusal.reason() == Reason::kRequestTooLarge || refusal.reason() == Reason::kMessageTooLarge)
    return Status::OutOfRange("it is larger than the server's --max-request-bytes, which is 1.5 MiB by default");
  return refusal;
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
    FindFirstMark();
    WarnAboutYoungerKeys(plan);
    if (first_mark_ != kNoEnd) {
      plan->Warn(
          "Kubernetes had begun to delete some objects by then, and would delete them again. To get them back, use "
          "--to-revision " +
          std::to_string(first_mark_ - 1) + ".");
    }
    if (plan->count(Decision::kRestore) != 0)
      plan->Warn("A restored key has a new create revision, and its version restarts at 1.");
    return Status::Ok();
  }

  Result<std::vector<std::optional<Item>>> ReadAt(std::span<const KeyVersion> keys) override {
    std::vector<std::optional<Item>> items(keys.size());
    if (backup_ != nullptr) return items;
    std::vector<Result<std::optional<Item>>> found = ReadVersions(client_, keys);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (keys[i].key.starts_with(txn::kLedgerPrefix)) continue;
      ASSIGN_OR_RETURN(std::optional<Item> item, std::move(found[i]));
      if (item && !IsTerminatingKubernetesObject(item->value.value_or(""))) items[i] = std::move(item);
    }
    return items;
  }

  Result<std::vector<Status>> Write(std::span<const Step> steps) override {
    return WriteInHalves(steps, [this](std::span<const Step> part) { return WriteAtomically(part, false); });
  }

  Result<std::vector<Item>> List() override {
    KeyCursor cursor(std::bind_front(&client::EtcdClient::Range, &client_), RangeOf(options_, 0));
    std::vector<Item> items;
    for (;; cursor.Advance()) {
      ASSIGN_OR_RETURN(const mvccpb::KeyValue* kv, cursor.Peek());
      if (kv == nullptr) break;
      items.push_back(ItemOf(*kv));
      items.back().is_claim = IsOfPeriodicJob(*kv);
      if (items.back().is_claim) items.back().has_session = true;
    }

    // The keys of sessions and of the ledger come and go, which must not keep the others from being written.
    const auto is_volatile = [](const Item& item) {
      return item.has_session || item.key.starts_with(txn::kLedgerPrefix);
    };
    listed_at_ = std::ranges::any_of(items, is_volatile) ? 0 : cursor.revision();
    return items;
  }

  Status WriteAtomically(std::span<const Step> steps, bool forbids_new_keys) override {
    etcdserverpb::TxnRequest request;
    for (const Step& step : steps) AddToTransaction(step, &request);
    if (forbids_new_keys && listed_at_ != 0) {
      const RangeRequest range = RangeOf(options_, 0);
      etcdserverpb::Compare& compare = *request.add_compare();
      compare.set_key(range.key());
      compare.set_range_end(range.range_end());
      compare.set_target(etcdserverpb::Compare::MOD);
      compare.set_result(etcdserverpb::Compare::LESS);
      compare.set_mod_revision(listed_at_ + 1);
    }

    const Result<etcdserverpb::TxnResponse> response = client_.Txn(request);
    if (!response.ok()) return NameLimit(response.status());
    return response->succeeded() ? Status::Ok() : ChangedSincePlan();
  }

 private:
  // A key that existed at `alive`, and was gone at `gone`.
  struct DeletedKey {
    mvccpb::KeyValue kv;
    Revision alive = 0, gone = 0;
    bool was_rewritten = false;  // After `revision_`.
  };

  bool restores_last_values() const { return !options_.revert_changed && !options_.original_values; }

  Status AddKey(const mvccpb::KeyValue* then, const mvccpb::KeyValue* now, Revision current, Plan* plan) {
    const std::string& key = (then != nullptr ? then : now)->key();
    if (key.starts_with(txn::kLedgerPrefix) || !options_.Selects(key)) {
      if (then != nullptr) plan->Skip(key);
      return Status::Ok();
    }

    if (now == nullptr) {
      const bool needs_deletion = backup_ == nullptr && (restores_last_values() || options_.until != kNoEnd);
      if (!needs_deletion) return AddDeletedKey(ItemOf(*then), plan);
      deleted_.push_back({*then, revision_, current});
      deleted_bytes_ += std::ssize(then->key()) + std::ssize(then->value());
      return deleted_.size() < probes_max_ && deleted_bytes_ < kPageBytes ? Status::Ok() : AddDeletedKeys(plan);
    }

    const bool is_being_deleted = then != nullptr && now->mod_revision() <= options_.until &&
                                  IsTerminatingKubernetesObject(now->value()) && now->value() != then->value();
    if (is_being_deleted && !options_.revert_changed && options_.caller.empty()) {
      plan->Warn(
          "Kubernetes is still deleting some objects, and what they own. Wait for that, or add --revert-changed.");
      plan->Skip(key);
      plan->Note(Decision::kTerminating, key);
      return Status::Ok();
    }
    return plan->Add(then == nullptr ? std::optional<Item>() : ItemOf(*then), ItemOf(*now));
  }

  Status AddDeletedKey(Item item, Plan* plan) {
    if (!IsTerminatingKubernetesObject(item.value.value_or("")) || !plan->WouldRestore(item))
      return plan->Add(std::move(item), std::nullopt);

    plan->Skip(item.key);
    plan->Note(Decision::kTerminating, item.key);
    if (backup_ == nullptr) marked_.push_back(std::move(item));
    if (marked_.size() == client::EtcdClient::kPipelineDepth) FindFirstMark();
    return Status::Ok();
  }

  // It serves only for advice, so a key whose earlier versions cannot be read does not count.
  void FindFirstMark() {
    std::vector<Item*> items;
    items.reserve(marked_.size());
    for (Item& item : marked_) items.push_back(&item);
    static_cast<void>(GoBackBeforeDeletionMarks(std::move(items), 0, &first_mark_));
    marked_.clear();
  }

  // Kubernetes marks an object some time before it deletes it. This replaces each item with its last version that has
  // no mark, but does not go back beyond revision `floor`. It lowers `oldest_mark` to the oldest mark that it has
  // passed.
  Status GoBackBeforeDeletionMarks(std::vector<Item*> items, Revision floor, Revision* oldest_mark) {
    const auto is_done = [floor](const Item* item) {
      return item->mod_revision <= floor || !IsTerminatingKubernetesObject(item->value.value_or(""));
    };
    Status failure;
    for (std::erase_if(items, is_done); !items.empty();) {
      std::vector<KeyVersion> wanted;
      wanted.reserve(items.size());
      for (const Item* item : items) wanted.push_back({item->key, item->mod_revision - 1});
      std::vector<Result<std::optional<Item>>> earlier = ReadVersions(client_, wanted);

      std::vector<Item*> still_marked;
      for (std::size_t i = 0; i < items.size(); ++i) {
        if (!earlier[i].ok()) {
          failure = earlier[i].status();
          continue;
        }
        std::optional<Item>& item = *earlier[i];
        if (item) *items[i] = *std::move(item);
        if (items[i]->mod_revision <= wanted[i].revision && !is_done(items[i])) {
          still_marked.push_back(items[i]);
        } else if (wanted[i].revision > 0) {
          *oldest_mark = std::min(*oldest_mark, wanted[i].revision + 1);
        }
      }
      items = std::move(still_marked);
    }
    return failure;
  }

  // Returns an item for each of `deleted_`, with the content to restore.
  Result<std::vector<Item>> ReadLastValues() {
    std::vector<Item> items;
    items.reserve(deleted_.size());  // Keeps the pointers below valid.
    std::vector<Item*> rewritten;
    std::vector<KeyVersion> wanted;
    for (const DeletedKey& key : deleted_) {
      Item& item = items.emplace_back(ItemOf(key.kv));
      if (!key.was_rewritten || !restores_last_values()) continue;
      rewritten.push_back(&item);
      wanted.push_back({item.key, key.alive});
    }

    std::vector<Result<std::optional<Item>>> found = ReadVersions(client_, wanted);
    for (std::size_t i = 0; i < found.size(); ++i) {
      ASSIGN_OR_RETURN(std::optional<Item> last, std::move(found[i]));
      if (last) *rewritten[i] = *std::move(last);
    }
    Revision unused = 0;
    RETURN_IF_ERROR(GoBackBeforeDeletionMarks(std::move(rewritten), revision_, &unused));
    return items;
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
    ASSIGN_OR_RETURN(std::vector<Item> items, ReadLastValues());
    for (std::size_t i = 0; i < items.size(); ++i) {
      Item& item = items[i];
      item.deleted_at = deleted_[i].gone;
      last_deletion_ = item.deleted_at;
      if (item.deleted_at <= options_.until) latest_deletion_ = std::max(latest_deletion_, item.deleted_at);
      if (item.mod_revision > revision_ && plan->WouldRestore(item)) {
        plan->Warn(
            "Some keys were written again before their deletion, and get that last value. See --original-values.");
      }
      RETURN_IF_ERROR(AddDeletedKey(std::move(item), plan));
    }
    deleted_.clear();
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
    if (latest_deletion_ <= revision_ + 1 || options_.has_filters()) return;
    RangeRequest younger = RangeOf(options_, latest_deletion_ - 1);
    younger.set_min_create_revision(revision_ + 1);
    younger.set_keys_only(true);
    younger.set_limit(1);
    if (const Result<RangeResponse> found = client_.Range(younger); found.ok() && found->kvs().empty()) return;
    plan->Warn("Keys that were created after revision " + std::to_string(revision_) +
               " are not restored. If the deletion at revision " + std::to_string(latest_deletion_) +
               " removed such keys too, use --to-revision " + std::to_string(latest_deletion_ - 1) + ".");
  }

  const Options& options_;
  client::EtcdClient& client_;
  const coord::Machine* const backup_;
  const Revision revision_;
  std::vector<DeletedKey> deleted_;
  std::int64_t deleted_bytes_ = 0;
  std::vector<Item> marked_;  // Waiting for FindFirstMark.
  std::size_t probes_max_ = 128;
  Revision last_deletion_ = 0;  // That of the previous key.
  Revision latest_deletion_ = 0;
  Revision first_mark_ = kNoEnd;  // When Kubernetes began to delete the objects that cannot be restored.
  Revision listed_at_ = 0;        // Zero if new keys must be allowed.
};

}  // namespace

RangeRequest RangeOf(const Options& options, Revision revision) {
  RangeRequest request;
  request.set_key(options.key.empty() ? std::string(1, '\0') : options.key);
  if (options.prefix) request.set_range_end(PrefixEnd(options.key));
  request.set_revision(revision);
  return request;
}

std::vector<Result<std::optional<Item>>> ReadVersions(client::EtcdClient& client, std::span<const KeyVersion> keys) {
  std::vector<RangeRequest> requests;
  for (const auto& [key, revision] : keys) requests.push_back(RangeOf({.key = key}, revision));
  std::vector<Result<std::optional<Item>>> items;
  for (const auto& found :
       client.CallAll<RangeResponse>(client::path::kRange, requests, client::EtcdClient::Effect::kRead)) {
    if (found.ok()) {
      items.emplace_back(found->kvs().empty() ? std::nullopt : std::optional(ItemOf(found->kvs(0))));
    } else {
      items.emplace_back(found.status());
    }
  }
  return items;
}

std::unique_ptr<DataModel> OpenEtcdKeys(const Options& options, client::EtcdClient& client,
                                        const coord::Machine* backup, Revision revision) {
  return std::make_unique<EtcdKeys>(options, client, backup, revision);
}

}  // namespace quorate::cli::undo
