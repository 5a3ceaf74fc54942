// The requests, results and errors of Quorate's C++ client. Send the requests with the Client of quorate/client.h.
//
// Each request is a struct whose trailing members are optional, as in `Put{"key", "value"}`. Its Result type names the
// value that a successful reply holds. All types here are plain values: you may pass them between threads, and they may
// outlive the Client.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#if defined(__GNUC__)
#define QUORATE_API __attribute__((visibility("default")))
#else
#define QUORATE_API
#endif

namespace quorate {

enum class ErrorCode : int {  // The values are gRPC's status codes.
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,  // Also reports an invalid endpoint or TLS file in the client's options.
  kDeadlineExceeded = 4,
  kNotFound = 5,  // For example, an unknown lease. Reading a missing key is not an error.
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,  // The store's quota is exceeded, or there are too many requests.
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,  // The revision is compacted or does not exist yet.
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,  // No member is reachable, or the reachable members have no leader.
  kDataLoss = 15,
  kUnauthenticated = 16,
};

struct Error {
  ErrorCode code = ErrorCode::kUnknown;
  std::string text = {};  // A readable message. If the server responded, this is the server's text.
  // True if a write may have taken effect despite the error. The client does not retry such a write; read the keys to
  // find out what happened.
  bool may_have_happened = false;
  std::int64_t compacted_revision = 0;  // If a watch failed because its history is compacted: the compaction revision.
};

// Reply::value() throws Failure if the reply holds an error.
class QUORATE_API Failure : public std::runtime_error {
 public:
  explicit Failure(Error why) : std::runtime_error(why.text), error_(std::move(why)) {}
  const Error& error() const { return error_; }

 private:
  Error error_;
};

// Reply holds either the result of a request or an Error.
template <class T>
class [[nodiscard]] Reply {
 public:
  Reply(T value) : state_(std::in_place_index<0>, std::move(value)) {}      // NOLINT(google-explicit-constructor)
  Reply(Error error) : state_(std::in_place_index<1>, std::move(error)) {}  // NOLINT(google-explicit-constructor)

  bool ok() const { return state_.index() == 0; }
  explicit operator bool() const { return ok(); }
  const Error& error() const { return std::get<1>(state_); }  // REQUIRES !ok()

  // These accessors throw Failure if !ok(). On a temporary Reply they return the result by value, so `for (const Event&
  // event : watcher.Next().value().events)` is safe.
  const T& value() const& { return *Checked(); }
  T& value() & { return const_cast<T&>(*Checked()); }
  T value() && { return std::move(const_cast<T&>(*Checked())); }
  const T& operator*() const& { return *Checked(); }
  T& operator*() & { return value(); }
  T operator*() && { return std::move(*this).value(); }
  const T* operator->() const& { return Checked(); }
  T* operator->() & { return &value(); }
  const T* operator->() const&& = delete;  // The pointer would dangle.

 private:
  const T* Checked() const {
    if (!ok()) throw Failure(error());
    return &std::get<0>(state_);
  }
  std::variant<T, Error> state_;
};

// Keys selects one key or a range of keys. Keys and values may contain any bytes.
struct QUORATE_API Keys {
  Keys(std::string key) : first(std::move(key)) {}  // NOLINT(google-explicit-constructor): `Get{"key"}`
  Keys(const char* key) : first(key) {}             // NOLINT(google-explicit-constructor)
  static Keys Prefix(std::string prefix);
  static Keys Range(std::string first, std::string end);  // The half-open range [first, end).
  static Keys From(std::string first);                    // All keys greater than or equal to `first`.
  static Keys All();

  std::string first;
  std::string end = {};  // As etcd's range_end: empty selects only `first`, and "\0" means no upper bound.
};

struct KeyValue {
  std::string key = {};
  std::string value = {};
  std::int64_t create_revision = 0;  // The revision at which the key was last created.
  std::int64_t mod_revision = 0;
  std::int64_t version = 0;  // The number of writes since the key was last created.
  std::int64_t lease = 0;    // Zero means no lease.
};

// ---- Reading and writing

enum class SortBy { kKey, kVersion, kCreateRevision, kModRevision, kValue };

struct Found {
  // Returns the first item, or null if there is none.
  const KeyValue* first() const { return items.empty() ? nullptr : &items.front(); }

  std::vector<KeyValue> items = {};
  std::int64_t count = 0;     // The number of keys in the range, regardless of the limit.
  bool more = false;          // True if the limit truncated `items`.
  std::int64_t revision = 0;  // The store's revision at the time of the read.
};

struct Get {
  using Result = Found;
  Keys keys;
  std::int64_t limit = 0;     // The maximum number of items. Zero means no limit.
  std::int64_t revision = 0;  // The revision to read at. Zero means the latest.
  SortBy sort = SortBy::kKey;
  bool descending = false;
  bool keys_only = false;
  bool count_only = false;
  bool serializable = false;  // Read the connected member's local state. This needs no leader, but may be stale.
  // Return only keys whose revisions are within these inclusive bounds. Zero means no bound.
  std::int64_t min_mod_revision = 0;
  std::int64_t max_mod_revision = 0;
  std::int64_t min_create_revision = 0;
  std::int64_t max_create_revision = 0;
};

struct Written {
  std::int64_t revision = 0;
  std::optional<KeyValue> previous = {};  // Set if Put::previous was true and the key existed.
};

struct Put {
  using Result = Written;
  std::string key;
  std::string value = {};
  std::int64_t lease = 0;   // The key is deleted when this lease ends. Zero means no lease.
  bool previous = false;    // Also return the key's previous state.
  bool keep_value = false;  // Keep the key's current value.
  bool keep_lease = false;  // Keep the key's current lease.
};

// Writes a key that is deleted after `ttl`. The key gets a lease of its own, which is never renewed.
struct PutWithTtl {
  using Result = Written;
  std::string key;
  std::string value;
  std::chrono::milliseconds ttl;  // Must be positive. It is rounded up to whole seconds.
};

struct Incremented {
  std::int64_t value = 0;  // The new value.
  std::int64_t revision = 0;
};

// Atomically adds to the decimal 64-bit integer that a key holds. A missing key counts as zero. Fails with
// kFailedPrecondition if the value is no such integer, or if the sum would overflow. A restore lowers the value, so it
// is not a unique id. etcd does not have this request.
struct Increment {
  using Result = Incremented;
  std::string key;
  std::int64_t by = 1;  // May be negative.
};

struct Deleted {
  std::int64_t count = 0;
  std::int64_t revision = 0;
  std::vector<KeyValue> previous = {};
};

struct Delete {
  using Result = Deleted;
  Keys keys;
  bool previous = false;  // Also return the deleted keys and their values.
};

// Deletes all keys that start with `prefix`. Unlike a Delete of Keys::Prefix, it refuses an empty prefix.
struct DeletePrefix {
  using Result = Deleted;
  std::string prefix;
};

struct Done {
  std::int64_t revision = 0;
};

// Discards the history before `revision`.
struct Compact {
  using Result = Done;
  std::int64_t revision = 0;
  bool physical = false;  // Respond only after the old revisions have been removed from storage.
};

// ---- Transactions

struct Condition {
  enum class Target { kVersion, kCreateRevision, kModRevision, kValue, kLease };
  enum class Relation { kEqual, kGreater, kLess, kNotEqual };
  Keys keys;  // For a range, the condition must hold for every key in it.
  Target target = Target::kVersion;
  Relation relation = Relation::kEqual;
  std::int64_t number = 0;  // The operand for every target except kValue.
  std::string value = {};   // The operand for kValue.
};

// The left side of a Condition, as in `Value("color") == "red"` or `Version("lock") == 0`.
template <class Operand>
struct Compared {
  Keys keys;
  Condition::Target target;

  Condition operator==(Operand than) const { return Make(Condition::Relation::kEqual, std::move(than)); }
  Condition operator!=(Operand than) const { return Make(Condition::Relation::kNotEqual, std::move(than)); }
  Condition operator<(Operand than) const { return Make(Condition::Relation::kLess, std::move(than)); }
  Condition operator>(Operand than) const { return Make(Condition::Relation::kGreater, std::move(than)); }

 private:
  Condition Make(Condition::Relation relation, std::string than) const {
    return {keys, target, relation, 0, std::move(than)};
  }
  Condition Make(Condition::Relation relation, std::int64_t than) const { return {keys, target, relation, than, {}}; }
};

inline Compared<std::string> Value(Keys keys) {
  return {std::move(keys), Condition::Target::kValue};
}
inline Compared<std::int64_t> Version(Keys keys) {
  return {std::move(keys), Condition::Target::kVersion};
}
inline Compared<std::int64_t> CreateRevision(Keys keys) {
  return {std::move(keys), Condition::Target::kCreateRevision};
}
inline Compared<std::int64_t> ModRevision(Keys keys) {
  return {std::move(keys), Condition::Target::kModRevision};
}
inline Compared<std::int64_t> LeaseOf(Keys keys) {
  return {std::move(keys), Condition::Target::kLease};
}
inline Condition Exists(Keys keys) {
  return Version(std::move(keys)) > 0;
}
inline Condition Missing(Keys keys) {
  return Version(std::move(keys)) == 0;
}

struct Step;
struct StepResult;

struct Committed {
  // Returns the result of the step with this zero-based index. Throws std::out_of_range if there is no such step, and
  // std::bad_variant_access if its result is not a T.
  template <class T>
  const T& at(std::size_t step) const;

  bool succeeded = false;  // True: all conditions held and the Then steps ran. False: the Else steps ran.
  std::int64_t revision = 0;
  std::vector<StepResult> results;  // One for each step that ran.
};

struct StepResult {
  std::variant<Found, Written, Deleted, Committed> answer;
};

template <class T>
const T& Committed::at(std::size_t step) const {
  return std::get<T>(results.at(step).answer);
}

// Txn is an atomic transaction. All of its writes get the same revision.
//   Txn().If(Value("color") == "red").Then(Put{"color", "blue"}).Else(Get{"color"})
// A step is a Get, a Put, a Delete or a nested Txn.
struct Txn {
  using Result = Committed;
  template <class... Conditions>
  Txn If(Conditions... all) &&;
  template <class... Steps>
  Txn Then(Steps... steps) &&;
  template <class... Steps>
  Txn Else(Steps... steps) &&;

  std::vector<Condition> conditions;
  std::vector<Step> then_steps;
  std::vector<Step> else_steps;
};

struct Step {
  std::variant<Get, Put, Delete, Txn> request;
};

template <class... Conditions>
Txn Txn::If(Conditions... all) && {
  (conditions.push_back(std::move(all)), ...);
  return std::move(*this);
}
template <class... Steps>
Txn Txn::Then(Steps... steps) && {
  (then_steps.push_back(Step{std::move(steps)}), ...);
  return std::move(*this);
}
template <class... Steps>
Txn Txn::Else(Steps... steps) && {
  (else_steps.push_back(Step{std::move(steps)}), ...);
  return std::move(*this);
}

// ---- Manual leases. For a lease that is renewed automatically, see KeepLease in quorate/client.h.

struct LeaseLife {
  std::int64_t lease = 0;
  std::chrono::seconds left{0};        // The remaining TTL.
  std::chrono::seconds granted{0};     // The TTL that the lease was granted with. Set by LookUpLease only.
  std::vector<std::string> keys = {};  // The attached keys, if LookUpLease::keys was true.
};

struct GrantLease {
  using Result = LeaseLife;
  std::chrono::seconds ttl;
  std::int64_t lease = 0;  // The lease id. Zero lets the server choose.
};
// Renews a lease once. If the lease has expired or does not exist, the request succeeds and LeaseLife::left is zero.
struct RenewLease {
  using Result = LeaseLife;
  std::int64_t lease;
};
// Revokes a lease and deletes all keys that are attached to it.
struct RevokeLease {
  using Result = Done;
  std::int64_t lease;
};
// Returns a lease's TTL. If the lease has expired or does not exist, the request succeeds and LeaseLife::left is -1 s.
struct LookUpLease {
  using Result = LeaseLife;
  std::int64_t lease;
  bool keys = false;  // Also return the attached keys.
};

// ---- Watching

struct Event {
  bool deleted = false;
  KeyValue item = {};                     // For a deletion, only key and mod_revision are set.
  std::optional<KeyValue> previous = {};  // Set if Watch::previous was true and the key existed.
};

struct Changes {
  std::vector<Event> events = {};  // In revision order.
  std::int64_t revision = 0;       // The store's revision when the events were sent.
};

struct Watch {
  Keys keys;
  std::int64_t from_revision = 0;  // The first revision to report. Zero means only future changes.
  bool previous = false;           // Include each key's previous state in its event.
  bool without_puts = false;
  bool without_deletes = false;
};

}  // namespace quorate
