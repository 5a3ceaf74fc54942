// Ledger: how the outcomes of transactions over databases stand in the store, as ordinary keys below kLedgerPrefix.
//
//   service              the id of this ledger, in the names of its branches; the cluster it last ran under
//   t/ID/AA              what Begin was told: databases, limit (AA: the attempt)
//   t/ID/AA/outcome      commit or abort: written once, by one transaction of the store, with the program's own keys
//   t/ID/AA/ended        when recovery had to end its branches, and which it found of a person's outcome
//   open/ID/AA           is there while there is no outcome, or a person's is not carried out everywhere
//   recovering           what recovery says (txn/sql/report.h), as long as somebody recovers
//
// A call says what to ask of the store and is given the answer, until it is done. The adapter (frontend/dtx) puts the
// program's own compares and operations where with_program says so. Nothing here remembers: any member, and a server
// beside an etcd, answers any call. Pure values; no thread rule.
//
// Invariants:
//  1. An outcome is written only where there is none, and together with what the program wrote.
//  2. Repeating any call changes nothing, and gives what holds.
//  3. Of what was begun before the store was restored nothing is decided: its former life may have decided otherwise.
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

// ---- What is asked of the store

struct Condition {
  enum class Type : std::uint8_t { kAbsent, kExists, kUnchanged, kCreatedAfter };
  Type type = Type::kAbsent;
  std::string key;
  Revision revision = 0;  // kUnchanged: of its last change; kMadeAfter: it was created later than that
};
struct Write {
  std::string key;
  std::optional<std::string> value;  // none: it is deleted
};
struct KeyRange {
  std::string first;
  std::string end;  // empty: `first` alone
};
struct StoreTransaction {
  std::vector<Condition> conditions;
  bool with_client_txn = false;     // its compares must hold as well, and its operations run with `writes`
  std::vector<Write> writes;        // where all holds
  std::vector<Write> abort_writes;  // where the guards hold and the program's compares do not
  std::vector<KeyRange> reads;      // where a guard does not hold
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
  std::vector<StoredValue> values;  // of `reads`
  std::uint64_t cluster = 0;
  Revision revision = 0;
};

// ---- What stands in it

struct LedgerIdentity {
  std::string service;  // 16 hexadecimal digits
  std::uint64_t cluster = 0;
  Revision restore_revision = 0;  // what is not newer was there when the store was restored, and nobody has looked yet
  Revision mod_revision = 0;      // of its key
};

enum class Outcome : std::uint8_t { kOpen, kCommit, kAbort, kExpired };
std::string_view OutcomeName(Outcome outcome);  // "open", "commit", "abort", "expired"

struct Entry {
  std::string id;
  std::uint32_t attempt = 1;
  std::vector<std::string> databases;  // ascending
  std::uint64_t begin_ms = 0;
  std::uint64_t deadline_ms = 0;  // by the same clock as begun_ms; limit_timers.h decides when it has expired
  Revision create_revision = 0;
  Outcome outcome = Outcome::kOpen;
  std::uint64_t decided_ms = 0;
  std::string digest;              // of what was decided: 16 hexadecimal digits; empty: nobody asked for it
  std::string reason;              // of an abort, or a person's words
  Revision decision_revision = 0;  // the revision of the outcome
  std::uint64_t ended_ms = 0;      // 0: not by recovery
  // Of a person's outcome: the databases in which recovery found a branch to end, and those that held none. The latter
  // may not agree with it: nobody can ask them what became of a branch that has gone.
  bool by_operator = false;
  std::vector<std::string> found_in;
  std::vector<std::string> missing_in;
  Revision ended_revision = 0;  // the revision of those
};
// Of any ranges below the prefix, ascending by id and attempt. What is not understood is left out.
std::vector<Entry> ParseEntries(const std::vector<StoredValue>& values);
std::optional<LedgerIdentity> ParseIdentity(const std::vector<StoredValue>& values);

KeyRange EntryRangeOf(const std::string& id);
KeyRange AllEntriesRange(const std::string& after);  // `after`: an id; empty: from the first
KeyRange OpenEntriesRange(const std::string& after);
// Of what OpenEntries gave: id and attempt.
std::vector<std::pair<std::string, std::uint32_t>> ParseOpenKeys(const std::vector<StoredValue>& values);

// ---- Calls

// `next` is asked; On takes the answer. Over when On gives false: then the call's own results are there.
class LedgerCall {
 public:
  virtual ~LedgerCall() = default;
  const StoreTransaction& next_request() const { return next_request_; }
  virtual bool OnResponse(const StoreResponse& response) = 0;

 protected:
  StoreTransaction next_request_;
};

// Who this ledger is; begins it in a store that has none, and notices a restored store.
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
  std::vector<std::string> databases;  // ascending, each once
  std::uint64_t now_ms = 0;
  std::uint64_t deadline_ms = 0;
  // For an id that others may have begun as well: unless it has committed, an attempt that is this call's alone. One
  // that is open is aborted with it, so that nobody else goes on under the names of its branches.
  bool retry = false;
};
class BeginCall final : public LedgerCall {
 public:
  BeginCall(const LedgerIdentity& identity, BeginArguments arguments);
  bool OnResponse(const StoreResponse& response) override;
  bool stale() const { return stale_; }                    // the identity has changed: identify, and begin anew
  const Result<Entry>& result() const { return result_; }  // ALREADY_EXISTS: the id is used for something else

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
  Outcome requested = Outcome::kCommit;  // or kAbort
  bool with_client_txn = false;
  std::string digest = {};
  std::string reason = {};
  std::uint64_t now_ms = 0;
  bool by_operator = false;  // also of what was begun before the store was restored, or is not known at all
  // Begun with it, where it is this call that decides and nothing speaks against: a program that has one transaction
  // behind another need not ask for each beginning. Its id is new.
  std::optional<BeginArguments> begin_next = {};
};
class DecideCall final : public LedgerCall {
 public:
  DecideCall(const LedgerIdentity& identity, DecideArguments arguments);
  bool OnResponse(const StoreResponse& response) override;
  bool stale() const { return stale_; }
  // kExpired: there is no such transaction, or not any more. `repeated`: it was decided before.
  const Result<Outcome>& result() const { return result_; }
  bool repeated() const { return repeated_; }
  bool compares_failed() const { return compares_failed_; }
  bool adopted() const { return adopted_; }  // the store had not known it; a person's word stands there now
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

// What recovery and people write besides. Each is one transaction, whose answer says only whether it ran.
StoreTransaction DeleteUnusedEntry(const std::string& id);  // was begun, and no database has heard of it, nor will
StoreTransaction RecordEnded(const Entry& entry, std::uint64_t now_ms);  // unless another note came first
StoreTransaction CloseEntry(const Entry& entry);                         // a person's outcome is carried out everywhere
StoreTransaction ForgetEntry(const Entry& entry);
StoreTransaction AcceptRestored(const LedgerIdentity& identity);

}  // namespace quorate::txn
