// Image: the state of a ZooKeeper server, made of a snapshot and the transactions after it.
//
// Filled by ServerFiles. Plain values. A snapshot is written while the server goes on, so it may hold effects of the
// transactions after its zxid. Each of those states its result, and a creation begins its znode anew: applied in order
// they end at the true state, whatever the snapshot had seen of them.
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

namespace quorate::cli::zookeeper {

// The part of a map by paths that is below `path`.
template <class Map>
auto DescendantRange(Map& map, std::string_view path) {
  const std::string stem(coord::ChildPrefixOf(path));
  return std::pair(map.upper_bound(stem + '/'), map.lower_bound(stem + static_cast<char>('/' + 1)));
}

// Both leave what they read in the form that the cluster keeps.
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
  using Znodes = std::map<std::string, coord::ImportedZnode, std::less<>>;  // so parents come first

  void ReadSnapshot(frontend::zookeeper::JuteReader& in);  // between header and checksum
  bool Apply(const LoggedTxn& txn);                        // false: it cannot be read
  Status Finalize();                                       // after the last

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
  std::map<std::int64_t, std::int32_t> session_timeouts_;     // of the sessions
  std::map<std::int64_t, std::set<std::string>> ephemerals_;  // their ephemerals, and some that are gone
};

}  // namespace quorate::cli::zookeeper
