#include "sim/checkers/journal_checker.h"

#include <set>

#include "sim/checkers/consul_model.h"
#include "sim/checkers/znode_model.h"
#include "txn/sql/ledger.h"

namespace quorate::sim {
namespace {

struct ModelWrite {
  Revision revision;
  std::string kind;
  bool deletes;
  std::string key;
  auto operator<=>(const ModelWrite&) const = default;
};

std::multiset<ModelWrite> WritesOfEntry(const ModelChecker& checker, std::uint64_t index) {
  using zookeeper::EventType;
  const Model& model = checker.model();
  std::multiset<ModelWrite> writes;
  for (Revision revision = checker.revisions()[index - 1] + 1; revision <= checker.revisions()[index]; ++revision) {
    for (const store::Event& event : model.EventsOf(revision)) {
      if (event.kv.key.view().starts_with(txn::kLedgerPrefix)) continue;
      writes.insert({revision, coord::kKeyKind, event.type == store::Event::Type::kDelete, event.kv.key.ToString()});
    }
    for (const auto& [type, path] : model.znodes().EventsIn(revision - 1, revision)) {
      if (type != EventType::kChildrenChanged)
        writes.insert({revision, coord::kZnodeKind, type == EventType::kDeleted, path});
    }
    if (!model.consul().key_changes().contains(revision)) continue;
    for (const auto& [key, deleted] : model.consul().key_changes().at(revision))
      writes.insert({revision, coord::kConsulKeyKind, deleted, key});
  }
  return writes;
}

// Returns a key about which the two disagree. One entry may delete overlapping ranges, so only their sum is compared.
std::optional<std::string> FindDifference(const std::vector<coord::AppliedChange>& changes,
                                          std::multiset<ModelWrite> writes) {
  for (const coord::AppliedChange& change : changes) {
    if (!change.IsOfData() || !change.end.empty() || change.operation == "set-acl") continue;
    const bool deletes = change.operation == "delete" || change.operation == "expire";
    if (writes.extract({change.revision, change.kind, deletes, change.key}).empty()) return change.key;
  }
  std::int64_t unexplained = 0;
  for (const coord::AppliedChange& range : changes) {
    if (range.end.empty()) continue;
    const auto is_inside = [&range](const ModelWrite& write) {
      return write.deletes && write.revision == range.revision && write.kind == range.kind && write.key >= range.key &&
             (write.key < range.end || range.end == std::string_view("\0", 1));
    };
    unexplained += range.count - static_cast<std::int64_t>(std::erase_if(writes, is_inside));
  }
  if (!writes.empty()) return writes.begin()->key;
  if (unexplained != 0) return "the size of a range";
  return std::nullopt;
}

Verdict CheckPage(const journal::Page& page, const ModelChecker& model) {
  const std::vector<coord::AppliedChange> none;
  auto record = page.records.begin();
  for (const journal::Period& period : page.periods) {
    for (LogIndex index = period.previous.Next(); index <= period.last; index = index.Next()) {
      if (period.level == journal::Period::Level::kGap || index.value >= model.revisions().size()) break;
      const bool is_recorded = record != page.records.end() && record->index == index;
      if (const auto key = FindDifference(is_recorded ? record->changes : none, WritesOfEntry(model, index.value)))
        return Violation{"journal", "the record of entry " + std::to_string(index.value) + " is wrong about " + *key};
      if (is_recorded) ++record;
    }
  }
  return std::nullopt;
}

}  // namespace

Verdict CheckJournals(const std::vector<journal::Journal*>& journals, GroupId group, const ModelChecker& model) {
  for (journal::Query query{group}; query.after.value + 1 < model.revisions().size();) {
    std::vector<journal::Page> pages;
    for (journal::Journal* journal : journals) {
      pages.push_back(journal->Read(query));
      if (Verdict verdict = CheckPage(journal::MergePages({pages.back()}, query.after), model)) return verdict;
    }
    const journal::Page merged = journal::MergePages(std::move(pages), query.after);
    if (Verdict verdict = CheckPage(merged, model); verdict || !merged.more) return verdict;
    query.after = merged.last;
  }
  return std::nullopt;
}

}  // namespace quorate::sim
