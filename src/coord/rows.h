// Rows of small tables whose value is a format version and fields, as coord/fields.h writes them.
//
// For the families of coord/, and for restores. Plain functions, any thread. These bytes are on disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "coord/fields.h"

namespace quorate::coord {

inline constexpr std::uint8_t kFieldsRowVersion = 1;

template <class Value>
std::string EncodeFieldsRow(const Value& value) {
  Writer out;
  out.Put8(kFieldsRowVersion);
  EncodeField(value, &out);
  return std::move(out).Take();
}
template <class Value>
std::optional<Value> DecodeFieldsRow(std::string_view row) {
  const Bytes memory = Bytes::Copy(row);
  BodyReader in(memory);
  const bool known_version = in.Get8() == kFieldsRowVersion;
  Value value{};
  DecodeField(&in, &value);
  return known_version && in.Done() ? std::optional(std::move(value)) : std::nullopt;
}

// As the rest of a key.
inline std::string OrderedNumber(std::uint64_t number) {
  Writer out;
  out.PutOrdered64(number);
  return std::move(out).Take();
}

}  // namespace quorate::coord
