// The records of Consul's state, free of any wire format.
//
// Kept by Store, carried by operations (operations.h). Plain values, no thread rule. Their encoding (records.cc) is on
// disk. Names and ids are found in any letter case, and kept as they were written; keys and secrets are exact.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coord/consul/packed_strings.h"

namespace quorate::coord::consul {

using Index = std::uint64_t;  // a revision of the group
using Strings = std::vector<std::string>;

inline constexpr char kPassing[] = "passing";
inline constexpr char kWarning[] = "warning";
inline constexpr char kCritical[] = "critical";
inline constexpr char kSerfHealth[] = "serfHealth";             // the check that says that a node is there
inline constexpr char kCoordinateNotePrefix[] = "coordinate/";  // and a node's name: it goes with the node

// The first byte of a row's key. On disk: never reused.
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
};

struct Pair {
  std::string name = {}, value = {};
  friend bool operator==(const Pair&, const Pair&) = default;
};

using Pairs = std::vector<Pair>;  // sorted by name

struct Entry {
  static constexpr RecordKind kKind = RecordKind::kEntry;
  std::string key = {}, value = {};
  std::uint64_t flags = 0;
  std::string session = {};  // that holds it
  std::uint64_t lock_index = 0;
  Index create_index = 0, modify_index = 0;
};

struct Session {
  static constexpr RecordKind kKind = RecordKind::kSession;
  std::string id = {}, name = {}, node = {};
  std::uint64_t lock_delay_ns = 0;
  bool deletes_keys = false;  // its keys when it ends; else they are released
  std::string ttl = {};       // as it was written
  std::uint64_t ttl_ns = 0;   // it ends twice this after its last renewal; 0: never
  Strings node_checks = {}, service_checks = {},
          checks = {};  // all mean the same: it ends when one is critical or gone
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

// One instance.
struct Service {
  static constexpr RecordKind kKind = RecordKind::kService;
  std::string node = {}, id = {}, name = {};
  PackedStrings tags = {};
  std::string address = {};
  std::int64_t port = 0;
  std::vector<TaggedAddress> tagged_addresses = {};  // sorted by tag
  Pairs meta = {};
  std::int64_t weight_passing = 1, weight_warning = 1;
  bool tag_override = false;
  Index create_index = 0, modify_index = 0;
};

// How a check finds its status.
struct CheckDefinition {
  std::string http = {}, method = {}, body = {};
  Pairs header = {};  // a name may come several times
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
  std::string service_id = {};      // empty: it is of the whole node
  std::string service_name = {};    // this and the tags are copied when the check is written
  PackedStrings service_tags = {};  // read them with TagsOf (check_tags.h)
  std::string type = {};
  CheckDefinition definition = {};
  bool definition_hidden = false;  // its definition came by /v1/agent, and is shown to nobody
  bool run_by_agent = false;       // `quorate agent` runs it, no member does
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

// The rights that a service or a node of this name usually needs.
struct AclIdentity {
  std::string name = {};
  Strings datacenters = {};  // empty: all
};

struct Grants {
  Strings policies = {};  // ids
  std::vector<AclIdentity> services = {}, nodes = {};
};

struct Role {
  static constexpr RecordKind kKind = RecordKind::kRole;
  std::string id = {}, name = {}, description = {};
  Grants grants = {};
  Index create_index = 0, modify_index = 0;
};

struct Token {
  static constexpr RecordKind kKind = RecordKind::kToken;
  std::string id = {}, secret = {}, description = {};  // the id is its accessor
  Grants grants = {};
  Strings roles = {};                               // ids
  std::string legacy_type = {}, legacy_rules = {};  // "client" or "management", of one made by /v1/acl/create
  bool local = false;
  std::int64_t created_ns = 0, expires_ns = 0;  // by the calendar; 0: never
  Index create_index = 0, modify_index = 0;
};

// What the port keeps besides: that ACLs were bootstrapped, where a node is.
struct Note {
  static constexpr RecordKind kKind = RecordKind::kNote;
  std::string id = {}, text = {};
  Index create_index = 0, modify_index = 0;
};

// ---- what the state keeps for itself

// Apart from what it is about, so that a renewal writes a few bytes and moves no index.
struct Timer {
  static constexpr RecordKind kKind = RecordKind::kTimer;
  std::string name = {};     // see TimerOf
  std::uint64_t due_ns = 0;  // cluster time
};

// When a topic (indexes.h) changed last.
struct TopicMark {
  static constexpr RecordKind kKind = RecordKind::kTopicMark;
  std::string topic = {};
  Index index = 0;
};

// When it went.
struct Tombstone {
  static constexpr RecordKind kKind = RecordKind::kTombstone;
  std::string topic = {};
  Index index = 0;
};

// Old tombstones with nothing alive between them, and the newest of their indexes.
struct TombstoneRange {
  static constexpr RecordKind kKind = RecordKind::kTombstoneRange;
  std::string first = {}, last = {};
  Index index = 0;
};

#define QUORATE_CONSUL_CLIENT_RECORDS(X) \
  X(Node) X(Service) X(Check) X(Session) X(Entry) X(Event) X(PreparedQuery) X(Policy) X(Role) X(Token) X(Note)
#define QUORATE_CONSUL_RECORDS(X) X(TopicMark) X(Tombstone) X(TombstoneRange) X(Timer) QUORATE_CONSUL_CLIENT_RECORDS(X)

// A record of any kind. `bytes` is its row's value.
struct PackedRecord {
  RecordKind kind = RecordKind::kEntry;
  std::string bytes;
};
template <class Record>
PackedRecord Pack(const Record& record);
template <class Record>
std::optional<Record> Unpack(const PackedRecord& packed);  // nothing: it is damaged, or of another kind

// What it is found by: Lower of its name or id, OnNode for services and checks, an entry's key as it is.
template <class Record>
std::string KeyOf(const Record& record);
std::string Lower(std::string_view text);  // of ASCII letters
std::string NodeScopedKey(std::string_view node, std::string_view id);

enum class TimerKind : char { kSession = 's', kCheck = 'c', kCriticalService = 'r', kLockDelay = 'l', kToken = 't' };
inline std::string TimerName(TimerKind kind, std::string_view key) {
  return std::string(1, static_cast<char>(kind)).append(key);
}

}  // namespace quorate::coord::consul
