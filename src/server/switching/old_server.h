// OldServer is what a switch in place needs from the server that it replaces on this host: its log, the conversion of
// its data, and a way to keep it from starting again. etcd_server.cc and zookeeper_server.cc implement it.
//
// The methods block on disk I/O. They are for one thread, except where noted. `disk` is the member's data directory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "backup/etcd/history_digest.h"
#include "base/result.h"
#include "env/disk.h"
#include "lifecycle/lineage.h"
#include "node/config/config.h"
#include "node/process/switch_pause.h"
#include "server/switching/log_election.h"

namespace quorate::server::switching {

struct Conversion {
  etcd_file::HistoryDigest digest;  // The members compare it. It has no entries for ZooKeeper.
  std::vector<RenewedClaim> claims;
};

class OldServer {
 public:
  struct Description {
    SwitchPoint::From kind;
    std::string name;           // "etcd" or "ZooKeeper"
    std::string directory;      // Its data directory.
    std::string lock_out_file;  // The name of the file that keeps it from starting.
    std::string way_back;       // A sentence that points to the guide.
    std::string rejoin_advice;  // A sentence for a member that has switched, and has then lost Quorate's files.
  };
  // What Open has read.
  struct Log {
    ClusterId cluster;  // Members take part in the same switch only if this is equal.
    LogSummary summary;
    LogEnd committed;  // A lower bound. A field is zero if it is unknown.
  };

  virtual ~OldServer() = default;

  // These four need no Open.
  virtual Description Describe() const = 0;
  virtual bool HoldsData(const env::Disk& disk) const = 0;
  virtual bool IsLockedOut(const env::Disk& disk) const = 0;
  // Returns true if the old server still runs on the member with this peer address. `tls` may be null. Any thread.
  virtual bool RunsAt(const HostPort& peer, const std::shared_ptr<env::TlsContext>& tls) const = 0;

  // Reads the log of the stopped server. Fails if the member cannot be switched, whatever its data is.
  virtual Result<Log> Open() = 0;
  // Like Open, but the server may be running. `scratch` is an empty directory for copies of its files. Only
  // UNAVAILABLE and RESOURCE_EXHAUSTED leave open whether the member can be switched.
  virtual Result<Log> OpenWhileRunning(const std::string& scratch) = 0;
  // Makes the old server refuse to start. It is durable when this returns, and may be called again.
  virtual Status LockOut(env::Disk& disk) = 0;

  // The remaining methods REQUIRE an open log.

  // Returns the size of the data as Quorate stores it, roughly.
  virtual std::uint64_t DataBytes() const = 0;
  // Builds a member's files from the whole log, in the subfolder kConvertedFolder of `folder`. For a member that is no
  // voter, it only checks the data. With `as_new_cluster`, the result is the only member of a new cluster.
  virtual Result<Conversion> Convert(const std::string& folder, bool as_new_cluster) const = 0;
  // Shows the states of other members. Returns true if an earlier conversion is outdated by what they say.
  virtual bool LearnFrom(const std::vector<SwitchState>& others) = 0;
  // Fails if this member must not give up its data for that of the chosen log. `chosen` has the current members.
  virtual Status CheckMayJoin(const env::Disk& disk, const LogSummary& chosen) const = 0;
  virtual std::string DescribeRecord(store::RecordKey at) const = 0;  // For an entry of the digest.
};

// The objects refer to `config`.
std::unique_ptr<OldServer> MakeEtcdServer(const ServeConfig& config);
std::unique_ptr<OldServer> MakeZooKeeperServer(const ServeConfig& config);
// Returns ZooKeeper if a zoo.cfg defines the members and leaves its data to the switch. Otherwise returns etcd.
std::unique_ptr<OldServer> OldServerOf(const ServeConfig& config);

// ZooKeeper has no cluster id. Returns the one with which its servers ask for each other's states.
ClusterId ZooKeeperSwitchId(const ServeConfig& config);

}  // namespace quorate::server::switching
