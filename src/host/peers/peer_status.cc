#include "host/peers/peer_status.h"

namespace quorate::host {

void PutDiskNotice(const DiskNotice& notice, Writer& out) {
  out.PutBool(notice.degraded);
  out.PutBool(notice.working);
  out.PutBool(notice.needs_file_probe);
  out.PutVarint(notice.fault_number);
  out.PutVarint(notice.echo);
}

DiskNotice GetDiskNotice(Reader& in) {
  return {in.GetBool(), in.GetBool(), in.GetBool(), in.GetVarint(), in.GetVarint()};
}

void PutPeerStatus(const PeerStatus& status, Writer& out) {
  out.PutVarint(status.sequence);
  out.PutVarint(status.reach.size());
  for (const coord::NodeTag node : status.reach) out.PutVarint(node.value);
  PutDiskNotice(status.disk, out);
  out.PutBool(status.lacks_memory);
  out.PutBool(status.lacks_disk_space);
  out.PutVarint(status.memory_share_bytes);
  out.PutVarint(status.disk_share_bytes);
}

std::optional<PeerStatus> DecodePeerStatus(std::string_view bytes) {
  Reader in(bytes);
  PeerStatus status;
  status.sequence = in.GetVarint();
  for (std::size_t left = in.GetCount(); left > 0; --left) status.reach.insert(NodeId(in.GetVarint()));
  status.disk = GetDiskNotice(in);
  status.lacks_memory = in.GetBool();
  status.lacks_disk_space = in.GetBool();
  status.memory_share_bytes = in.GetVarint();
  status.disk_share_bytes = in.GetVarint();

  if (!in.ok()) return std::nullopt;
  return status;
}

}  // namespace quorate::host
