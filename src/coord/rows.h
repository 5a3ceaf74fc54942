// Encodes and decodes the rows of small tables. A row's value is a format version followed by fields in the encoding of
// coord/fields.h.
//
// These bytes are stored on disk. The functions may be called from any thread.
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
// Returns nullopt if the row is damaged or has an unknown format version.
template <class Value>
std::optional<Value> DecodeFieldsRow(std::string_view row) {
  BodyReader in(row);
  const bool known_version = in.Get8() == kFieldsRowVersion;
  Value value{};
  DecodeField(&in, &value);
  return known_version && in.Done() ? std::optional(std::move(value)) : std::nullopt;
}

// Encodes `number` for use in a row key, so that the keys sort in numeric order.
inline std::string OrderedNumber(std::uint64_t number) {
  Writer out;
  out.PutOrdered64(number);
  return std::move(out).Take();
}

}  // namespace quorate::coord
