// Plan collects the steps that take the selected keys from their present state to that of a source, and then makes
// them. The source is an earlier state for `quorate undo`, and a folder for `quorate config`. A DataModel supplies the
// keys and makes the writes, and Rules decides about each key.
//
// The plan keeps its steps in an unnamed temporary file, so its memory does not grow with the number of keys. Every
// write is conditional on the state that the plan saw. Planning again after an interruption yields the remaining steps.
//
// The methods block. Not thread-safe.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "undo/data_model.h"
#include "undo/options.h"
#include "undo/recorded_changes.h"
#include "undo/rules.h"

namespace quorate::cli::undo {

class Plan {
 public:
  using OnStep = std::function<void(const Step& step, const std::optional<Item>& now)>;

  // `journal` may be null. It and `options` must outlive the plan.
  Plan(const Options& options, const Source& source, RecordedChanges* journal, OnStep on_step)
      : options_(options),
        source_(source),
        journal_(journal),
        rules_(options, source, journal),
        on_step_(std::move(on_step)) {}
  Status KeepStepsIn(const std::string& directory);  // Only a plan that will be executed needs this.

  // A model calls one of these two for each key. `then` and `now` are unset if the key did not exist at that moment.
  Status Add(std::optional<Item> then, const std::optional<Item>& now);
  void Skip(const std::string& key);  // For a key that the source has.

  bool WouldRestore(const Item& then) const;
  Status AddStep(const Step& step, const std::optional<Item>& now);  // Bypasses the rules.
  void Note(Decision decision, const std::string& key, std::uint64_t count = 1);
  void Warn(const std::string& text);
  // Call it after the model has passed all keys. It decides about the deleted keys that the source does not have.
  Status AddWhatOnlyTheJournalKnows(DataModel& model);

  Status Execute(DataModel& model, const std::function<void(const Step&, const Status&)>& on_result);

  std::uint64_t count(Decision decision) const { return counts_.contains(decision) ? counts_.at(decision) : 0; }
  std::uint64_t writes() const { return CountIf(IsWrite); }
  std::uint64_t failures() const { return CountIf(IsFailure); }
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  Status AddUnknownKeys(std::span<const std::string> keys, DataModel& model);
  void AddUnknownKeysOf(const RecordedChange& range);
  std::uint64_t CountIf(bool (*matches)(Decision)) const;
  Status StoreStep(const Step& step);
  Result<Step> LoadStep(std::uint64_t* bytes);

  const Options& options_;
  const Source source_;
  RecordedChanges* const journal_;
  const Rules rules_;
  const OnStep on_step_;
  std::map<Decision, std::uint64_t> counts_;
  std::vector<std::string> warnings_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> steps_{nullptr, std::fclose};
  std::uint64_t step_bytes_ = 0;
};

}  // namespace quorate::cli::undo
