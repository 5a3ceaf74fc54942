// Image rebuilds the state of a ZooKeeper server from a snapshot and the transactions after it. Not thread-safe.
//
// ZooKeeper's snapshots are fuzzy: the server keeps running while it writes one, so a snapshot may already contain
// effects of later transactions. Replay is still correct, because each transaction records its result and a create
// replaces any existing znode. Applying the transactions in order therefore always ends in the true state.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "coord/znode/paths.h"
#include "frontend/zookeeper/jute.h"

namespace quorate::server::zookeeper_file {

// Returns the iterator range of all descendants of `path`, in an ordered map that is indexed by path.
template <class Map>
auto DescendantRange(Map& map, std::string_view path) {
  const std::string stem(coord::ChildPrefixOf(path));
  return std::pair(map.upper_bound(stem + '/'), map.lower_bound(stem + static_cast<char>('/' + 1)));
}

// In a snapshot, the ephemeral owner field also encodes container and TTL znodes.
inline constexpr std::int64_t kContainerOwner = INT64_MIN;
inline constexpr std::uint64_t kTtlMark = std::uint64_t{0xff} << 56;
inline constexpr std::uint64_t kTtlBits = (std::uint64_t{1} << 40) - 1;

// Returns the password that ZooKeeper expects for a session. ZooKeeper does not store passwords.
std::string PasswordOf(std::uint64_t session);

// These functions convert to Quorate's representation, in which the open ACL (world:anyone, all permissions) is empty.
void ReadData(frontend::zookeeper::JuteReader& in, coord::ImportedZnode* node);
coord::Acl ReadAcl(frontend::zookeeper::JuteReader& in);

struct LoggedTxn {
  std::int64_t session = 0;
  Revision zxid = 0;
  std::int64_t time = 0;
  frontend::zookeeper::Op op = {};
  std::string_view body;
};

class Image {
 public:
  using Znodes = std::map<std::string, coord::ImportedZnode, std::less<>>;  // Parents sort before their children.

  void ReadSnapshot(frontend::zookeeper::JuteReader& in);  // Reads the part between the header and the checksum.
  bool Apply(const LoggedTxn& txn);                        // Returns false if `txn` is malformed or unknown.
  Status Finalize();  // Call after the last Apply. Validates the tree and recomputes quota usage.

  const Znodes& znodes() const { return znodes_; }
  std::vector<coord::OpenZnodeSession> Sessions() const;

 private:
  void Add(coord::ImportedZnode node);
  coord::ImportedZnode* Find(std::string_view path);
  void ApplyCreate(const LoggedTxn& txn, frontend::zookeeper::JuteReader& in);
  void Delete(std::string_view path, Revision zxid);
  void ApplyUpdate(const LoggedTxn& txn, frontend::zookeeper::JuteReader& in);
  void ApplyCloseSession(const LoggedTxn& txn);
  bool ApplyMulti(const LoggedTxn& txn);
  std::string QuotaUsage(std::string_view path);

  Znodes znodes_;
  std::map<std::int64_t, std::int32_t> session_timeouts_;     // In milliseconds, by session id.
  std::map<std::int64_t, std::set<std::string>> ephemerals_;  // By session id. May include deleted znodes.
};

}  // namespace quorate::server::zookeeper_file
