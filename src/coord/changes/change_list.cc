#include "coord/changes/change_list.h"

#include <algorithm>
#include <utility>

#include "base/prefix.h"
#include "coord/changes/describe_command.h"
#include "coord/command.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

// The end of one session can delete any number of keys, so a list is bounded.
constexpr std::uint64_t kChangeListBytesMax = 1 << 20;
constexpr std::uint64_t kBytesPerChange = 160;
constexpr std::size_t kCallerBytesMax = 256;

// A command of an older member has no origin, but it may still name a user.
Origin OriginOfCommand(const Envelope& envelope) {
  Origin origin = envelope.origin.value_or(Origin());
  if (!envelope.principal.empty()) origin.caller = envelope.principal;
  if (origin.caller.empty() && envelope.origin) origin.caller = "(anonymous)";
  if (origin.caller.size() > kCallerBytesMax) origin.caller.resize(kCallerBytesMax);
  return origin;
}

bool IsInsidePrefix(const AppliedChange& change, const std::string& prefix) {
  if (!change.key.starts_with(prefix) || !change.IsOfData()) return false;
  return change.end.empty() || (change.key != prefix && change.end.starts_with(prefix));
}

}  // namespace

bool AppliedChange::IsOfData() const {
  return kind == kKeyKind || kind == kZnodeKind || kind == kConsulKeyKind;
}

std::string SubtreeEnd(std::string_view path) {
  return PrefixEnd(ChildOf(path, ""));
}

void ChangeList::Enable(ChangeScope scope) {
  enabled_ = true;
  scope_ = std::move(scope);
}

void ChangeList::Begin(const Envelope& envelope) {
  has_reason_ = enabled_ && envelope.origin && !envelope.origin->reason.empty();
}

void ChangeList::Add(AppliedChange&& change) {
  const auto excludes = [&change](const std::string& prefix) { return IsInsidePrefix(change, prefix); };
  if (!enabled_ || std::ranges::any_of(scope_.excluded, excludes)) return;
  if (std::max({change.key.size(), change.end.size(), change.detail.size()}) > kChangeTextBytesMax) {
    for (std::string* text : {&change.key, &change.end, &change.detail}) *text = text->substr(0, kChangeTextBytesMax);
    change.detail += change.detail.empty() ? "shortened" : ", shortened";
  }
  const std::uint64_t bytes = kBytesPerChange + change.key.size() + change.end.size() + change.detail.size();
  if (bytes_ + bytes > kChangeListBytesMax) {
    ++omitted_;
    return;
  }
  bytes_ += bytes;
  changes_.push_back(std::move(change));
}

void ChangeList::Finish(const Command& command, const CommandOutcome& outcome, Revision revision) {
  if (!enabled_ || !outcome.status.ok()) {
    has_reason_ = false;
    Clear();
    return;
  }
  DescribeCommand(command, outcome, this);
  if (omitted_ != 0)
    changes_.push_back({.kind = "other", .operation = "omitted", .count = static_cast<std::int64_t>(omitted_)});
  for (AppliedChange& change : changes_) {
    if (change.revision == 0) change.revision = revision;
    if (change.origin.caller.empty()) change.origin = OriginOfCommand(command.envelope);
    if (command.envelope.force && change.detail.empty()) change.detail = "forced";
    if (has_reason_ && change.detail.empty())
      change.detail = command.envelope.origin->reason.substr(0, kReasonBytesMax);
  }
  has_reason_ = false;
}

// The record lets a reader find the caller even if this process restarts before the commit.
void ChangeList::AddPrepare(const std::string& transaction, const Envelope& envelope) {
  if (!enabled_) return;
  prepared_by_[transaction] = OriginOfCommand(envelope);
  Add({"transaction", "prepare", transaction});
}

Origin ChangeList::TakeOriginOf(const std::string& transaction) {
  const auto entry = prepared_by_.extract(transaction);
  return entry.empty() ? Origin() : entry.mapped();
}

}  // namespace quorate::coord
