// DataModel reads and writes the keys that an Options selects, through one of the three client protocols. Its methods
// block. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::cli::undo {

// A key or a znode at one moment.
struct Item {
  std::string key;
  std::optional<std::string> value = {};  // A znode's data may be null.
  std::string attributes = {};            // What else counts as content: an encoded ACL, or Consul's flags.
  Revision create_revision = 0, mod_revision = 0;
  std::int64_t acl_version = 0;
  bool has_session = false;  // It has a lease, is ephemeral, or is held as a lock. List also sets it for a job's claim.
  Revision deleted_at = 0;   // Set if the model knows when the key was deleted afterwards.
  bool is_claim = false;     // Its value is like that of a periodic job's claim. Only List sets it.
};

struct KeyVersion {
  std::string key;
  Revision revision = 0;
};

enum class Decision : std::uint8_t {
  // The writes.
  kRestore,
  kRevert,
  kRemove,
  // The reasons to leave a key as it is.
  kChanged,
  kCreated,
  kSession,
  kSequential,
  kUnselected,
  kLater,
  kEarlier,
  kYounger,
  // A remark about a key that is written.
  kDeletedAgain,
  // The keys that are selected, and that the plan cannot bring back.
  kUnreadable,
  kMissing,
  kOutdated,
  kShared,
  kTerminating,
};
inline bool IsWrite(Decision decision) {
  return decision <= Decision::kRemove;
}
inline bool IsFailure(Decision decision) {
  return decision >= Decision::kUnreadable;
}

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

  // Passes each selected key to `plan`, with its state in the model's source, in the order in which the keys can be
  // written.
  virtual Status Compare(Plan* plan) = 0;
  // Returns each key as it was at a revision after the source's, or nullopt if the model cannot bring that state back.
  virtual Result<std::vector<std::optional<Item>>> ReadAt(std::span<const KeyVersion> keys) {
    return std::vector<std::optional<Item>>(keys.size());
  }
  // Returns the selected keys as they all were at one recent moment, sorted. It needs no source.
  virtual Result<std::vector<Item>> List() = 0;

  // Returns one result for each step: ABORTED if the key has changed, or another error if the write was refused. An
  // error of the whole call ends the work.
  virtual Result<std::vector<Status>> Write(std::span<const Step> steps) = 0;
  // Makes all steps in one transaction, or none. The keys of a step that is no write must only be unchanged. Returns
  // ABORTED if a key has changed, and OUT_OF_RANGE, with the name of the limit, if the transaction is too large.
  // With `forbids_new_keys`, a key that was created since List is a change too, if the protocol can express that.
  virtual Status WriteAtomically(std::span<const Step> steps, bool forbids_new_keys) = 0;
};

// Implements DataModel::Write with a function that makes all steps or none. It halves a batch that fails.
Result<std::vector<Status>> WriteInHalves(std::span<const Step> steps,
                                          const std::function<Status(std::span<const Step>)>& write_all);
Status ChangedSincePlan();

}  // namespace quorate::cli::undo
