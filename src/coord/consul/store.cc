#include "coord/consul/store.h"

#include <algorithm>
#include <set>

#include "base/bug.h"
#include "base/hash/stable_hash.h"
#include "base/ip/ip_bytes.h"
#include "base/prefix.h"
#include "coord/consul/check_tags.h"
#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::consul {
namespace {

constexpr std::size_t kJournalCapacityMax = 4;  // The number of entries that stay allocated for the next command.
constexpr std::size_t kIndexedPairsMax = 64;    // Each index entry repeats the name of the node.

struct SecondaryKey {
  By by;
  std::string owner;
  std::string rank = {};  // Sorts the records of one owner, ahead of their primary keys.
};
using SecondaryKeys = std::vector<SecondaryKey>;

SecondaryKeys WithAddressKey(SecondaryKeys secondary_keys, std::string_view address) {
  if (std::optional<std::string> bytes = ParseIpBytes(address))
    secondary_keys.push_back({By::kAddress, *std::move(bytes)});
  return secondary_keys;
}

SecondaryKeys SecondaryKeysOf(const Entry& entry) {
  if (entry.session.empty()) return {};
  return {{By::kSession, Lower(entry.session)}, {By::kOrder, ""}};
}
SecondaryKeys SecondaryKeysOf(const Session& session) {
  SecondaryKeys secondary_keys{{By::kNode, Lower(session.node)}};
  std::set<std::string_view> ids;
  for (const Strings* checks : {&session.node_checks, &session.service_checks, &session.checks})
    ids.insert(checks->begin(), checks->end());
  for (const std::string_view id : ids) secondary_keys.push_back({By::kCheck, NodeScopedKey(session.node, id)});
  return secondary_keys;
}
SecondaryKeys SecondaryKeysOf(const Node& node) {
  SecondaryKeys secondary_keys = WithAddressKey({}, node.address);
  if (!node.id.empty()) secondary_keys.push_back({By::kName, Lower(node.id)});
  if (node.meta.size() > kIndexedPairsMax) {
    secondary_keys.push_back({By::kMeta, ""});
  } else {
    for (const Pair& pair : node.meta) secondary_keys.push_back({By::kMeta, MetaOwner(pair)});
  }
  return secondary_keys;
}
SecondaryKeys SecondaryKeysOf(const Service& service) {
  return WithAddressKey({{By::kName, Lower(service.name)}, {By::kNode, Lower(service.node)}}, service.address);
}
SecondaryKeys SecondaryKeysOf(const Check& check) {
  SecondaryKeys secondary_keys{{By::kName, Lower(check.service_name)},
                               {By::kNode, Lower(check.node)},
                               {By::kInstance, NodeScopedKey(check.node, check.service_id)},
                               {By::kStatus, check.status}};
  if (HasLinkedTags(check)) secondary_keys.push_back({By::kTags, NodeScopedKey(check.node, check.service_id)});
  return secondary_keys;
}
SecondaryKeys SecondaryKeysOf(const PreparedQuery& query) {
  SecondaryKeys secondary_keys{{By::kSession, Lower(query.session)}};
  if (!query.template_type.empty() || !query.name.empty()) secondary_keys.push_back({By::kName, Lower(query.name)});
  return secondary_keys;
}
SecondaryKeys SecondaryKeysOf(const Policy& policy) {
  return {{By::kName, Lower(policy.name)}};
}
SecondaryKeys SecondaryKeysOf(const Role& role) {
  return {{By::kName, Lower(role.name)}};
}
SecondaryKeys SecondaryKeysOf(const Token& token) {
  SecondaryKeys secondary_keys{{By::kName, token.secret}};
  if (!token.auth_method.empty()) secondary_keys.push_back({By::kAuthMethod, Lower(token.auth_method)});
  return secondary_keys;
}
SecondaryKeys SecondaryKeysOf(const BindingRule& rule) {
  return {{By::kAuthMethod, Lower(rule.auth_method)}};
}
SecondaryKeys SecondaryKeysOf(const Timer& timer) {
  return {{By::kOrder, "", OrderedNumber(timer.due_ns)}};
}
SecondaryKeys SecondaryKeysOf(const Tombstone& tombstone) {
  return {{By::kOrder, "", OrderedNumber(tombstone.index)}};
}
template <class Other>
SecondaryKeys SecondaryKeysOf(const Other&) {
  return {};
}

// The type-specific operations on a type-erased record.
struct RecordOps {
  void (*encode)(const void* record, Writer* out);
  std::shared_ptr<const void> (*decode)(std::string_view key, std::string_view row);  // Returns null for a damaged row.
  SecondaryKeys (*secondary_keys)(const void* record);
};
template <class Record>
constexpr RecordOps kRecordOps{
    [](const void* record, Writer* out) { EncodeRow(*static_cast<const Record*>(record), out); },
    [](std::string_view key, std::string_view row) -> std::shared_ptr<const void> {
      std::optional<Record> record = Unpack<Record>({Record::kKind, std::string(row)});
      return record && KeyOf(*record) == key ? std::make_shared<const Record>(*std::move(record)) : nullptr;
    },
    [](const void* record) {
      return record == nullptr ? SecondaryKeys() : SecondaryKeysOf(*static_cast<const Record*>(record));
    }};

const RecordOps* RecordOpsOf(RecordKind kind) {
  switch (kind) {
#define QUORATE_CASE(Record) \
  case Record::kKind:        \
    return &kRecordOps<Record>;
    QUORATE_CONSUL_RECORDS(QUORATE_CASE)
#undef QUORATE_CASE
  }
  return nullptr;
}

std::uint64_t BytesOfRow(std::string_view key, std::string_view row) {
  return row.empty() ? 0 : key.size() + row.size() + Store::kRowOverheadBytes;
}

}  // namespace

std::string MetaOwner(const Pair& pair) {
  return OrderedNumber(StableHash(pair.value, StableHash(pair.name)));
}

Store::Store(Tables& tables) : tables_(tables) {
  tables_.Scan(store::Table::kConsul, [this](std::string_view key, std::string_view row) {
    const auto kind = static_cast<RecordKind>(key.empty() ? 0 : key[0]);
    const RecordOps* ops = RecordOpsOf(kind);
    const RecordPtr record = ops == nullptr ? nullptr : ops->decode(key.substr(1), row);
    if (record == nullptr) return tables_.Damaged("the table of Consul's port");
    if (QUORATE_BUG(consul_lock_delay_lost_in_snapshot) && kind == RecordKind::kTimer &&
        key.substr(1).starts_with(static_cast<char>(TimerKind::kLockDelay)))
      return;
    SetRow(kind, std::string(key.substr(1)), record);
    bytes_ += BytesOfRow(key, row);
  });
}

Store::Store(const Store& original, store::CollectedRows* rows)
    : tables_(original.tables_),
      fork_rows_(rows),
      rows_(original.rows_),
      secondary_index_(original.secondary_index_),
      bytes_(original.bytes_) {}

std::unique_ptr<Store> Store::Fork(store::CollectedRows* rows) const {
  return std::unique_ptr<Store>(new Store(*this, rows));
}

void Store::ExchangeWithFork(Store& fork) {
  rows_.swap(fork.rows_);
  std::swap(last_entry_, fork.last_entry_);
  secondary_index_.swap(fork.secondary_index_);
  std::swap(bytes_, fork.bytes_);
  pins_.swap(fork.pins_);  // The pins concern the old records, which the fork's destructor hands to them.
  changed_topics_ = {""};
}

std::uint64_t Store::record_count() const {
  std::uint64_t count = 0;
  for (const Rows& of_kind : rows_) count += of_kind.size();
  return count;
}

Store::~Store() {
  const auto orphans = std::make_shared<const AllRows>(std::move(rows_));
  for (const std::weak_ptr<PinState>& weak : pins_) {
    if (const auto pin = weak.lock()) pin->orphans = orphans;
  }
}

std::shared_ptr<const void> Store::Pin() const {
  std::erase_if(pins_, [](const std::weak_ptr<PinState>& pin) { return pin.expired(); });
  auto pin = std::make_shared<PinState>();
  pins_.push_back(pin);
  return pin;
}

// A pin holds only the first version of each row, so it never holds more than the state that it pinned.
void Store::KeepPinnedRecords() {
  for (const std::weak_ptr<PinState>& weak : pins_) {
    const auto pin = weak.lock();
    if (pin == nullptr) continue;
    for (const JournalEntry& change : journal_) {
      const auto original =
          pin->originals.try_emplace(static_cast<char>(change.kind) + change.key, change.before).first;
      if (original->second == nullptr && change.after == nullptr) pin->originals.erase(original);
    }
  }
}

std::pair<Store::Rows::const_iterator, Store::Rows::const_iterator> Store::PrefixRange(const Rows& rows,
                                                                                       std::string_view prefix,
                                                                                       std::string_view from) {
  const auto first = rows.lower_bound(std::max(prefix, from));
  if (first == rows.end() || !first->first.starts_with(prefix)) return {first, first};
  const std::string end = PrefixEnd(std::string(prefix));
  return {first, end == std::string_view("\0", 1) ? rows.end() : rows.lower_bound(end)};
}

std::string Store::SecondaryPrefix(RecordKind kind, By by, std::string_view owner) {
  Writer secondary;
  secondary.Put8(static_cast<std::uint8_t>(kind));
  secondary.Put8(static_cast<std::uint8_t>(by));
  secondary.PutBytes(owner);
  return std::move(secondary).Take();
}

const void* Store::Find(RecordKind kind, std::string_view key) const {
  if (IsLastEntry(kind, key)) return last_entry_->second.get();

  const auto found = rows(kind).find(key);
  if (found == rows(kind).end()) return nullptr;
  if (kind == RecordKind::kEntry) last_entry_ = const_cast<Rows::value_type*>(&*found);  // Only SetRow writes to it.
  return found->second.get();
}

bool Store::IsLastEntry(RecordKind kind, std::string_view key) const {
  return kind == RecordKind::kEntry && last_entry_ != nullptr && last_entry_->first == key;
}

Store::RecordPtr Store::SetRow(RecordKind kind, const std::string& key, const RecordPtr& record) {
  Rows& table = rows_[static_cast<std::size_t>(kind)];
  RecordPtr before;
  if (record != nullptr) {
    before = std::exchange(IsLastEntry(kind, key) ? last_entry_->second : table[key], record);
  } else if (const auto found = table.find(key); found != table.end()) {
    if (last_entry_ == &*found) last_entry_ = nullptr;
    before = std::move(found->second);
    table.erase(found);
  }

  const auto index_key = [&](const SecondaryKey& secondary) {
    return SecondaryPrefix(kind, secondary.by, secondary.owner).append(secondary.rank).append(key);
  };
  for (const SecondaryKey& secondary : RecordOpsOf(kind)->secondary_keys(before.get()))
    secondary_index_.erase(index_key(secondary));
  for (const SecondaryKey& secondary : RecordOpsOf(kind)->secondary_keys(record.get()))
    secondary_index_[index_key(secondary)] = record;
  return before;
}

void Store::SetAndJournal(RecordKind kind, std::string key, RecordPtr record) {
  RecordPtr before = SetRow(kind, key, record);
  if (before != record) journal_.push_back({kind, std::move(key), std::move(before), std::move(record)});
}

template <class Destination>
void Store::WriteJournal(Destination& destination) {
  for (const JournalEntry& change : journal_) {
    Writer before, after;
    if (change.before != nullptr) RecordOpsOf(change.kind)->encode(change.before.get(), &before);
    if (change.after != nullptr) RecordOpsOf(change.kind)->encode(change.after.get(), &after);
    std::string key = static_cast<char>(change.kind) + change.key;
    bytes_ += BytesOfRow(key, after.view()) - BytesOfRow(key, before.view());

    if (change.before == nullptr) {
      destination.Insert(store::Table::kConsul, std::move(key), std::move(after).TakeBytes());
    } else if (change.after == nullptr) {
      destination.Erase(store::Table::kConsul, std::move(key), before.view());
    } else {
      destination.Replace(store::Table::kConsul, std::move(key), before.view(), std::move(after).TakeBytes());
    }
  }

  journal_.clear();
  if (journal_.capacity() > kJournalCapacityMax) journal_.shrink_to_fit();
}

void Store::Commit(Strings topics) {
  if (fork_rows_ != nullptr) {
    topics = {};  // ExchangeWithFork reports none of them, and they are many.
    WriteJournal(*fork_rows_);
    return;
  }
  changed_topics_ = std::move(topics);
  KeepPinnedRecords();
  WriteJournal(tables_);
}

void Store::Rollback() {
  const std::vector<JournalEntry> changes = std::exchange(journal_, {});
  for (auto change = changes.rbegin(); change != changes.rend(); ++change)
    SetRow(change->kind, change->key, change->before);
}

}  // namespace quorate::coord::consul
