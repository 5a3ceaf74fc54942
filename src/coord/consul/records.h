// The record types of the Consul state, independent of any wire format. They are plain values, which may be used on any
// thread. Their encoding (records.cc) is stored on disk.
//
// Names and ids match in any letter case, but are stored as they were written. Keys and token secrets match exactly.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec.h"
#include "coord/consul/packed_strings.h"

namespace quorate::coord::consul {

using Index = std::uint64_t;  // A revision of the group.
using Strings = std::vector<std::string>;

inline constexpr char kPassing[] = "passing";
inline constexpr char kWarning[] = "warning";
inline constexpr char kCritical[] = "critical";
inline constexpr char kSerfHealth[] = "serfHealth";  // The id of the check that reports whether a node is alive.
// A node's coordinate is a Note whose id is this prefix followed by the node's name. It is deleted with the node.
inline constexpr char kCoordinateNotePrefix[] = "coordinate/";
inline constexpr char kStagedNotePrefix[] = "restore/";  // See transaction_restore.cc.

// The first byte of a row's key. These values are stored on disk, and must never be reused.
enum class RecordKind : std::uint8_t {
  kTopicMark = 1,
  kTombstone = 2,
  kTombstoneRange = 3,
  kTimer = 4,
  kNode = 5,
  kService = 6,
  kCheck = 7,
  kSession = 8,
  kEntry = 9,
  kEvent = 10,
  kPreparedQuery = 11,
  kPolicy = 12,
  kRole = 13,
  kToken = 14,
  kNote = 15,
  kAuthMethod = 16,
  kBindingRule = 17,
};

// The feature level that adds auth methods, binding rules, templated policies, and the name and method of a token.
inline constexpr std::uint32_t kLoginLevel = 11;
inline constexpr std::uint32_t kStagedRestoreLevel = 12;
inline constexpr std::uint32_t kNamedPortsLevel = 13;  // Adds Service::ports.

struct Pair {
  std::string name = {}, value = {};
  friend bool operator==(const Pair&, const Pair&) = default;
};

using Pairs = std::vector<Pair>;  // Sorted by name.

struct Entry {
  static constexpr RecordKind kKind = RecordKind::kEntry;
  std::string key = {}, value = {};
  std::uint64_t flags = 0;
  std::string session = {};  // The id of the session that holds the lock, if any.
  std::uint64_t lock_index = 0;
  Index create_index = 0, modify_index = 0;
};

struct Session {
  static constexpr RecordKind kKind = RecordKind::kSession;
  std::string id = {}, name = {}, node = {};
  std::uint64_t lock_delay_ns = 0;
  bool deletes_keys = false;  // If true, held keys are deleted rather than released when the session ends.
  std::string ttl = {};       // The TTL as the client wrote it.
  std::uint64_t ttl_ns = 0;   // The session expires twice this long after its last renewal. Zero means never.
  // The three lists have the same effect: the session ends if any listed check becomes critical or is deleted.
  Strings node_checks = {}, service_checks = {}, checks = {};
  Index create_index = 0, modify_index = 0;
};

struct Node {
  static constexpr RecordKind kKind = RecordKind::kNode;
  std::string name = {}, id = {}, address = {}, datacenter = {};
  Pairs tagged_addresses = {}, meta = {};
  Index create_index = 0, modify_index = 0;
};

struct TaggedAddress {
  std::string tag = {}, address = {};
  std::int64_t port = 0;
};

struct NamedPort {
  std::string name = {};
  std::int64_t port = 0;
  bool is_default = false;
  friend bool operator==(const NamedPort&, const NamedPort&) = default;
};

// One instance of a service, on one node.
struct Service {
  static constexpr RecordKind kKind = RecordKind::kService;
  std::string node = {}, id = {}, name = {};
  PackedStrings tags = {};
  std::string address = {};
  std::int64_t port = 0;
  std::vector<TaggedAddress> tagged_addresses = {};  // Sorted by tag.
  Pairs meta = {};
  std::int64_t weight_passing = 1, weight_warning = 1;
  bool tag_override = false;
  Index create_index = 0, modify_index = 0;
  std::vector<NamedPort> ports = {};  // If there are any, exactly one is the default, and `port` repeats its number.
};

// Describes how a check determines its status.
struct CheckDefinition {
  std::string http = {}, method = {}, body = {};
  Pairs header = {};  // A name may occur more than once.
  bool tls_skip_verify = false;
  std::string tcp = {}, grpc = {};
  bool grpc_tls = false;
  std::string alias_node = {}, alias_service = {};
  std::uint64_t interval_ns = 0, timeout_ns = 0, ttl_ns = 0, deregister_after_ns = 0;
  std::int64_t successes_before_passing = 0, failures_before_critical = 0, output_max = 0;
  friend bool operator==(const CheckDefinition&, const CheckDefinition&) = default;
};

struct Check {
  static constexpr RecordKind kKind = RecordKind::kCheck;
  std::string node = {}, id = {}, name = {}, status = {}, notes = {}, output = {};
  std::string service_id = {};      // Empty for a node check.
  std::string service_name = {};    // The name and tags are copied from the service when the check is written.
  PackedStrings service_tags = {};  // Read these with TagsOf (check_tags.h).
  std::string type = {};
  CheckDefinition definition = {};
  bool definition_hidden = false;  // True if registered through /v1/agent. Responses then omit the definition.
  bool run_by_agent = false;       // True if `quorate agent` runs the check instead of a member.
  Index create_index = 0, modify_index = 0;
};

struct Event {
  static constexpr RecordKind kKind = RecordKind::kEvent;
  std::string id = {}, name = {}, payload = {}, node_filter = {}, service_filter = {}, tag_filter = {};
  Index create_index = 0, modify_index = 0;
};

struct PreparedQuery {
  static constexpr RecordKind kKind = RecordKind::kPreparedQuery;
  std::string id = {}, name = {}, session = {}, token = {};
  std::string template_type = {}, regexp = {};
  bool remove_empty_tags = false;
  std::string service = {}, near = {};
  bool only_passing = false;
  Strings tags = {}, ignored_checks = {};
  Pairs node_meta = {}, service_meta = {};
  std::int64_t nearest_n = 0;
  Strings datacenters = {};
  std::string dns_ttl = {};
  Index create_index = 0, modify_index = 0;
};

struct Policy {
  static constexpr RecordKind kKind = RecordKind::kPolicy;
  std::string id = {}, name = {}, description = {}, rules = {};
  Strings datacenters = {};
  Index create_index = 0, modify_index = 0;
};

// A service or node identity, which grants the rights that a service or node with this name usually needs.
struct AclIdentity {
  std::string name = {};
  Strings datacenters = {};  // Empty means all datacenters.
};

// The variables of a built-in policy template. Responses distinguish absent variables from empty ones.
struct TemplateVariables {
  bool present = false;
  std::string name = {};
};

struct TemplatedPolicy {
  std::string template_name = {};
  TemplateVariables variables = {};
  Strings datacenters = {};  // Empty means all datacenters.
};

struct Grants {
  Strings policies = {};  // Policy ids.
  std::vector<AclIdentity> services = {}, nodes = {};
  std::vector<TemplatedPolicy> templated = {};
};

struct Role {
  static constexpr RecordKind kKind = RecordKind::kRole;
  std::string id = {}, name = {}, description = {};
  Grants grants = {};
  Index create_index = 0, modify_index = 0;
};

struct Token {
  static constexpr RecordKind kKind = RecordKind::kToken;
  std::string id = {}, secret = {}, description = {};  // `id` is the accessor id.
  Grants grants = {};
  Strings roles = {};                               // Role ids.
  std::string legacy_type = {}, legacy_rules = {};  // The type is "client" or "management" for a legacy token.
  bool local = false;
  std::int64_t created_ns = 0, expires_ns = 0;  // Wall-clock times. An expiry of zero means never.
  Index create_index = 0, modify_index = 0;
  std::string name = {};
  std::string auth_method = {};  // Set if a login created the token. The token is deleted with that method.
};

// Describes which bearer tokens may log in.
struct AuthMethod {
  static constexpr RecordKind kKind = RecordKind::kAuthMethod;
  std::string id = {};  // The method's name.
  std::string type = {}, display_name = {}, description = {};
  std::uint64_t token_ttl_ns = 0;  // Zero means that the tokens never expire.
  std::string token_locality = {}, token_name_format = {};
  std::string config = {};  // A JSON object, as the client wrote it.
  Index create_index = 0, modify_index = 0;
};

// Grants rights to the logins that match its selector. It is deleted with its auth method.
struct BindingRule {
  static constexpr RecordKind kKind = RecordKind::kBindingRule;
  std::string id = {}, description = {}, auth_method = {}, selector = {}, bind_type = {}, bind_name = {};
  TemplateVariables bind_variables = {};
  Index create_index = 0, modify_index = 0;
};

// Holds other data of the API: the marker that ACLs were bootstrapped, and the coordinates of nodes.
struct Note {
  static constexpr RecordKind kKind = RecordKind::kNote;
  std::string id = {}, text = {};
  Index create_index = 0, modify_index = 0;
};

// ---- Internal records, which the state machine maintains

// A timer is stored separately from the record that it expires, so that a renewal writes only a few bytes and changes
// no index.
struct Timer {
  static constexpr RecordKind kKind = RecordKind::kTimer;
  std::string name = {};     // See TimerName.
  std::uint64_t due_ns = 0;  // In cluster time.
};

// The index at which a topic (indexes.h) last changed.
struct TopicMark {
  static constexpr RecordKind kKind = RecordKind::kTopicMark;
  std::string topic = {};
  Index index = 0;
};

// The index at which the subject of a topic was deleted.
struct Tombstone {
  static constexpr RecordKind kKind = RecordKind::kTombstone;
  std::string topic = {};
  Index index = 0;
};

// Replaces a run of tombstones that has no live record in between. `index` is the highest of their indexes.
struct TombstoneRange {
  static constexpr RecordKind kKind = RecordKind::kTombstoneRange;
  std::string first = {}, last = {};
  Index index = 0;
};

#define QUORATE_CONSUL_CLIENT_RECORDS(X) \
  X(Node)                                \
  X(Service)                             \
  X(Check) X(Session) X(Entry) X(Event) X(PreparedQuery) X(Policy) X(Role) X(Token) X(Note) X(AuthMethod) X(BindingRule)
#define QUORATE_CONSUL_RECORDS(X) X(TopicMark) X(Tombstone) X(TombstoneRange) X(Timer) QUORATE_CONSUL_CLIENT_RECORDS(X)

// An encoded record of any kind. `bytes` is the value of its row.
struct PackedRecord {
  RecordKind kind = RecordKind::kEntry;
  std::string bytes;
};
template <class Record>
PackedRecord Pack(const Record& record);
template <class Record>
void EncodeRow(const Record& record, Writer* out);  // Writes the bytes that Pack returns.
template <class Record>
std::optional<Record> Unpack(const PackedRecord& packed);  // Returns nullopt if damaged or of another kind.
// Returns the feature level below which members cannot decode the record, or 0 if all members can.
std::uint32_t LevelNeededBy(const PackedRecord& packed);

// Returns the record's primary key. For most records this is the name or id in lower case. Services and checks use
// NodeScopedKey, and an entry uses its key unchanged.
template <class Record>
std::string KeyOf(const Record& record);
std::string Lower(std::string_view text);  // Converts only ASCII letters.
std::string NodeScopedKey(std::string_view node, std::string_view id);

enum class TimerKind : char {
  kSession = 's',
  kCheck = 'c',
  kCriticalService = 'r',
  kLockDelay = 'l',
  kToken = 't',
  kStagedRestore = 'p'
};
inline std::string TimerName(TimerKind kind, std::string_view key) {
  return std::string(1, static_cast<char>(kind)).append(key);
}

}  // namespace quorate::coord::consul
