// The fields of protobuf's wire format, written and read. For wire.cc and lock_wire.cc. Thread rule: pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec.h"

namespace quorate::client {

enum WireType : std::uint32_t { kVarint = 0, kFixed64 = 1, kLengthDelimited = 2, kFixed32 = 5 };

// One message on its way out.
class MessageWriter {
 public:
  // Without a value on the wire a field is zero or empty; one of several that exclude each other must be there.
  MessageWriter& Number(std::uint32_t field, std::int64_t value) {
    return value == 0 ? *this : ExplicitNumber(field, value);
  }
  MessageWriter& Bytes(std::uint32_t field, std::string_view value) {
    return value.empty() ? *this : ExplicitBytes(field, value);
  }
  MessageWriter& ExplicitNumber(std::uint32_t field, std::int64_t value) {
    out_.PutVarint(field << 3 | kVarint);
    out_.PutVarint(static_cast<std::uint64_t>(value));
    return *this;
  }
  MessageWriter& ExplicitBytes(std::uint32_t field, std::string_view value) {
    out_.PutVarint(field << 3 | kLengthDelimited);
    out_.PutBytes(value);
    return *this;
  }
  std::string Take() { return std::move(out_).Take(); }

 private:
  Writer out_;
};

struct Field {
  std::uint64_t number = 0;
  std::int64_t value = 0;       // of a varint
  std::string_view bytes = {};  // of a string or a message
};

// Calls on_field(const Field&) -> bool for each; false: it cannot be read.
template <class OnField>
bool ForEachField(std::string_view message, OnField on_field) {
  Reader reader(message);
  while (reader.ok() && !reader.AtEnd()) {
    const std::uint64_t tag = reader.GetVarint();
    Field field{tag >> 3};
    switch (tag & 7) {
      case kVarint:
        field.value = static_cast<std::int64_t>(reader.GetVarint());
        break;
      case kFixed64:
        reader.Get64();
        break;
      case kLengthDelimited:
        field.bytes = reader.GetBytes();
        break;
      case kFixed32:
        reader.Get32();
        break;
      default:
        return false;
    }
    if (!reader.ok() || field.number == 0 || !on_field(field)) return false;
  }
  return reader.ok();
}

}  // namespace quorate::client
