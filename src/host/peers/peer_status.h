// PeerStatus is the one message in which a node tells a peer about its own condition: whom it reaches, how its disk is,
// and whether it has capacity. spaces::PeerRouter sends it, and enters it into the receiver's PeerTable.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>

#include "base/codec.h"
#include "coord/space/types.h"

namespace quorate::host {

struct NodeCapacity {
  bool is_reachable = false;
  bool lacks_memory = false;
  bool lacks_disk_space = false;
  // While the node lacks a resource, a space that uses less of it than this may still grow. See SpaceShareBytes.
  std::uint64_t memory_share_bytes = 0;
  std::uint64_t disk_share_bytes = 0;

  bool is_full() const { return lacks_memory || lacks_disk_space; }
  friend bool operator==(const NodeCapacity&, const NodeCapacity&) = default;
};

// spaces/health/disk_monitor.h explains the exchange.
struct DiskNotice {
  bool degraded = false;
  bool working = false;            // See spaces::DiskState::IsWorking.
  bool needs_file_probe = false;   // A sync of the log is not enough evidence for the sender's fault.
  std::uint64_t fault_number = 0;  // Zero if the sender has no fault at present.
  std::uint64_t echo = 0;          // The latest fault of the receiver after which the sender has probed its disk.

  friend bool operator==(const DiskNotice&, const DiskNotice&) = default;
};

struct PeerStatus {
  std::uint64_t sequence = 0;      // Counts from 1 on each link, so that the receiver can drop an overtaken message.
  std::set<coord::NodeTag> reach;  // The peers that the sender hears.
  DiskNotice disk;
  bool lacks_memory = false;
  bool lacks_disk_space = false;
  std::uint64_t memory_share_bytes = 0;
  std::uint64_t disk_share_bytes = 0;

  friend bool operator==(const PeerStatus&, const PeerStatus&) = default;
};

void PutDiskNotice(const DiskNotice& notice, Writer& out);
DiskNotice GetDiskNotice(Reader& in);  // The caller checks in.ok().

void PutPeerStatus(const PeerStatus& status, Writer& out);
// Returns nullopt if `bytes` are malformed. Bytes after the known fields are ignored, so that a later version can add
// fields.
std::optional<PeerStatus> DecodePeerStatus(std::string_view bytes);

}  // namespace quorate::host
