// Plan decides what an undo does with each key, and then does it. A DataModel supplies the keys and makes the writes.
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
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::cli::undo {

struct Options {
  std::string key;
  bool prefix = false;
  bool revert_changed = false, remove_created = false, restore_sequential = false;
  std::vector<std::string> fences = {};  // Fencing tokens, for znodes and Consul's keys.
};

// A key or a znode at one moment.
struct Item {
  std::string key;
  std::optional<std::string> value = {};  // A znode's data may be null.
  std::string attributes = {};            // What else counts as content: an encoded ACL, or Consul's flags.
  Revision create_revision = 0, mod_revision = 0;
  std::int64_t acl_version = 0;
  bool has_session = false;  // It has a lease, is ephemeral, or is held as a lock.
};

// The first three are writes. The others are reasons to leave a key as it is.
enum class Decision : std::uint8_t {
  kRestore,
  kRevert,
  kRemove,
  kChanged,
  kCreated,
  kSession,
  kSequential,
  kUnreadable
};

struct Step {
  Decision decision = Decision::kRestore;
  Item item;  // The content to write, with the versions that the key must still have.
};

class Plan;

class DataModel {
 public:
  virtual ~DataModel() = default;
  // Returns the id of the space behind the port in hexadecimal, or an empty string if the server does not say. Call it
  // first.
  virtual Result<std::string> ReadSpaceId() { return std::string(); }
  // Passes each selected key to `plan`, in the order in which the keys can be written.
  virtual Status Compare(Plan* plan) = 0;
  // Returns one result for each step: ABORTED if the key has changed, or another error if the write was refused. An
  // error of the whole call ends the undo.
  virtual Result<std::vector<Status>> Write(std::span<const Step> steps) = 0;
};

// Implements DataModel::Write with a function that makes all steps or none. It halves a batch that fails.
Result<std::vector<Status>> WriteInHalves(std::span<const Step> steps,
                                          const std::function<Status(std::span<const Step>)>& write_all);
Status ChangedSincePlan();

class Plan {
 public:
  using OnDecision = std::function<void(Decision, const std::string& key)>;

  // `target` is the revision to go back to if the old items are older than that, and otherwise zero.
  Plan(const Options& options, Revision target, OnDecision on_decision)
      : options_(options), target_(target), on_decision_(std::move(on_decision)) {}
  Status KeepStepsIn(const std::string& directory);  // Only a plan that will be executed needs this.

  // `then` and `now` are unset if the key did not exist at that moment.
  Status Add(std::optional<Item> then, const std::optional<Item>& now);
  void Note(Decision decision, const std::string& key);
  void Warn(const std::string& text);

  Status Execute(DataModel& model, const std::function<void(const Step&, const Status&)>& on_result);

  std::uint64_t count(Decision decision) const { return counts_.contains(decision) ? counts_.at(decision) : 0; }
  std::uint64_t writes() const {
    return count(Decision::kRestore) + count(Decision::kRevert) + count(Decision::kRemove);
  }
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  Status StoreStep(const Step& step);
  Result<Step> LoadStep(std::uint64_t* bytes);

  const Options& options_;
  const Revision target_;
  const OnDecision on_decision_;
  std::map<Decision, std::uint64_t> counts_;
  std::vector<std::string> warnings_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> steps_{nullptr, std::fclose};
  std::uint64_t step_bytes_ = 0;
};

}  // namespace quorate::cli::undo
