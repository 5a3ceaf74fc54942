#include "frontend/zookeeper/jute.h"

#include <endian.h>

#include <cstring>

namespace quorate::frontend::zookeeper {

std::int32_t JuteReader::Int() {
  return static_cast<std::int32_t>(__builtin_bswap32(in_.Get32()));
}

std::optional<std::string_view> JuteReader::Buffer() {
  const std::int32_t length = Int();
  if (length == -1) return std::nullopt;
  return in_.GetRaw(static_cast<std::uint32_t>(length));
}

std::string_view JuteReader::String() {
  const std::optional<std::string_view> text = Buffer();
  if (!text) Fail();
  return text.value_or("");
}

std::vector<std::string_view> JuteReader::Strings() {
  std::vector<std::string_view> strings;
  std::int32_t remaining = Int();
  if (remaining == -1) Fail();
  for (; remaining > 0 && ok(); --remaining) strings.push_back(String());
  return strings;
}

coord::Acl JuteReader::Acl() {
  coord::Acl acl;
  for (std::int32_t remaining = Int(); remaining > 0 && ok(); --remaining) {
    coord::AclEntry& entry = acl.emplace_back();
    entry.permissions = static_cast<std::uint32_t>(Int());
    entry.id.scheme = Buffer().value_or("");
    entry.id.id = entry.id.scheme == "world" ? String() : Buffer().value_or("");
  }
  return acl;
}

coord::ZnodeStat JuteReader::Stat() {
  return {Long(), Long(), Long(), Long(), Int(), Int(), Int(), Long(), Int(), Int(), Long()};
}

std::optional<Op> JuteReader::NextMultiOp() {
  const auto op = static_cast<Op>(Int());
  const bool done = Bool();
  Int();
  return done || !ok() ? std::nullopt : std::optional(op);
}

JuteWriter& JuteWriter::Bool(bool value) {
  out_.push_back(value ? '\1' : '\0');
  return *this;
}

JuteWriter& JuteWriter::Int(std::int32_t value) {
  const std::uint32_t big_endian = htobe32(static_cast<std::uint32_t>(value));
  out_.append(reinterpret_cast<const char*>(&big_endian), sizeof big_endian);
  return *this;
}

JuteWriter& JuteWriter::Long(std::int64_t value) {
  const std::uint64_t big_endian = htobe64(static_cast<std::uint64_t>(value));
  out_.append(reinterpret_cast<const char*>(&big_endian), sizeof big_endian);
  return *this;
}

JuteWriter& JuteWriter::Buffer(std::optional<std::string_view> bytes) {
  if (!bytes) return Int(-1);
  Count(bytes->size());
  out_.append(*bytes);
  return *this;
}

JuteWriter& JuteWriter::Acl(const coord::Acl& acl) {
  if (acl.empty()) return Count(1).Count(coord::AclEntry::kAll).Buffer("world").Buffer("anyone");
  Count(acl.size());
  for (const coord::AclEntry& entry : acl) Count(entry.permissions).Buffer(entry.id.scheme).Buffer(entry.id.id);
  return *this;
}

[[gnu::flatten]] JuteWriter& JuteWriter::Stat(const coord::ZnodeStat& stat) {
  Long(stat.czxid).Long(stat.mzxid).Long(stat.ctime).Long(stat.mtime);
  Int(stat.version).Int(stat.cversion).Int(stat.aversion);
  return Long(stat.ephemeral_owner).Int(stat.data_length).Int(stat.children).Long(stat.pzxid);
}

void JuteWriter::PatchInt(std::size_t offset, std::size_t number) {
  const std::uint32_t big_endian = htobe32(static_cast<std::uint32_t>(number));
  std::memcpy(&out_[offset], &big_endian, sizeof big_endian);
}

}  // namespace quorate::frontend::zookeeper
