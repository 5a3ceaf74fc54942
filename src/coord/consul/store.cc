#include "coord/consul/store.h"

#include <algorithm>
#include <set>

#include "base/bug.h"
#include "base/prefix.h"
#include "coord/consul/check_tags.h"
#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::consul {
namespace {

constexpr std::uint64_t kRowOverheadBytes = 200;

struct Link {
  By by;
  std::string owner;
  std::string rank = {};  // orders them before their keys do
};
using Links = std::vector<Link>;

Links LinksOf(const Entry& entry) {
  return entry.session.empty() ? Links() : Links{{By::kSession, Lower(entry.session)}, {By::kOrder, ""}};
}
Links LinksOf(const Session& session) {
  Links links{{By::kNode, Lower(session.node)}};
  std::set<std::string_view> ids;
  for (const Texts* checks : {&session.node_checks, &session.service_checks, &session.checks})
    ids.insert(checks->begin(), checks->end());
  for (const std::string_view id : ids) links.push_back({By::kCheck, OnNode(session.node, id)});
  return links;
}
Links LinksOf(const Node& node) {
  return node.id.empty() ? Links() : Links{{By::kName, Lower(node.id)}};
}
Links LinksOf(const Service& service) {
  return {{By::kName, Lower(service.name)}, {By::kNode, Lower(service.node)}};
}
Links LinksOf(const Check& check) {
  Links links{{By::kName, Lower(check.service_name)},
              {By::kNode, Lower(check.node)},
              {By::kInstance, OnNode(check.node, check.service_id)}};
  if (HasLinkedTags(check)) links.push_back({By::kTags, OnNode(check.node, check.service_id)});
  return links;
}
Links LinksOf(const PreparedQuery& query) {
  Links links{{By::kSession, Lower(query.session)}};
  if (!query.template_type.empty() || !query.name.empty()) links.push_back({By::kName, Lower(query.name)});
  return links;
}
Links LinksOf(const Policy& policy) {
  return {{By::kName, Lower(policy.name)}};
}
Links LinksOf(const Role& role) {
  return {{By::kName, Lower(role.name)}};
}
Links LinksOf(const Token& token) {
  return {{By::kName, token.secret}};
}
Links LinksOf(const Timer& timer) {
  return {{By::kOrder, "", OrderedNumber(timer.due_ns)}};
}
Links LinksOf(const Tombstone& tombstone) {
  return {{By::kOrder, "", OrderedNumber(tombstone.index)}};
}
template <class Other>
Links LinksOf(const Other&) {
  return {};
}

// What the store does with a record whose type it has forgotten.
struct Handling {
  std::string (*encode)(const void* record);
  std::shared_ptr<const void> (*decode)(std::string_view key, std::string_view row);  // null: damaged
  Links (*links)(const void* record);
};
template <class Record>
constexpr Handling kHandling{
    [](const void* record) { return Pack(*static_cast<const Record*>(record)).bytes; },
    [](std::string_view key, std::string_view row) -> std::shared_ptr<const void> {
      std::optional<Record> record = Unpack<Record>({Record::kKind, std::string(row)});
      return record && KeyOf(*record) == key ? std::make_shared<const Record>(*std::move(record)) : nullptr;
    },
    [](const void* record) { return record == nullptr ? Links() : LinksOf(*static_cast<const Record*>(record)); }};

const Handling* HandlingOf(RecordKind kind) {
  switch (kind) {
#define QUORATE_CASE(Record) \
  case Record::kKind:        \
    return &kHandling<Record>;
    QUORATE_CONSUL_RECORDS(QUORATE_CASE)
#undef QUORATE_CASE
  }
  return nullptr;
}

std::uint64_t BytesOfRow(std::string_view key, std::string_view row) {
  return row.empty() ? 0 : key.size() + row.size() + kRowOverheadBytes;
}

}  // namespace

Store::Store(Tables& tables) : tables_(tables) {
  tables_.Scan(store::Table::kConsul, [this](std::string_view key, std::string_view row) {
    const auto kind = static_cast<RecordKind>(key.empty() ? 0 : key[0]);
    const Handling* handling = HandlingOf(kind);
    const RecordPtr record = handling == nullptr ? nullptr : handling->decode(key.substr(1), row);
    if (record == nullptr) return tables_.Damaged("the table of Consul's port");
    if (QUORATE_BUG(consul_lock_delay_lost_in_snapshot) && kind == RecordKind::kTimer &&
        key.substr(1).starts_with(static_cast<char>(Timed::kLockDelay)))
      return;
    Place(kind, std::string(key.substr(1)), record);
    bytes_ += BytesOfRow(key, row);
  });
}

Store::~Store() {
  const auto orphans = std::make_shared<const AllRows>(std::move(rows_));
  for (const std::weak_ptr<Pinned>& weak : pins_) {
    if (const auto pin = weak.lock()) pin->orphans = orphans;
  }
}

std::shared_ptr<const void> Store::Pin() const {
  std::erase_if(pins_, [](const std::weak_ptr<Pinned>& pin) { return pin.expired(); });
  auto pin = std::make_shared<Pinned>();
  pins_.push_back(pin);
  return pin;
}

// A pin holds only the first version of each row, so it never holds more than the state that it pinned.
void Store::KeepPinnedRecords() {
  for (const std::weak_ptr<Pinned>& weak : pins_) {
    const auto pin = weak.lock();
    if (pin == nullptr) continue;
    for (const Step& step : journal_) {
      const auto original = pin->originals.try_emplace(static_cast<char>(step.kind) + step.key, step.before).first;
      if (original->second == nullptr && step.after == nullptr) pin->originals.erase(original);
    }
  }
}

std::pair<Store::Rows::const_iterator, Store::Rows::const_iterator> Store::Within(const Rows& rows,
                                                                                  std::string_view prefix,
                                                                                  std::string_view from) {
  const auto first = rows.lower_bound(std::max(prefix, from));
  if (first == rows.end() || !first->first.starts_with(prefix)) return {first, first};
  const std::string end = PrefixEnd(std::string(prefix));
  return {first, end == std::string_view("\0", 1) ? rows.end() : rows.lower_bound(end)};
}

std::string Store::LinkOf(RecordKind kind, By by, std::string_view owner) {
  Writer link;
  link.Put8(static_cast<std::uint8_t>(kind));
  link.Put8(static_cast<std::uint8_t>(by));
  link.PutBytes(owner);
  return std::move(link).Take();
}

const void* Store::Find(RecordKind kind, std::string_view key) const {
  const auto found = rows(kind).find(key);
  return found == rows(kind).end() ? nullptr : found->second.get();
}

Store::RecordPtr Store::Place(RecordKind kind, const std::string& key, const RecordPtr& record) {
  Rows& all = rows_[static_cast<std::size_t>(kind)];
  const auto at = all.try_emplace(key).first;
  RecordPtr before = std::exchange(at->second, record);
  if (record == nullptr) all.erase(at);
  const auto name = [&](const Link& link) { return LinkOf(kind, link.by, link.owner).append(link.rank).append(key); };
  for (const Link& link : HandlingOf(kind)->links(before.get())) links_.erase(name(link));
  for (const Link& link : HandlingOf(kind)->links(record.get())) links_[name(link)] = record;
  return before;
}

void Store::Change(RecordKind kind, std::string key, RecordPtr record) {
  RecordPtr before = Place(kind, key, record);
  if (before != record) journal_.push_back({kind, std::move(key), std::move(before), std::move(record)});
}

void Store::Commit(Texts topics) {
  news_ = std::move(topics);
  KeepPinnedRecords();
  for (const Step& step : std::exchange(journal_, {})) {
    const auto row = [&step](const RecordPtr& record) {
      return record ? HandlingOf(step.kind)->encode(record.get()) : std::string();
    };
    std::string key = static_cast<char>(step.kind) + step.key;
    const std::string before = row(step.before);
    std::string after = row(step.after);
    bytes_ += BytesOfRow(key, after) - BytesOfRow(key, before);
    if (before.empty()) {
      tables_.Insert(store::Table::kConsul, std::move(key), Bytes(std::move(after)));
    } else if (after.empty()) {
      tables_.Erase(store::Table::kConsul, std::move(key), before);
    } else {
      tables_.Replace(store::Table::kConsul, std::move(key), before, Bytes(std::move(after)));
    }
  }
}

void Store::Rollback() {
  const std::vector<Step> steps = std::exchange(journal_, {});
  for (auto step = steps.rbegin(); step != steps.rend(); ++step) Place(step->kind, step->key, step->before);
}

}  // namespace quorate::coord::consul
