// Writes and reads fields in protobuf's wire format. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec.h"

namespace quorate::client {

enum WireType : std::uint32_t { kVarint = 0, kFixed64 = 1, kLengthDelimited = 2, kFixed32 = 5 };

// MessageWriter builds one encoded message.
class MessageWriter {
 public:
  // Number and Bytes omit a zero or empty value, as proto3 does. Use the Explicit variants for oneof members and
  // repeated fields, which must always be written.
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
  std::int64_t value = 0;       // Set for a varint.
  std::string_view bytes = {};  // Set for a string or a nested message.
};

// Calls `bool on_field(const Field&)` for each field. Returns false if the message is malformed or `on_field` returns
// false.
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
