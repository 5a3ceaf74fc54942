// RecoverySetup tells who ends the branches that a dead program leaves in a database.
//
// If a program dies after its decision and nobody ends its branches, half a commit stays permanently. A client
// therefore refuses to begin with such a database. The evidence consists of ordinary keys of the ledger, with empty
// values:
//
// - "recovered/NAME" is written by every recovery process that has the database NAME in its file. The key outlives the
//   process, so a recovery that is merely down refuses nothing.
// - "recovered-by-caller/NAME" is written by a client that recovers by itself. The key keeps the doctor from reporting
//   that client's transactions. It admits no other client.
//
// Two cases need care. A recovery of version 0.9.0 writes no such keys, so if there are none, its report counts for all
// databases. And a member finds a space only some seconds after the space has got a ledger. So if there is no evidence
// of any recovery, a client creates the ledger, and waits before it refuses.
//
// The libraries for Go, Java and Python follow the same rules. This file does no I/O of its own. Any thread may use it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/prefix.h"
#include "base/result.h"
#include "txn/sql/ledger.h"
#include "txn/sql/report.h"

namespace quorate::txn {

inline constexpr std::string_view kRecoveredPrefix = "quorate/dtx/recovered/";
inline constexpr std::string_view kRecoveredByCallerPrefix = "quorate/dtx/recovered-by-caller/";

class RecoverySetup {
 public:
  // Returns the range of the keys above and of the report.
  static KeyRange Range() {
    const std::string prefix = std::string(kLedgerPrefix) + "recover";
    return {prefix, PrefixEnd(prefix)};
  }

  RecoverySetup() = default;
  // `values` is the result of reading Range().
  explicit RecoverySetup(const std::vector<StoredValue>& values) {
    for (const StoredValue& stored : values) {
      if (stored.key == kReportKey) {
        report_ = stored.value;
      } else if (stored.key.starts_with(kRecoveredPrefix)) {
        recovered_.insert(stored.key.substr(kRecoveredPrefix.size()));
      } else if (stored.key.starts_with(kRecoveredByCallerPrefix)) {
        recovered_by_caller_.insert(stored.key.substr(kRecoveredByCallerPrefix.size()));
      }
    }
  }

  const std::string& report() const { return report_; }  // Empty unless a recovery is running.
  bool HasAnyRecovery() const { return !recovered_.empty() || !report_.empty(); }
  bool HasRecovery(const std::string& database) const {
    return recovered_.empty() ? !report_.empty() : recovered_.contains(database);
  }
  // Returns whether only the callers themselves end the database's branches.
  bool IsLeftToCallers(const std::string& database) const {
    return !HasRecovery(database) && recovered_by_caller_.contains(database);
  }

 private:
  std::string report_;
  std::set<std::string> recovered_;
  std::set<std::string> recovered_by_caller_;
};

// Blocking access to the store that has the ledger.
struct LedgerHooks {
  std::function<Result<std::vector<StoredValue>>(const KeyRange&)> read;
  std::function<Status(const StoreTransaction&)> write;
  std::function<void(std::uint64_t ms)> sleep;
};

// Writes the missing keys of `databases` below `prefix`, which is kRecoveredPrefix or kRecoveredByCallerPrefix.
// Returns the setup from before that.
inline Result<RecoverySetup> RecordRecovery(std::string_view prefix, const std::vector<std::string>& databases,
                                            const LedgerHooks& store) {
  ASSIGN_OR_RETURN(const std::vector<StoredValue> found, store.read(RecoverySetup::Range()));

  // A client that sees one key does not wait for the others, so they are written together.
  constexpr std::size_t kWritesMax = 100;  // etcd allows 128 operations per transaction.
  StoreTransaction record;
  for (const std::string& database : databases) {
    const std::string key = std::string(prefix) + database;
    if (std::ranges::find(found, key, &StoredValue::key) == found.end()) record.writes.push_back({key, ""});
    if (record.writes.size() < kWritesMax) continue;
    RETURN_IF_ERROR(store.write(record));
    record.writes.clear();
  }
  if (!record.writes.empty()) RETURN_IF_ERROR(store.write(record));
  return RecoverySetup(found);
}

inline Status NoRecoveryError(const std::string& database, std::string_view option) {
  return Status::FailedPrecondition(
      "no recovery was ever set up for the database " + database +
      ", so a crash could leave half a commit: list it in the members' --databases file, or use " +
      std::string(option) + " if you end its prepared branches yourself");
}

// Fails with FAILED_PRECONDITION if no recovery was ever set up for one of `databases`. The ledger must exist. The
// error names `option`, with which the caller can say that it recovers by itself.
inline Status RequireRecovery(const std::vector<std::string>& databases, std::string_view option,
                              const LedgerHooks& store) {
  constexpr std::uint64_t kWaitMaxMs = 10'000;
  constexpr std::uint64_t kPollIntervalMs = 200;
  for (std::uint64_t waited_ms = 0;; waited_ms += kPollIntervalMs) {
    ASSIGN_OR_RETURN(const std::vector<StoredValue> found, store.read(RecoverySetup::Range()));
    const RecoverySetup setup(found);
    const auto missing =
        std::ranges::find_if(databases, [&setup](const std::string& name) { return !setup.HasRecovery(name); });
    if (missing == databases.end()) return Status::Ok();

    if (setup.HasAnyRecovery() || waited_ms >= kWaitMaxMs) return NoRecoveryError(*missing, option);
    store.sleep(kPollIntervalMs);
  }
}

}  // namespace quorate::txn
