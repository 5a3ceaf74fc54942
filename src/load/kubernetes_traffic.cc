#include "load/kubernetes_traffic.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/hex.h"
#include "load/fill.h"
#include "load/stamp.h"

namespace quorate::cli {
namespace {

struct ResourceProfile {
  std::string_view name;
  std::uint64_t objects_per_node;
  double seconds_between_writes;  // For one node.
  std::size_t value_bytes;
};
constexpr std::array<ResourceProfile, kResourceKinds.size()> kResourceProfiles = {{
    {"leases", 1, 10, 500},
    {"minions", 1, 300, 20'000},
    {"pods", 9, 40, 10'000},
    {"events", 0, 100, 1'000},
}};

constexpr std::uint64_t kPodCycle = 5;  // One pod write in five creates a pod, and one deletes a pod.
constexpr std::uint64_t kStaleCycle = 100;
constexpr std::uint64_t kStalePosition = 97;  // An update in the pod cycle, so the number of pods stays constant.
constexpr std::uint64_t kNamespaces = 1'000;
constexpr std::size_t kBodyOffsets = 4 << 20;
constexpr std::size_t kBodyBytesMax = 20'000;

// Spreads consecutive numbers over all 64 bits.
std::uint64_t Scatter(std::uint64_t number) {
  return number * 0x9e3779b97f4a7c15;
}

// Repeats each run of random bytes three times, so that any part can be compressed to about a third.
std::string MakeCompressibleBodies() {
  constexpr std::size_t kRunBytes = 48;
  const std::string noise = FillValue(1, 0, kBodyOffsets);
  std::string bodies;
  for (std::size_t at = 0; bodies.size() < kBodyOffsets + kBodyBytesMax; at += kRunBytes) {
    for (int copy = 0; copy < 3; ++copy) bodies.append(noise, at, kRunBytes);
  }
  return bodies;
}

}  // namespace

std::uint64_t ObjectFingerprint(std::string_view key, Revision revision, std::uint64_t stamp) {
  if (stamp == 0) return 0;  // The object does not exist.
  return (std::hash<std::string_view>()(key) ^ Scatter(static_cast<std::uint64_t>(revision))) * (2 * stamp + 1);
}

KubernetesTraffic::KubernetesTraffic(std::uint64_t nodes, std::string prefix)
    : nodes_(nodes), prefix_(std::move(prefix)), bodies_(MakeCompressibleBodies()) {}

std::size_t KubernetesTraffic::ValueBytes(ResourceKind kind) {
  return kResourceProfiles.at(kind).value_bytes;
}

std::string KubernetesTraffic::PrefixOf(ResourceKind kind) const {
  return prefix_ + std::string(kResourceProfiles.at(kind).name) + "/";
}

std::string_view KubernetesTraffic::BodyOf(ResourceKind kind, std::uint64_t stamp) const {
  return std::string_view(bodies_).substr((Scatter(stamp) >> 32) % kBodyOffsets, ValueBytes(kind) - kStampBytes);
}

bool KubernetesTraffic::IsIntact(ResourceKind kind, std::string_view value) const {
  return value.size() == ValueBytes(kind) && value.substr(kStampBytes) == BodyOf(kind, StampOf(value));
}

std::uint64_t KubernetesTraffic::OffsetNs(ResourceKind kind) const {
  const double interval_ns = kResourceProfiles.at(kind).seconds_between_writes * 1e9 / static_cast<double>(nodes_);
  return static_cast<std::uint64_t>(static_cast<double>(kinds_.at(kind).writes) * interval_ns);
}

ResourceKind KubernetesTraffic::NextKind() const {
  return std::ranges::min(kResourceKinds, {}, [this](ResourceKind kind) { return OffsetNs(kind); });
}

ObjectWrite KubernetesTraffic::MakeWrite(ResourceKind kind, const Object& object, std::uint64_t planned_ns) const {
  std::string key = PrefixOf(kind);
  if (kind == kPods || kind == kClusterEvents) key += "namespace-" + std::to_string(object.number % kNamespaces) + "/";
  key += "object-" + Hex(Scatter(object.number), 16);
  return {kind, object.number, planned_ns, false, {std::move(key), planned_ns, object.stamp, object.revision}};
}

std::optional<ObjectWrite> KubernetesTraffic::NextInitialWrite(std::uint64_t now_ns) {
  // Leases come last, because in a running cluster they are the most recently written objects.
  for (const ResourceKind kind : {kPods, kNodeStatuses, kNodeLeases}) {
    std::uint64_t& created = kinds_.at(kind).created;
    if (created < nodes_ * kResourceProfiles.at(kind).objects_per_node) return MakeWrite(kind, {created++}, now_ns);
  }
  return std::nullopt;
}

std::optional<ObjectWrite> KubernetesTraffic::NextWrite(std::uint64_t start_ns) {
  const ResourceKind kind = NextKind();
  KindState& state = kinds_.at(kind);
  Object object;
  if (kind == kClusterEvents || (kind == kPods && state.writes % kPodCycle == 0)) {
    object.number = state.created++;
  } else if (state.idle.empty()) {
    return std::nullopt;
  } else {
    object = state.idle.front();
    state.idle.pop_front();
  }
  ObjectWrite write = MakeWrite(kind, object, start_ns + OffsetNs(kind));
  write.stale = state.writes % kStaleCycle == kStalePosition;
  if (kind == kPods && state.writes % kPodCycle == kPodCycle - 1) write.change.stamp = 0;
  ++state.writes;
  return write;
}

std::optional<ObjectRead> KubernetesTraffic::NextRead(ResourceKind kind) const {
  if (kinds_.at(kind).idle.empty()) return std::nullopt;
  const Object& object = kinds_.at(kind).idle.back();
  return ObjectRead{kind, MakeWrite(kind, object, 0).change.key, object.revision, object.stamp};
}

// Each object rests for ten seconds between writes, and a pod for minutes. So a slow read may see a newer version, but
// it times out before the object is deleted.
Status KubernetesTraffic::CheckRead(const ObjectRead& read, const etcdserverpb::RangeResponse& response) const {
  if (response.kvs_size() != 1) return Status::DataLoss("a read missed an object");
  const mvccpb::KeyValue& found = response.kvs(0);
  const std::uint64_t stamp = StampOf(found.value());
  const bool is_current = found.mod_revision() == read.revision
                              ? stamp == read.stamp
                              : found.mod_revision() > read.revision && stamp > read.stamp;
  if (is_current && found.key() == read.key && IsIntact(read.kind, found.value())) return {};
  return Status::DataLoss("a read returned a stale or wrong object");
}

std::string KubernetesTraffic::Encode(const ObjectWrite& write, std::int64_t lease) const {
  const ObjectChange& change = write.change;
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_key(change.key);
  compare.set_mod_revision(write.stale ? 1 : change.previous_revision);  // No write has revision 1.
  if (change.stamp == 0) {
    txn.add_success()->mutable_request_delete_range()->set_key(change.key);
  } else {
    etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
    put.set_key(change.key);
    put.set_value(Hex(change.stamp, kStampBytes).append(BodyOf(write.kind, change.stamp)));
    if (write.kind == kClusterEvents) put.set_lease(lease);
  }
  if (change.previous_revision != 0) txn.add_failure()->mutable_request_range()->set_key(change.key);
  return txn.SerializeAsString();
}

Status KubernetesTraffic::Finish(const ObjectWrite& write, const etcdserverpb::TxnResponse& response) {
  const ObjectChange& change = write.change;
  if (response.succeeded() == write.stale)
    return Status::DataLoss(write.stale ? "a write with a stale revision succeeded" : "a valid write failed");
  if (write.kind == kClusterEvents || change.stamp == 0) return {};
  if (!write.stale) {
    kinds_.at(write.kind).idle.push_back({write.object, response.header().revision(), change.stamp});
    return {};
  }
  kinds_.at(write.kind).idle.push_back({write.object, change.previous_revision, change.previous_stamp});
  if (response.responses_size() != 1 || response.responses(0).response_range().kvs_size() != 1)
    return Status::DataLoss("a stale write did not return the current object");
  const mvccpb::KeyValue& current = response.responses(0).response_range().kvs(0);
  const bool is_current = current.mod_revision() == change.previous_revision &&
                          StampOf(current.value()) == change.previous_stamp && IsIntact(write.kind, current.value());
  return is_current ? Status() : Status::DataLoss("a stale write returned a wrong object");
}

}  // namespace quorate::cli
