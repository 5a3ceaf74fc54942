#include "export/zookeeper_requirements.h"

#include <algorithm>

#include "coord/znode/paths.h"
#include "export/writers.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kLengthBytes = 4;
// ZooKeeper writes its snapshots recursively. With Java's default stack, it fails at a few times this depth.
constexpr std::ptrdiff_t kZnodeDepthMax = 2'000;
// ZooKeeper takes this znode for the quota of an empty path, and throws an exception.
constexpr std::string_view kLimitsOfRoot = "/zookeeper/quota/zookeeper_limits";

std::string Abbreviated(std::string_view path) {
  constexpr std::size_t kBytesShown = 200;
  return Printable(path.substr(0, kBytesShown)) + (path.size() > kBytesShown ? "..." : "");
}

}  // namespace

void ZooKeeperRequirements::AddAcl(const coord::Acl& acl) {
  for (const coord::AclEntry& entry : acl) NeedBuffer(entry.id.id.size(), "an id in an ACL", "");
}

void ZooKeeperRequirements::AddZnode(std::string_view path, const coord::Znode& node) {
  NeedBuffer(node.data.size(), "the data of ", path);
  NeedBuffer(path.size(), "the path of ", path);
  if (node.lifetime == coord::Lifetime::kTtl) ++ttl_znodes_;

  // When a session ends, ZooKeeper logs the paths of all its ephemeral znodes in one record.
  if (node.lifetime == coord::Lifetime::kEphemeral) {
    std::uint64_t& record_bytes = ephemeral_path_bytes_[node.owner];
    record_bytes += kLengthBytes + path.size();
    NeedBuffer(record_bytes, "the end of the session that owns ", path);
  }

  if (!unloadable_.empty()) return;
  if (path == kLimitsOfRoot) {
    unloadable_ = path;
  } else if (std::ranges::count(path, '/') > kZnodeDepthMax) {
    unloadable_ = Abbreviated(path) + ", which is more than " + std::to_string(kZnodeDepthMax) + " levels deep";
  }
}

void ZooKeeperRequirements::NeedBuffer(std::uint64_t bytes, std::string_view what, std::string_view path) {
  if (bytes <= buffer_bytes_) return;
  buffer_bytes_ = bytes;
  buffer_reason_ = std::string(what) + Abbreviated(path);
}

Result<std::vector<std::string>> ZooKeeperRequirements::Check() const {
  if (!unloadable_.empty())
    return Status::FailedPrecondition("ZooKeeper cannot start with the znode " + unloadable_ + ". Delete it first");

  std::vector<std::string> needs;
  std::string missing_flags;
  if (buffer_bytes_ > std::min(ZooKeeperTarget().buffer_bytes_max, target_.buffer_bytes_max)) {
    constexpr std::uint64_t kHeaderBytes = 1'024;  // A response or a log record is a little larger than its content.
    const std::string advised = std::to_string(std::max(buffer_bytes_ + kHeaderBytes, target_.buffer_bytes_max));
    needs.push_back("Start ZooKeeper and its Java clients with -Djute.maxbuffer=" + advised + ", or they cannot read " +
                    buffer_reason_ + ".");
    if (buffer_bytes_ > target_.buffer_bytes_max) missing_flags += " --jute-maxbuffer " + advised;
  }
  if (ttl_znodes_ != 0) {
    needs.push_back("Start ZooKeeper with -Dzookeeper.extendedTypesEnabled=true, or it deletes " +
                    CountOf(ttl_znodes_, "znode") + " with a TTL.");
    if (!target_.has_extended_types) missing_flags += " --extended-types";
  }
  if (missing_flags.empty()) return needs;

  std::string message = "ZooKeeper's settings do not fit this data.";
  for (const std::string& step : needs) message += " " + step;
  return Status::FailedPrecondition(message + " To confirm that, export again with" + missing_flags);
}

}  // namespace quorate::cli
