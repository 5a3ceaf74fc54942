#include "coord/znode/rows.h"

#include <utility>

namespace quorate::coord {
namespace {

// The bits of a row's first byte. The format is compact because every znode is kept in memory in this encoding.
constexpr std::uint8_t kLifetimeBits = 0x03;
constexpr std::uint8_t kNullDataBit = 0x04;
constexpr std::uint8_t kChangedBit = 0x08;  // Changed since creation. The row then has mzxid, mtime and the versions.
constexpr std::uint8_t kFormatBits = 0xf0;
constexpr std::uint8_t kZnodeFormat = 0x10;
constexpr std::size_t kTypicalHeaderBytes = 48;

}  // namespace

[[gnu::flatten]] void EncodeZnode(const Znode& node, Writer* out) {
  const bool changed = node.mzxid != node.czxid || node.mtime != node.ctime || node.version != 0 || node.aversion != 0;
  out->Put8(kZnodeFormat | static_cast<std::uint8_t>(node.lifetime) | (node.null_data ? kNullDataBit : 0) |
            (changed ? kChangedBit : 0));
  out->PutSigned(node.czxid);
  out->PutSigned(node.ctime);
  out->PutVarint(node.acl);
  if (changed) {
    out->PutSigned(node.mzxid);
    out->PutSigned(node.mtime);
    out->PutSigned(node.version);
    out->PutSigned(node.aversion);
  }
  if (node.lifetime == Lifetime::kEphemeral) out->PutSigned(node.owner);
  if (node.lifetime == Lifetime::kTtl) {
    out->PutVarint(node.ttl_ms);
    out->PutVarint(node.written_ms);
  }
  out->PutRaw(node.data);
}

std::string EncodeZnode(const Znode& node) {
  Writer out(kTypicalHeaderBytes + node.data.size());
  EncodeZnode(node, &out);
  return std::move(out).Take();
}

[[gnu::flatten]] std::optional<Znode> DecodeZnode(std::string_view row) {
  Reader in(row);
  const std::uint8_t head = in.Get8();
  Znode node;
  node.lifetime = static_cast<Lifetime>(head & kLifetimeBits);
  node.null_data = (head & kNullDataBit) != 0;
  node.mzxid = node.czxid = in.GetSigned();
  node.mtime = node.ctime = in.GetSigned();
  node.acl = in.GetVarint();
  if ((head & kChangedBit) != 0) {
    node.mzxid = in.GetSigned();
    node.mtime = in.GetSigned();
    node.version = static_cast<std::int32_t>(in.GetSigned());
    node.aversion = static_cast<std::int32_t>(in.GetSigned());
  }
  if (node.lifetime == Lifetime::kEphemeral) node.owner = in.GetSigned();
  if (node.lifetime == Lifetime::kTtl) {
    node.ttl_ms = in.GetVarint();
    node.written_ms = in.GetVarint();
  }
  node.data = in.rest();
  return in.ok() && (head & kFormatBits) == kZnodeFormat ? std::optional(node) : std::nullopt;
}

}  // namespace quorate::coord
