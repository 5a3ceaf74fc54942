#include "undo/rules.h"

#include <algorithm>

namespace quorate::cli::undo {
namespace {

using enum RecordedChange::Type;

bool HasType(const RecordedChangeList& changes, RecordedChange::Type type) {
  return std::ranges::count(changes, type, &RecordedChange::type) != 0;
}

bool HaveSameContent(const Item& one, const Item& other) {
  return one.value == other.value && one.attributes == other.attributes;
}

}  // namespace

bool Rules::IsSelected(const RecordedChange& change) const {
  const bool is_by_caller = options_.caller.empty() || change.caller == options_.caller;
  return is_by_caller && source_.target < change.revision && change.revision <= options_.until;
}

Rules::History Rules::HistoryOf(const std::string& key) const {
  History history;
  if (journal_ == nullptr) return history;
  for (const RecordedChange* change : journal_->Of(key)) {
    if (change->revision <= source_.revision) continue;
    (change->revision <= source_.target ? history.before : history.after).push_back(change);
  }
  return history;
}

std::optional<Verdict> Rules::Decide(std::optional<Item>* then, const std::optional<Item>& now) const {
  const bool is_same = *then && now && HaveSameContent(**then, *now);
  if (is_same && (source_.revision == source_.target || now->mod_revision <= source_.target)) return std::nullopt;
  const History history = HistoryOf(now ? now->key : (*then)->key);
  if (is_same) {  // An earlier undo may have written the backup's outdated value.
    const bool is_by_undo = !history.after.empty() && history.after.back()->is_by_undo;
    return is_by_undo && HasType(history.before, kPut) ? std::optional(Verdict{Decision::kOutdated}) : std::nullopt;
  }

  std::optional<Verdict> verdict =
      now ? DecideAboutLivingKey(then, *now, history) : DecideAboutDeletedKey(**then, history);

  // The source's content is outdated if the part that will be written has changed between the backup and the target.
  if (verdict && *then && IsWrite(verdict->decision)) {
    const bool writes_value = !now || (*then)->value != now->value;
    const bool writes_acl = !now || (*then)->attributes != now->attributes;
    const bool was_written =
        HasType(history.before, kPut) || HasType(history.before, kCreate) || HasType(history.before, kDelete);
    if ((writes_value && was_written) || (writes_acl && HasType(history.before, kSetAcl)))
      verdict->remark = Decision::kOutdated;
  }
  return verdict;
}

Verdict Rules::DecideAboutDeletedKey(const Item& then, const History& history) const {
  if (then.has_session) return {Decision::kSession};
  const bool existed = history.before.empty() || history.before.back()->type != kDelete;
  const RecordedChangeList deletions = CertainDeletions(history.after, existed);
  if (!existed && deletions.empty() && knows_all_deletions()) return {Decision::kEarlier};

  if (options_.selects_changes()) {
    // Without a record, only the store's own history can show that the deletion is selected.
    const bool store_selects = options_.caller.empty() && then.deleted_at != 0 && then.deleted_at <= options_.until;
    const auto is_selected = [this](const RecordedChange* change) { return IsSelected(*change); };
    if (!store_selects && std::ranges::none_of(deletions, is_selected)) return {Decision::kUnselected};
    if (!deletions.empty() && !IsSelected(*deletions.back())) return {Decision::kLater};
    if (!deletions.empty() && !IsSelected(*deletions.front())) return {Decision::kShared};
  }

  if (deletions.size() < 2) {
    const bool has_later_range = !deletions.empty() && deletions.back() != history.after.back();
    if (!has_later_range || journal_->HasAllWritesAfter(source_.target)) return {Decision::kRestore};
    return {Decision::kRestore, std::nullopt,
            "Some keys lie in a range that was deleted after them. If one was recreated in between, it gets its value "
            "from before the first deletion."};
  }
  return {Decision::kRestore, Decision::kDeletedAgain,
          "A key that was deleted more than once gets its value from before the first deletion. For a later value, "
          "choose a later point. `quorate history KEY` shows the deletions."};
}

std::optional<Verdict> Rules::DecideAboutLivingKey(std::optional<Item>* then, const Item& now,
                                                   const History& history) const {
  const bool is_backup_older = source_.revision < source_.target;
  if (*then && is_backup_older) {
    KeepWhatPrecedesTheTarget(&**then, now, history);
    if (HaveSameContent(**then, now)) return std::nullopt;
  }
  const bool is_younger_than_backup = !*then && is_backup_older && now.create_revision <= source_.target;
  const bool is_untouched = now.mod_revision <= source_.target && !HasType(history.after, kSetAcl);
  if (is_younger_than_backup && is_untouched) return std::nullopt;

  if (now.has_session || (*then && (*then)->has_session)) return Verdict{Decision::kSession};
  if (const std::optional<Decision> reason = WhyNotSelected(now, history)) return Verdict{*reason};
  if (is_younger_than_backup) {
    return Verdict{options_.revert_changed ? Decision::kMissing : Decision::kChanged, std::nullopt,
                   "Changed keys that are younger than the backup cannot be reverted."};
  }

  if (*then ? !options_.revert_changed : !options_.remove_created)
    return Verdict{*then ? Decision::kChanged : Decision::kCreated};
  const auto is_by_another = [this](const RecordedChange* change) {
    return !options_.caller.empty() && change->caller != options_.caller && !change->is_by_undo;
  };
  if (std::ranges::any_of(history.after, is_by_another)) return Verdict{Decision::kShared};
  return Verdict{*then ? Decision::kRevert : Decision::kRemove};
}

// Writes between the backup and the target must stay, because they may exist nowhere else. A change of a znode's ACL
// moves none of its zxids, so only the journal can tell on which side of the target it lies.
void Rules::KeepWhatPrecedesTheTarget(Item* then, const Item& now, const History& history) const {
  const bool has_old_value = now.mod_revision <= source_.target;
  if (has_old_value) then->value = now.value;

  bool has_old_attributes = has_old_value;
  if (options_.kind == coord::kZnodeKind) {
    const bool may_have_changed = HasType(history.after, kSetAcl) || (!knows_all_deletions() && now.acl_version != 0);
    has_old_attributes = now.create_revision <= source_.target && !may_have_changed;
  }
  if (has_old_attributes) then->attributes = now.attributes;
}

std::optional<Decision> Rules::WhyNotSelected(const Item& now, const History& history) const {
  if (!options_.selects_changes()) return std::nullopt;

  const auto is_selected = [this](const RecordedChange* change) { return IsSelected(*change); };
  const bool has_selected_change = std::ranges::any_of(history.after, is_selected);
  const bool has_later_change =
      now.mod_revision > options_.until || (!history.after.empty() && !IsSelected(*history.after.back()));
  if (has_later_change) return has_selected_change ? Decision::kLater : Decision::kUnselected;
  if (!options_.caller.empty() && !has_selected_change) return Decision::kUnselected;
  return std::nullopt;
}

std::optional<Decision> Rules::DecideAboutUnknownKey(const std::string& key) const {
  const History history = HistoryOf(key);
  const bool is_known_at_target = !history.before.empty() && history.before.back()->type != kDelete;
  const RecordedChangeList deletions = CertainDeletions(history.after, is_known_at_target);
  const auto deletion = std::ranges::find_if(deletions, [this](const RecordedChange* one) { return IsSelected(*one); });
  if (deletion == deletions.end()) return std::nullopt;
  if ((*deletion)->ends_session) return Decision::kSession;

  const bool was_created_later = deletion != deletions.begin() || history.after.front()->type == kCreate ||
                                 (!is_known_at_target && journal_->HasAllWritesAfter(source_.revision));
  return source_.has_all_keys || was_created_later ? Decision::kYounger : Decision::kMissing;
}

std::optional<Revision> Rules::DeletionOfAnothersKey(const std::string& key) const {
  const History history = HistoryOf(key);
  const RecordedChangeList deletions = CertainDeletions(history.after, /*existed=*/false);
  if (options_.caller.empty() || deletions.empty() || !IsSelected(*deletions.back())) return std::nullopt;

  const auto is_own_write = [this](const RecordedChange* change) {
    return change->type != kDelete && IsSelected(*change);
  };
  if (std::ranges::any_of(history.after, is_own_write)) return std::nullopt;
  return deletions.back()->revision;
}

}  // namespace quorate::cli::undo
