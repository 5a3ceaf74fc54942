#include "undo/plan.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <set>

#include "backup/restore/progress.h"
#include "base/codec.h"
#include "coord/changes/describe_command.h"
#include "env/posix/posix_disk.h"
#include "toolkit/interrupt.h"

namespace quorate::cli::undo {
namespace {

// A batch fits the default limits of etcd's transactions.
constexpr std::size_t kBatchStepsMax = 128;
constexpr std::uint64_t kBatchBytes = 256 << 10;

Status CheckNotInterrupted() {
  return Interrupted() == 0 ? Status::Ok() : Status(StatusCode::kCancelled, "interrupted");
}

Status StepFileError(const char* action) {
  return env::FileFailure("the plan's file in --scratch", action, errno);
}

}  // namespace

Status Plan::KeepStepsIn(const std::string& directory) {
  std::string path = directory + "/quorate-undo-XXXXXX";
  const int descriptor = ::mkstemp(path.data());
  if (descriptor < 0) return StepFileError("create");
  ::unlink(path.c_str());
  steps_.reset(::fdopen(descriptor, "w+"));
  return steps_ == nullptr ? StepFileError("open") : Status::Ok();
}

Status Plan::Add(std::optional<Item> then, const std::optional<Item>& now) {
  RETURN_IF_ERROR(CheckNotInterrupted());
  if (!then && !now) return Status::Ok();
  const std::string key = then ? then->key : now->key;
  if (journal_ != nullptr) journal_->Meet(key, then.has_value(), source_.revision);
  if (!options_.Selects(key)) return Status::Ok();

  const std::optional<Verdict> verdict = rules_.Decide(&then, now);
  if (!verdict) return Status::Ok();
  if (!verdict->warning.empty()) Warn(verdict->warning);

  Step step{verdict->decision, then ? *std::move(then) : Item{key}};
  step.item.mod_revision = now ? now->mod_revision : 0;
  step.item.acl_version = now ? now->acl_version : 0;
  RETURN_IF_ERROR(AddStep(step, now));
  if (verdict->remark) Note(*verdict->remark, key);
  return Status::Ok();
}

bool Plan::WouldRestore(const Item& then) const {
  if (!options_.Selects(then.key)) return false;
  std::optional<Item> copy = then;
  const std::optional<Verdict> verdict = rules_.Decide(&copy, std::nullopt);
  return verdict && verdict->decision == Decision::kRestore;
}

Status Plan::AddStep(const Step& step, const std::optional<Item>& now) {
  ++counts_[step.decision];
  on_step_(step, now);
  return IsWrite(step.decision) && steps_ != nullptr ? StoreStep(step) : Status::Ok();
}

void Plan::Skip(const std::string& key) {
  if (journal_ != nullptr) journal_->Meet(key, /*is_in_source=*/true, source_.revision);
}

void Plan::Note(Decision decision, const std::string& key, std::uint64_t count) {
  counts_[decision] += count;
  on_step_({decision, {key}}, std::nullopt);
}

Status Plan::AddWhatOnlyTheJournalKnows(DataModel& model) {
  if (journal_ == nullptr) return Status::Ok();

  std::vector<std::string> keys = journal_->MeetRemainingKeys(source_.revision);
  std::erase_if(keys, [this](const std::string& key) { return !options_.Selects(key); });
  for (std::size_t first = 0; first < keys.size(); first += kBatchStepsMax)
    RETURN_IF_ERROR(
        AddUnknownKeys(std::span(keys).subspan(first, std::min(kBatchStepsMax, keys.size() - first)), model));

  // If a range was deleted twice, the keys of the second time are younger than the target.
  std::set<std::pair<std::string, std::string>> ranges;
  for (const RecordedChange& change : journal_->all()) {
    const bool is_range = change.type == RecordedChange::Type::kDelete && !change.end.empty();
    if (is_range && rules_.IsSelected(change) && ranges.emplace(change.key, change.end).second)
      AddUnknownKeysOf(change);
  }
  return Status::Ok();
}

Status Plan::AddUnknownKeys(std::span<const std::string> keys, DataModel& model) {
  std::vector<KeyVersion> wanted;
  for (const std::string& key : keys) {
    if (rules_.DecideAboutUnknownKey(key) != Decision::kYounger) continue;
    if (const auto deleted_at = rules_.DeletionOfAnothersKey(key)) wanted.push_back({key, *deleted_at - 1});
  }
  ASSIGN_OR_RETURN(std::vector<std::optional<Item>> items, model.ReadAt(wanted));

  std::size_t next = 0;
  for (const std::string& key : keys) {
    std::optional<Item> item;
    if (next < wanted.size() && wanted[next].key == key) item = std::move(items[next++]);
    if (item && !item->has_session) {
      RETURN_IF_ERROR(AddStep({Decision::kRestore, {key, std::move(item->value)}}, std::nullopt));
    } else if (const std::optional<Decision> decision = rules_.DecideAboutUnknownKey(key)) {
      Note(*decision, key);
    }
  }
  return Status::Ok();
}

// The journal counts the keys of a range, but does not name them.
void Plan::AddUnknownKeysOf(const RecordedChange& range) {
  const bool is_wholly_selected =
      range.key.size() < coord::kChangeTextBytesMax && options_.CoversRange(range.key, range.end);
  if (!is_wholly_selected) {
    if (!source_.has_all_keys && !journal_->HasAllWritesAfter(source_.revision))
      Warn("warning: a larger range was deleted at once, so undo cannot check that the backup has all selected keys.");
    return;
  }

  const std::int64_t unknown = range.count - journal_->CountMet(range);
  if (unknown <= 0) return;
  const std::string text = std::to_string(unknown) + " of the keys that were deleted at once from " + range.key;
  if (source_.has_all_keys) {
    Note(Decision::kYounger, text, unknown);
  } else if (options_.has_filters()) {
    Warn("warning: the source lacks " + text + ". The filters may select some of them.");
  } else {
    Note(Decision::kMissing, text, unknown);
  }
}

std::uint64_t Plan::CountIf(bool (*matches)(Decision)) const {
  std::uint64_t sum = 0;
  for (const auto& [decision, count] : counts_) sum += matches(decision) ? count : 0;
  return sum;
}

void Plan::Warn(const std::string& text) {
  if (std::ranges::count(warnings_, text) == 0) warnings_.push_back(text);
}

Status Plan::StoreStep(const Step& step) {
  Writer out;
  out.Put8(static_cast<std::uint8_t>(step.decision));
  out.PutBytes(step.item.key);
  out.PutBool(step.item.value.has_value());
  if (step.item.value) out.PutBytes(*step.item.value);
  out.PutBytes(step.item.attributes);
  out.PutSigned(step.item.mod_revision);
  out.PutSigned(step.item.acl_version);
  const std::uint64_t size = out.str().size();
  step_bytes_ += size;
  const bool written = std::fwrite(&size, sizeof size, 1, steps_.get()) == 1 &&
                       std::fwrite(out.str().data(), size, 1, steps_.get()) == 1;
  return written ? Status::Ok() : StepFileError("write");
}

// Adds the step's size to `bytes`.
Result<Step> Plan::LoadStep(std::uint64_t* bytes) {
  std::uint64_t size = 0;
  if (std::fread(&size, sizeof size, 1, steps_.get()) != 1) return StepFileError("read");
  std::string encoded(size, '\0');
  if (std::fread(encoded.data(), size, 1, steps_.get()) != 1) return StepFileError("read");
  *bytes += size;
  Reader in(encoded);
  Step step{static_cast<Decision>(in.Get8()), {std::string(in.GetBytes())}};
  if (in.GetBool()) step.item.value = in.GetBytes();
  step.item.attributes = in.GetBytes();
  step.item.mod_revision = in.GetSigned();
  step.item.acl_version = in.GetSigned();
  return step;
}

Status Plan::Execute(DataModel& model, const std::function<void(const Step&, const Status&)>& on_result) {
  if (std::fseek(steps_.get(), 0, SEEK_SET) != 0) return StepFileError("write");
  server::ProgressStep progress("Writing", step_bytes_);
  for (std::uint64_t remaining = writes(); remaining > 0;) {
    RETURN_IF_ERROR(CheckNotInterrupted());
    std::vector<Step> batch;
    std::uint64_t bytes = 0;
    for (; remaining > 0 && batch.size() < kBatchStepsMax && bytes < kBatchBytes; --remaining) {
      ASSIGN_OR_RETURN(batch.emplace_back(), LoadStep(&bytes));
    }
    ASSIGN_OR_RETURN(const std::vector<Status> results, model.Write(batch));
    for (std::size_t i = 0; i < batch.size(); ++i) on_result(batch[i], results[i]);
    progress.Advance(bytes);
  }
  return Status::Ok();
}

}  // namespace quorate::cli::undo
