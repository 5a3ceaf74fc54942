#include "coord/consul/bulk_change.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "coord/consul/acl_condition.h"
#include "coord/consul/transaction.h"

namespace quorate::coord::consul {
namespace {

// Returns the number of encoded operations, and leaves `in` at the first one.
std::uint64_t ReadOperationCount(Reader& in) {
  in.Get8();  // The format version.
  return in.GetVarint();
}

// Calls visit(verb, kind, bytes) for each operation, without copying its record.
template <class Visit>
void PeekOperations(const ChangeConsul& change, Visit visit) {
  Reader in(change.operations);
  for (std::uint64_t left = ReadOperationCount(in); left > 0; --left) {
    const auto verb = static_cast<Verb>(in.Get8());
    const auto kind = static_cast<RecordKind>(in.Get8());
    const std::string_view bytes = in.GetBytes();
    if (!in.ok()) return;
    visit(verb, kind, bytes);
  }
}

void MeasureParts(const Store& store, const Note& restore, BulkSize* size) {
  for (const Note& part : store.All<Note>(kStagedNotePrefix + KeyOf(restore) + "/")) {
    Reader in(part.text);
    size->added_records += ReadOperationCount(in);
    size->added_bytes += part.text.size();
  }
}

void MeasureTree(const Store& store, const Entry& root, std::uint64_t removed_max, BulkSize* size) {
  const Store::Range<Entry> tree = store.All<Entry>(root.key);
  for (auto entry = tree.begin(); entry != tree.end() && size->removed_records < removed_max; ++entry)
    ++size->removed_records;
}

}  // namespace

BulkSize MeasureBulk(const Store& store, const ChangeConsul& change, std::uint64_t removed_max) {
  BulkSize size;
  PeekOperations(change, [&](Verb verb, RecordKind kind, std::string_view bytes) {
    if (verb == Verb::kClear || verb == Verb::kRestore) size.removed_records = store.record_count();
    if (verb == Verb::kRestore) {
      if (const std::optional<Note> restore = Unpack<Note>({kind, std::string(bytes)}))
        MeasureParts(store, *restore, &size);
    } else if (verb == Verb::kDeleteTree) {
      if (const std::optional<Entry> root = Unpack<Entry>({kind, std::string(bytes)}))
        MeasureTree(store, *root, removed_max, &size);
    }
  });
  return size;
}

// A changed record has an entry in the store's journal, a topic and a row. A new one is in the store and in its row.
std::uint64_t WorkingBytesOf(const Store& store, const ChangeConsul& change) {
  constexpr std::uint64_t kCopiedRecordBytes = 112, kRemovedRecordBytes = 350, kAddedRecordBytes = 700;
  const BulkSize size = MeasureBulk(store, change, UINT64_MAX);
  const bool is_bulk = size.removed_records + size.added_records >= kBulkRecords;
  return (is_bulk ? store.record_count() * kCopiedRecordBytes : 0) + size.removed_records * kRemovedRecordBytes +
         size.added_records * kAddedRecordBytes + 2 * size.added_bytes;
}

bool IsPartOfLoad(const ChangeConsul& change) {
  bool loads = false;
  PeekOperations(change, [&loads](Verb verb, RecordKind, std::string_view) {
    loads = loads || verb == Verb::kStage || verb == Verb::kImport;
  });
  return loads;
}

bool AddsOnlyCredentials(const ChangeConsul& change) {
  bool adds_other = false;
  PeekOperations(change, [&adds_other](Verb verb, RecordKind kind, std::string_view bytes) {
    if (!AddsData(verb)) return;
    const std::optional<Token> token = Unpack<Token>({kind, std::string(bytes)});
    const bool is_credential = kind == RecordKind::kSession || (token && !token->auth_method.empty());
    adds_other = adds_other || verb == Verb::kImport || !is_credential;
  });
  return !adds_other;
}

BulkChange::BulkChange(std::shared_ptr<const Store> store, ChangeConsul change, Inputs inputs, ChangeList changes)
    : store_(std::move(store)), change_(std::move(change)), inputs_(inputs), changes_(std::move(changes)) {}

void BulkChange::Run() {
  std::optional<Operations> operations = DecodeOperations(change_);
  if (!operations) return;
  if (inputs_.level >= kAclConditionLevel && !TakeAclConditions(*store_, &*operations).ok()) return;

  fork_ = store_->Fork(&rows_);
  Transaction transaction(*fork_, inputs_.index, inputs_.now_ns, inputs_.level, changes_);
  outcome_ = transaction.Run(*operations);
  used_index_ = transaction.used_index();
}

Outcome BulkChange::Adopt(Store& store, store::WriteBuffer& buffer, ChangeList& changes) {
  changes = std::move(changes_);
  if (outcome_.failures.empty()) {
    store.ExchangeWithFork(*fork_);
    buffer.AddCollected(std::move(rows_));
  }
  return std::move(outcome_);
}

}  // namespace quorate::coord::consul
