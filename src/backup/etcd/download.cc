#include "backup/etcd/download.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/engine.h"
#include "store/record.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::size_t kReadBytes = 256 << 10;  // About two milliseconds of the loop.
constexpr std::uint64_t kFreelistPage = 2;     // behind the two meta pages
constexpr std::uint64_t kNamesPage = 3;
constexpr auto kRecords = static_cast<std::uint8_t>(store::Table::kKv);
constexpr auto kValues = static_cast<std::uint8_t>(store::Table::kValue);

// Reusing `kv` saves the allocations for its key and its value.
const mvccpb::KeyValue& ToProto(const store::RecordRow& row, mvccpb::KeyValue* kv) {
  kv->Clear();
  kv->mutable_key()->assign(row.key);
  if (row.tombstone) return *kv;
  kv->set_create_revision(row.create);
  kv->set_mod_revision(row.revision);
  kv->set_version(row.version);
  kv->set_lease(row.lease);
  kv->mutable_value()->assign(row.value);
  return *kv;
}

std::size_t SizeOf(const store::RecordRow& row, mvccpb::KeyValue* kv) {
  const std::size_t size = ToProto(row, kv).ByteSizeLong();
  return row.apart ? size + 1 + VarintSize(row.value_size) + row.value_size : size;
}

}  // namespace

EtcdFileDownload::EtcdFileDownload(std::shared_ptr<replica::SnapshotSource> source, std::shared_ptr<const bool> place,
                                   env::Executor* executor)
    : source_(std::move(source)),
      place_(std::move(place)),
      executor_(executor),
      small_(source_->applied()),
      record_{kRecords, {}},
      value_{kValues, {}} {}

void EtcdFileDownload::Next(std::function<void(Result<Piece>)> done) {
  done_ = std::move(done);
  if (head_task_) {
    ContinueHeadSoon();
    return;
  }
  if (writer_) return Read(&record_, &EtcdFileDownload::OnRecords);
  Read(&planned_, &EtcdFileDownload::OnPlanned);
}

void EtcdFileDownload::Read(Position* after, void (EtcdFileDownload::*then)(Rows&)) {
  source_->Read(after->table, after->key, kReadBytes,
                [this, after, then, alive = std::weak_ptr<const bool>(alive_)](Result<Rows> rows) {
                  if (alive.expired()) return;
                  if (!rows.ok()) return Fail(rows.status());
                  if (!rows->empty()) *after = {rows->back().table, rows->back().key};
                  (this->*then)(*rows);
                });
}

void EtcdFileDownload::OnPlanned(Rows& rows) {
  for (const replica::SnapshotRow& row : rows) {
    if (row.table == kValues) return Begin();
    const Status added = row.table == kRecords ? PlanRecord(row) : small_.Add(row);
    if (!added.ok()) return Fail(added);
  }
  rows.empty() ? Begin() : Read(&planned_, &EtcdFileDownload::OnPlanned);
}

Status EtcdFileDownload::PlanRecord(const replica::SnapshotRow& row) {
  const std::optional<store::RecordRow> record = store::DecodeRow(row.value.view());
  if (!record) return Status::DataLoss("a record of the keyspace is damaged");
  if (record->model != store::Model::kEtcd) return Status::Ok();
  plan_.Add(EncodeRevisionKey({store::DecodeRecordKey(row.key), record->tombstone}), SizeOf(*record, &scratch_));
  return Status::Ok();
}

void EtcdFileDownload::Begin() {
  head_task_.emplace(executor_ != nullptr ? kSliceWork : UINT64_MAX, [this] { WriteHead(); });
  ContinueHead();
}

// Each slice gives one piece, unless it has only planned.
void EtcdFileDownload::ContinueHead() {
  if (!head_task_.value().RunSlice()) {
    out_.empty() ? ContinueHeadSoon() : Answer();
    return;
  }

  head_task_.reset();
  const bool has_records = !writer_.emplace(plan_).done();
  out_.empty() && has_records ? Read(&record_, &EtcdFileDownload::OnRecords) : Answer();
}

void EtcdFileDownload::ContinueHeadSoon() {
  executor_->Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired()) ContinueHead();
  });
}

// Everything but the records: with the plan it is known where they will lie.
void EtcdFileDownload::WriteHead() {
  std::map<std::string, Bucket> buckets = small_.Take();
  std::vector<Element> names;
  const std::vector<BucketPlan> plans = PlanBuckets(buckets, kNamesPage + 1, &names);
  size_ = plans.back().end() * kPageBytes;
  if (!plan_.empty()) {
    plan_.Place(size_ / kPageBytes);
    const auto place =
        std::find_if(names.begin(), names.end(), [](const Element& name) { return name.key > kKeyBucket; });
    names.insert(place, {std::string(kKeyBucket), EncodeBucket(plan_.root()), true});
    size_ = plan_.end() * kPageBytes;
  }
  const Meta meta{kNamesPage, kFreelistPage, size_ / kPageBytes};
  out_ = EncodeMeta(0, meta) + EncodeMeta(1, meta) + EncodeFreelist(kFreelistPage) + EncodeLeaf(kNamesPage, names);
  size_ += kDigestBytes;
  WritePlannedBuckets(std::move(buckets), plans, &out_);
}

void EtcdFileDownload::OnRecords(Rows& rows) {
  const auto end = std::find_if(rows.begin(), rows.end(), [](const auto& row) { return row.table != kRecords; });
  if (end == rows.begin()) return Fail(Status::DataLoss("the pinned state has fewer records than before"));
  records_.insert(records_.end(), std::make_move_iterator(rows.begin()), std::make_move_iterator(end));
  WriteRecords();
}

void EtcdFileDownload::OnValues(Rows& rows) {
  if (rows.empty()) return Fail(Status::DataLoss("a value of the keyspace is missing"));
  values_.insert(values_.end(), std::make_move_iterator(rows.begin()), std::make_move_iterator(rows.end()));
  WriteRecords();
}

// Large values lie in a table of their own, in the same order; those before a record's are of other models.
void EtcdFileDownload::WriteRecords() {
  for (; !records_.empty(); records_.pop_front()) {
    const replica::SnapshotRow& row = records_.front();
    std::optional<store::RecordRow> record = store::DecodeRow(row.value.view());
    if (!record) return Fail(Status::DataLoss("a record of the keyspace is damaged"));
    if (record->model != store::Model::kEtcd) continue;
    if (record->apart) {
      while (!values_.empty() && values_.front().key < row.key) values_.pop_front();
      if (values_.empty()) return Read(&value_, &EtcdFileDownload::OnValues);
      if (values_.front().key != row.key || values_.front().value.size() != record->value_size) {
        return Fail(Status::DataLoss("a value of the keyspace is missing or damaged"));
      }
      record->value = values_.front().value.view();
    }
    writer_->Add({EncodeRevisionKey({store::DecodeRecordKey(row.key), record->tombstone}),
                  ToProto(*record, &scratch_).SerializeAsString()},
                 &out_);
    if (record->apart) values_.pop_front();
  }
  out_.empty() ? Read(&record_, &EtcdFileDownload::OnRecords) : Answer();
}

void EtcdFileDownload::Answer() {
  const bool last = writer_ && writer_->done();
  sha_.Add(out_);
  if (last) out_ += sha_.Digest();
  std::exchange(done_, nullptr)(Piece{Bytes(std::exchange(out_, {})), last});
}

void EtcdFileDownload::Fail(const Status& status) {
  std::exchange(done_, nullptr)(status);
}

}  // namespace quorate::server::etcd_file
