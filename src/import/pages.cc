#include "import/pages.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kPageBytes = std::size_t{1} << 20;
constexpr std::int64_t kPageKeysMax = 5'000;
constexpr std::size_t kBatchBytes = std::size_t{512} << 10;

}  // namespace

Result<std::optional<etcdserverpb::RangeResponse>> Pages::Next() {
  if (done_) return std::optional<etcdserverpb::RangeResponse>();
  etcdserverpb::RangeRequest request;
  request.set_key(range_.begin);
  request.set_range_end(range_.end);
  request.set_revision(revision_);
  request.set_limit(limit_);
  Result<etcdserverpb::RangeResponse> page = TryAgain(patience_, [&] { return client_.Range(request); });
  if (!page.ok()) return page.status();
  if (total_ < 0) total_ = page->count();
  if (revision_ == 0) revision_ = page->header().revision();
  cluster_ = page->header().cluster_id();
  if (page->kvs_size() > 0) range_.begin = page->kvs(page->kvs_size() - 1).key() + '\0';
  const std::size_t bytes = page->ByteSizeLong();
  if (bytes > kPageBytes) limit_ = std::max<std::int64_t>(limit_ / 2, 1);
  if (bytes < kPageBytes / 2) limit_ = std::min(limit_ * 2, kPageKeysMax);
  done_ = !page->more();
  if (done_) range_.begin = range_.end;
  return std::optional(*std::move(page));
}

void Batch::Put(const mvccpb::KeyValue& kv) {
  etcdserverpb::RequestOp op;
  auto* const put = op.mutable_request_put();
  put->set_key(kv.key());
  put->set_value(kv.value());
  put->set_lease(kv.lease());
  bytes_ += kv.key().size() + kv.value().size();
  operations_[kv.key()] = std::move(op);
}

void Batch::Delete(const std::string& key) {
  etcdserverpb::RequestOp op;
  op.mutable_request_delete_range()->set_key(key);
  bytes_ += key.size();
  operations_[key] = std::move(op);
}

bool Batch::full() const {
  return operations_.size() >= operations_max_ || bytes_ >= kBatchBytes;
}

Status Batch::Write(client::EtcdClient& client, const Patience& patience,
                    const std::function<Status(std::int64_t lease)>& lease_again) {
  auto next = operations_.begin();
  while (next != operations_.end()) {
    etcdserverpb::TxnRequest txn;
    std::size_t bytes = 0;
    while (next != operations_.end() && static_cast<std::size_t>(txn.success_size()) < operations_max_ &&
           (bytes == 0 || bytes + next->second.ByteSizeLong() < kBatchBytes)) {
      bytes += next->second.ByteSizeLong();
      *txn.add_success() = std::move(next->second);
      ++next;
    }
    Status written = TryAgain(patience, [&] { return client.Txn(txn); }).status();
    if (written.code() == StatusCode::kNotFound) {
      // A lease has ended at the destination that may still live at the source.
      for (const etcdserverpb::RequestOp& op : txn.success()) {
        if (op.request_put().lease() != 0) RETURN_IF_ERROR(lease_again(op.request_put().lease()));
      }
      written = TryAgain(patience, [&] { return client.Txn(txn); }).status();
    }
    RETURN_IF_ERROR(written);
  }
  operations_.clear();
  bytes_ = 0;
  return Status::Ok();
}

void ContentHash::Add(const mvccpb::KeyValue& kv) {
  sha_.Add(std::to_string(kv.key().size()) + " " + std::to_string(kv.value().size()) + " " +
           std::to_string(kv.lease()) + ":");
  sha_.Add(kv.key());
  sha_.Add(kv.value());
}

}  // namespace quorate::cli
