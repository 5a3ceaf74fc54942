// Encodes and decodes the two notices in which version 0.9.0 reports its disk and its capacity. host::PeerStatus has
// replaced them. PeerRouter uses them below kPeerStatusLevel, with the peers that have sent no PeerStatus.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "host/peers/peer_status.h"
#include "spaces/replicas/peer_router.h"

namespace quorate::spaces {

inline constexpr std::uint32_t kPeerStatusLevel = 13;
inline constexpr std::uint8_t kOlderDiskNoticeMark = 'd';  // The first byte of a heartbeat's body.

inline std::array<Writer, 2> EncodeOlderNotices(const host::PeerStatus& status) {
  Writer disk = PeerRouter::NewFrame(Channel::kHeartbeat);
  disk.Put8(kOlderDiskNoticeMark);
  host::PutDiskNotice(status.disk, disk);

  Writer capacity = PeerRouter::NewFrame(Channel::kCapacity);
  capacity.PutBool(status.lacks_memory);
  capacity.PutBool(status.lacks_disk_space);
  return {std::move(disk), std::move(capacity)};
}

inline std::optional<host::DiskNotice> DecodeOlderDiskNotice(std::string_view body) {
  Reader in(body);
  if (in.Get8() != kOlderDiskNoticeMark) return std::nullopt;
  const host::DiskNotice notice = host::GetDiskNotice(in);
  return in.ok() ? std::optional(notice) : std::nullopt;
}

inline std::optional<host::NodeCapacity> DecodeOlderCapacityNotice(std::string_view body) {
  Reader in(body);
  const host::NodeCapacity capacity{false, in.GetBool(), in.GetBool()};
  return in.ok() ? std::optional(capacity) : std::nullopt;
}

}  // namespace quorate::spaces
