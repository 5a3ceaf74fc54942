#include "undo/plan.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "backup/restore/progress.h"
#include "base/codec.h"
#include "env/posix/posix_disk.h"
#include "toolkit/connection.h"
#include "toolkit/interrupt.h"
#include "toolkit/output.h"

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

Status ChangedSincePlan() {
  return {StatusCode::kAborted, "it has changed since the plan"};
}

Result<std::vector<Status>> WriteInHalves(std::span<const Step> steps,
                                          const std::function<Status(std::span<const Step>)>& write_all) {
  using enum StatusCode;
  const Status status = write_all(steps);
  if (status.ok()) return std::vector<Status>(steps.size());
  const StatusCode code = status.code();
  const bool may_concern_one_key =
      code == kAborted || code == kPermissionDenied || code == kFailedPrecondition || code == kInvalidArgument;
  const bool may_be_too_large = code == kResourceExhausted && !IsAway(status) && steps.size() > 1;
  if (!may_concern_one_key && !may_be_too_large) return status;
  if (steps.size() == 1) return std::vector{status};
  ASSIGN_OR_RETURN(std::vector<Status> results, WriteInHalves(steps.first(steps.size() / 2), write_all));
  ASSIGN_OR_RETURN(const std::vector<Status> rest, WriteInHalves(steps.subspan(steps.size() / 2), write_all));
  results.insert(results.end(), rest.begin(), rest.end());
  return results;
}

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
  const bool is_unchanged = then && now && then->value == now->value && then->attributes == now->attributes;
  if (is_unchanged || (!then && !now)) return Status::Ok();
  // Writes between the backup and the target must stay, because they may exist nowhere else.
  if (now && target_ != 0) {
    if (now->mod_revision <= target_) return Status::Ok();
    if (!then && now->create_revision <= target_) {
      Warn("Changed keys that are younger than the backup cannot be reverted.");
      Note(Decision::kChanged, now->key);
      return Status::Ok();
    }
  }
  Step step;
  if ((then && then->has_session) || (now && now->has_session)) {
    step.decision = Decision::kSession;
  } else if (then && now) {
    step.decision = options_.revert_changed ? Decision::kRevert : Decision::kChanged;
  } else if (now) {
    step.decision = options_.remove_created ? Decision::kRemove : Decision::kCreated;
  }
  step.item = then ? *std::move(then) : Item{now->key};
  step.item.mod_revision = now ? now->mod_revision : 0;
  step.item.acl_version = now ? now->acl_version : 0;
  Note(step.decision, step.item.key);
  return step.decision <= Decision::kRemove && steps_ != nullptr ? StoreStep(step) : Status::Ok();
}

void Plan::Note(Decision decision, const std::string& key) {
  ++counts_[decision];
  on_decision_(decision, key);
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
