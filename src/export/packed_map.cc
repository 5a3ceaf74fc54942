#include "export/packed_map.h"

#include <msgpack/pack.hpp>

#include "frontend/consul/input.h"

namespace quorate::cli {
namespace {

// StringStream is the stream that msgpack::packer needs, for a string.
struct StringStream {
  // NOLINTNEXTLINE(readability-identifier-naming,readability-make-member-function-const): the packer requires both.
  void write(const char* data, std::size_t size) { out->append(data, size); }

  std::string* out;
};
using Packer = msgpack::packer<StringStream>;

void PackText(std::string_view bytes, std::string* out) {
  StringStream stream{out};
  Packer(stream).pack_str(static_cast<std::uint32_t>(bytes.size()));
  out->append(bytes);
}

// The JSON scanner bounds the depth of the recursion.
void PackJson(const frontend::consul::Value& value, std::string* out) {
  using frontend::json::Kind;
  StringStream stream{out};
  Packer packer(stream);
  switch (value.kind()) {
    case Kind::kNull:
      packer.pack_nil();
      break;
    case Kind::kFalse:
      packer.pack_false();
      break;
    case Kind::kTrue:
      packer.pack_true();
      break;
    case Kind::kNumber:
      packer.pack_double(value.Double());  // Go reads every JSON number into a float64 too.
      break;
    case Kind::kString:
      PackText(value.Text(), out);
      break;
    case Kind::kArray:
      packer.pack_array(static_cast<std::uint32_t>(value.Items().size()));
      for (const frontend::consul::Value& item : value.Items()) PackJson(item, out);
      break;
    case Kind::kObject:
      packer.pack_map(static_cast<std::uint32_t>(value.Members().size()));
      for (const auto& [name, member] : value.Members()) {
        PackText(name, out);
        PackJson(member, out);
      }
      break;
  }
}

}  // namespace

void PackedMap::AddName(std::string_view name) {
  ++count_;
  PackText(name, &fields_);
}

PackedMap& PackedMap::Text(std::string_view name, std::string_view bytes) {
  AddName(name);
  PackText(bytes, &fields_);
  return *this;
}

PackedMap& PackedMap::Bool(std::string_view name, bool value) {
  return Json(name, value ? "true" : "false");
}

PackedMap& PackedMap::Number(std::string_view name, std::uint64_t value) {
  AddName(name);
  StringStream stream{&fields_};
  Packer(stream).pack_uint64(value);
  return *this;
}

PackedMap& PackedMap::Signed(std::string_view name, std::int64_t value) {
  AddName(name);
  StringStream stream{&fields_};
  Packer(stream).pack_int64(value);
  return *this;
}

PackedMap& PackedMap::Struct(std::string_view name, const PackedMap& value) {
  AddName(name);
  fields_ += value.Encode();
  return *this;
}

PackedMap& PackedMap::Json(std::string_view name, std::string_view json) {
  AddName(name);
  PackJson(frontend::consul::Input(json).root(), &fields_);
  return *this;
}

PackedMap& PackedMap::List(std::string_view name, const coord::consul::Strings& strings) {
  if (strings.empty()) return *this;
  AddName(name);
  StringStream stream{&fields_};
  Packer(stream).pack_array(static_cast<std::uint32_t>(strings.size()));
  for (const std::string& text : strings) PackText(text, &fields_);
  return *this;
}

PackedMap& PackedMap::Structs(std::string_view name, const std::vector<PackedMap>& values) {
  if (values.empty()) return *this;
  AddName(name);
  StringStream stream{&fields_};
  Packer(stream).pack_array(static_cast<std::uint32_t>(values.size()));
  for (const PackedMap& value : values) fields_ += value.Encode();
  return *this;
}

PackedMap& PackedMap::Map(std::string_view name, const coord::consul::Pairs& pairs) {
  PackedMap map;
  for (const coord::consul::Pair& pair : pairs) map.Text(pair.name, pair.value);
  return pairs.empty() ? *this : Struct(name, map);
}

std::string PackedMap::Encode() const {
  std::string encoded;
  StringStream stream{&encoded};
  Packer(stream).pack_map(count_);
  return encoded.append(fields_);
}

}  // namespace quorate::cli
