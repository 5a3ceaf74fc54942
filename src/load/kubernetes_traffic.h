// KubernetesTraffic generates the writes that the API servers of a Kubernetes cluster send to etcd, and checks their
// responses. It remembers each object's revision, as an API server's cache does. It has no clock and does no I/O. Not
// thread-safe.
//
// Each object has at most one write in flight, so the result of every write is known in advance. Objects are written in
// turn, so the previous value of an object is always the least recently used one of its kind.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "etcd/rpc.pb.h"

namespace quorate::cli {

enum ResourceKind : std::uint8_t { kNodeLeases, kNodeStatuses, kPods, kClusterEvents };
inline constexpr std::array kResourceKinds = {kNodeLeases, kNodeStatuses, kPods, kClusterEvents};

// One change of an object, as both its writer and each watcher must see it. A stamp is the time at which a value's
// write was planned. It also determines the value's contents.
struct ObjectChange {
  std::string key;
  std::uint64_t stamp = 0;           // Zero for a deletion.
  std::uint64_t previous_stamp = 0;  // Zero for a creation.
  Revision previous_revision = 0;

  bool operator==(const ObjectChange&) const = default;
};

// The sum of the fingerprints of a set of objects identifies the set, whatever the order in which it was built.
std::uint64_t ObjectFingerprint(std::string_view key, Revision revision, std::uint64_t stamp);

struct ObjectWrite {
  ResourceKind kind = kNodeLeases;
  std::uint64_t object = 0;
  std::uint64_t planned_ns = 0;
  bool stale = false;  // The write compares a wrong revision, and must fail.
  ObjectChange change;
};

// A linearizable read, and the version of its object that had been acknowledged before it began.
struct ObjectRead {
  ResourceKind kind = kNodeLeases;
  std::string key;
  Revision revision = 0;
  std::uint64_t stamp = 0;
};

class KubernetesTraffic {
 public:
  // All keys start with `prefix`.
  KubernetesTraffic(std::uint64_t nodes, std::string prefix);

  // Returns the next write that creates the cluster's initial objects, or nullopt after the last one.
  std::optional<ObjectWrite> NextInitialWrite(std::uint64_t now_ns);
  // Returns the time from the start of the load to the next write.
  std::uint64_t NextOffsetNs() const { return OffsetNs(NextKind()); }
  // Returns that write. If every object that it could change has a write in flight, returns nullopt.
  std::optional<ObjectWrite> NextWrite(std::uint64_t start_ns);

  // `lease` is attached to events only.
  std::string Encode(const ObjectWrite& write, std::int64_t lease) const;
  // Checks the response, and makes the object available for its next write.
  Status Finish(const ObjectWrite& write, const etcdserverpb::TxnResponse& response);

  // Returns a read of the object that was acknowledged last, which a stale member is most likely to get wrong.
  std::optional<ObjectRead> NextRead(ResourceKind kind) const;
  Status CheckRead(const ObjectRead& read, const etcdserverpb::RangeResponse& response) const;

  // Returns whether `value` is exactly what a write with its stamp contained.
  bool IsIntact(ResourceKind kind, std::string_view value) const;
  std::string PrefixOf(ResourceKind kind) const;
  std::string IdlePrefix(std::size_t number) const { return prefix_ + "idle-" + std::to_string(number) + "/"; }
  static std::size_t ValueBytes(ResourceKind kind);

 private:
  struct Object {
    std::uint64_t number = 0;
    Revision revision = 0;
    std::uint64_t stamp = 0;
  };
  struct KindState {
    std::uint64_t created = 0;
    std::uint64_t writes = 0;  // Excludes the initial writes.
    std::deque<Object> idle;
  };

  ResourceKind NextKind() const;
  std::uint64_t OffsetNs(ResourceKind kind) const;
  ObjectWrite MakeWrite(ResourceKind kind, const Object& object, std::uint64_t planned_ns) const;
  std::string_view BodyOf(ResourceKind kind, std::uint64_t stamp) const;

  const std::uint64_t nodes_;
  const std::string prefix_;
  const std::string bodies_;  // Each value is its stamp followed by a part of this.
  std::array<KindState, kResourceKinds.size()> kinds_;
};

}  // namespace quorate::cli
