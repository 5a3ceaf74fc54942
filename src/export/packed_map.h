// PackedMap builds the MessagePack encoding of a Go struct or map, in the form that Consul decodes. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "coord/consul/records.h"

namespace quorate::cli {

class PackedMap {
 public:
  PackedMap& Text(std::string_view name, std::string_view bytes);  // Also for byte slices.
  PackedMap& Bool(std::string_view name, bool value);
  PackedMap& Number(std::string_view name, std::uint64_t value);
  PackedMap& Signed(std::string_view name, std::int64_t value);
  PackedMap& Struct(std::string_view name, const PackedMap& value);
  PackedMap& Json(std::string_view name, std::string_view json);  // Converts a JSON value.

  // These three leave out an empty value, which Go then reads as nil.
  PackedMap& List(std::string_view name, const coord::consul::Strings& strings);
  PackedMap& Structs(std::string_view name, const std::vector<PackedMap>& values);
  PackedMap& Map(std::string_view name, const coord::consul::Pairs& pairs);

  template <class Record>
  PackedMap& Indexes(const Record& record) {
    return Number("CreateIndex", record.create_index).Number("ModifyIndex", record.modify_index);
  }

  std::string Encode() const;

 private:
  void AddName(std::string_view name);

  std::string fields_;
  std::uint32_t count_ = 0;
};

}  // namespace quorate::cli
