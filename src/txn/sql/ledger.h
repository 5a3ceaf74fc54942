// The ledger is the commit log of transactions that include SQL databases. Each database's share of a transaction is
// called a branch. The ledger is stored as ordinary keys under kLedgerPrefix, where ID is a transaction id and AA is a
// two-digit attempt number:
//
// - "service" holds the ledger's id, which is part of every branch name, and the id of the cluster that it last ran on.
// - "t/ID/AA" holds the arguments of the begin: the databases and the time limit.
// - "t/ID/AA/outcome" holds commit or abort. It is written once, atomically with the client's own keys.
// - "t/ID/AA/ended" holds when recovery ended branches. For an operator's decision, it also lists the databases in
//   which recovery found a branch, and those in which it found none.
// - "open/ID/AA" exists while there is no outcome, or while an operator's decision is not carried out everywhere.
// - "recovering" holds recovery's report (txn/sql/report.h) while a recovery process runs.
//
// This file does no I/O. A LedgerCall produces requests to the store and consumes the responses, and its caller sends
// them (txn/sql/request.h). All lasting state is in the store, so any process can run any call, against Quorate or
// etcd. The types are not thread-safe.
//
// Invariants:
// 1. An outcome is written only if there is none yet, and atomically with the client's writes.
// 2. Repeating a call changes nothing and returns the recorded state. The exception is a begin with `retry`.
// 3. If the store was restored from a backup, only an operator may decide a transaction that began before the restore.
//    The store may have decided it differently after the backup was taken.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::txn {

inline constexpr std::string_view kLedgerPrefix = "quorate/dtx/";

// ---- Store requests and responses

struct Condition {
  enum class Type : std::uint8_t { kAbsent, kExists, kUnchanged, kCreatedAfter };
  Type type = Type::kAbsent;
  std::string key;
  Revision revision = 0;  // For kUnchanged, the key's mod revision. For kCreatedAfter, an exclusive lower bound.
};
struct Write {
  std::string key;
  std::optional<std::string> value;  // nullopt deletes the key.
};
struct KeyRange {
  std::string first;
  std::string end;  // If empty, the range is the single key `first`.
};
struct StoreTransaction {
  std::vector<Condition> conditions;
  bool with_client_txn = false;     // Adds the client's compares, and runs its operations together with `writes`.
  std::vector<Write> writes;        // Run if the conditions and the client's compares hold.
  std::vector<Write> abort_writes;  // Run if the conditions hold, but the client's compares do not.
  std::vector<KeyRange> reads;      // Run if a condition does not hold.
};

struct StoredValue {
  std::string key;
  std::string value;
  Revision create_revision = 0;
  Revision mod_revision = 0;
};
struct StoreResponse {
  enum class Executed : std::uint8_t { kWrites, kAbortWrites, kReads };
  Executed executed = Executed::kReads;
  std::vector<StoredValue> values;  // The results of `reads`.
  std::uint64_t cluster = 0;
  Revision revision = 0;
};

// ---- Ledger contents

struct LedgerIdentity {
  std::string service;  // The ledger's id: 16 hexadecimal digits.
  std::uint64_t cluster = 0;
  // Nonzero from the detection of a restore until an operator accepts it. Entries up to this revision predate the
  // restore.
  Revision restore_revision = 0;
  Revision mod_revision = 0;  // The mod revision of the "service" key.
};

enum class Outcome : std::uint8_t { kOpen, kCommit, kAbort, kExpired };
std::string_view OutcomeName(Outcome outcome);  // "open", "commit", "abort", "expired"

// One attempt of a transaction, as recorded in the ledger.
struct Entry {
  std::string id;
  std::uint32_t attempt = 1;
  std::vector<std::string> databases;  // In ascending order.
  std::uint64_t begin_ms = 0;
  std::uint64_t deadline_ms = 0;  // By the same clock as begin_ms. LimitTimers decides when it has expired.
  Revision create_revision = 0;
  Outcome outcome = Outcome::kOpen;
  std::uint64_t decided_ms = 0;
  std::string digest;              // 16 hexadecimal digits that identify the decided content, or empty.
  std::string reason;              // The reason for an abort, or the operator's comment.
  Revision decision_revision = 0;  // The revision that wrote the outcome.
  std::uint64_t ended_ms = 0;      // Zero unless recovery has ended a branch.
  // For an operator's decision, `found_in` lists the databases in which recovery found a branch to end, and
  // `missing_in` those in which it found none. The latter may disagree with the decision, because a database cannot
  // report how a vanished branch ended.
  bool by_operator = false;
  std::vector<std::string> found_in;
  std::vector<std::string> missing_in;
  Revision ended_revision = 0;  // The mod revision of the "ended" key.
};
// Returns the entries in `values`, ordered by id and attempt. Keys that belong to no entry are ignored.
std::vector<Entry> ParseEntries(const std::vector<StoredValue>& values);
std::optional<LedgerIdentity> ParseIdentity(const std::vector<StoredValue>& values);

KeyRange EntryRangeOf(const std::string& id);        // Covers all attempts of `id`.
KeyRange AllEntriesRange(const std::string& after);  // Starts after the id `after`, or at the beginning if it is empty.
KeyRange OpenEntriesRange(const std::string& after);
// Returns the id and attempt of each key that was read from an OpenEntriesRange.
std::vector<std::pair<std::string, std::uint32_t>> ParseOpenKeys(const std::vector<StoredValue>& values);

// ---- Calls

// One ledger operation, which may need several store requests. Send next_request() and pass the response to OnResponse.
// Repeat until OnResponse returns false; the results of the subclass are then valid.
class LedgerCall {
 public:
  virtual ~LedgerCall() = default;
  const StoreTransaction& next_request() const { return next_request_; }
  virtual bool OnResponse(const StoreResponse& response) = 0;

 protected:
  StoreTransaction next_request_;
};

// Reads the ledger's identity, and creates it if the store has none. If the store's cluster id has changed, records
// that the store was restored.
class IdentifyCall final : public LedgerCall {
 public:
  explicit IdentifyCall(std::uint64_t random);
  bool OnResponse(const StoreResponse& response) override;
  const LedgerIdentity& identity() const { return identity_; }

 private:
  void BuildWrite(const LedgerIdentity& identity);
  std::uint64_t random_;
  LedgerIdentity identity_;
  bool writing_ = false;
};

struct BeginArguments {
  std::string id;
  std::vector<std::string> databases;  // In ascending order, without duplicates.
  std::uint64_t now_ms = 0;
  std::uint64_t deadline_ms = 0;
  // Set this if another caller may have begun the same id. Unless the transaction has committed, the call then starts a
  // new attempt of its own. It aborts an open earlier attempt in the same write, so that attempt can no longer commit.
  bool retry = false;
};
// Records the begin of a transaction. If the id already exists and `retry` is not set, returns its latest attempt.
class BeginCall final : public LedgerCall {
 public:
  BeginCall(const LedgerIdentity& identity, BeginArguments arguments);
  bool OnResponse(const StoreResponse& response) override;
  bool stale() const { return stale_; }                    // The identity changed. Run IdentifyCall and retry.
  const Result<Entry>& result() const { return result_; }  // ALREADY_EXISTS if the id was begun with other databases.

 private:
  void BuildRequest(std::uint32_t attempt, const Entry* previous);
  const LedgerIdentity identity_;
  const BeginArguments arguments_;
  std::uint32_t attempt_ = 1;
  bool stale_ = false;
  Result<Entry> result_ = Status::Unavailable("not begun");
};

struct DecideArguments {
  std::string id = {};
  std::uint32_t attempt = 1;
  Outcome requested = Outcome::kCommit;  // kCommit or kAbort.
  bool with_client_txn = false;
  std::string digest = {};
  std::string reason = {};
  std::uint64_t now_ms = 0;
  bool by_operator = false;  // Also allows deciding a transaction that predates a restore, or is unknown.
  // Begins the client's next transaction in the same write, which saves a round trip. Its id must be new. It is begun
  // only if this call writes the requested outcome; see DecideCall::began_next.
  std::optional<BeginArguments> begin_next = {};
};
// Writes the outcome of an attempt unless it has one, and returns the outcome that is recorded.
class DecideCall final : public LedgerCall {
 public:
  DecideCall(const LedgerIdentity& identity, DecideArguments arguments);
  bool OnResponse(const StoreResponse& response) override;
  bool stale() const { return stale_; }  // The identity changed. Run IdentifyCall and retry.
  // The result is kExpired if the ledger does not have the transaction, or no longer has it.
  const Result<Outcome>& result() const { return result_; }
  bool repeated() const { return repeated_; }  // The transaction had been decided before this call.
  bool compares_failed() const { return compares_failed_; }
  bool adopted() const { return adopted_; }  // The transaction was unknown, and the call added it for an operator.
  bool began_next() const { return began_next_; }

 private:
  void BuildRequest();
  void BuildAdoptRequest();
  const LedgerIdentity identity_;
  DecideArguments arguments_;
  bool stale_ = false;
  bool began_next_ = false;
  bool repeated_ = false;
  bool compares_failed_ = false;
  bool adopted_ = false;
  Result<Outcome> result_ = Status::Unavailable("not decided");
};

// Each function below returns a single store transaction. Its response only says whether the writes ran.
//
// Deletes the first attempt of `id` if it is undecided. No database may have seen the transaction, or see it later.
StoreTransaction DeleteUnusedEntry(const std::string& id);
// Writes the "ended" key, unless that key has changed since `entry` was read.
StoreTransaction RecordEnded(const Entry& entry, std::uint64_t now_ms);
// Deletes the "open" key, once an operator's decision has been carried out in every database.
StoreTransaction CloseEntry(const Entry& entry);
// Deletes a decided entry.
StoreTransaction ForgetEntry(const Entry& entry);
// Clears `restore_revision`, so that transactions from before the restore can be decided normally.
StoreTransaction AcceptRestored(const LedgerIdentity& identity);

}  // namespace quorate::txn
