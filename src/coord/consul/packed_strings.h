// PackedStrings is an immutable list of strings, kept in the form in which rows store it. Copies share their memory.
//
// It holds the tags of services, which checks copy. A std::vector<std::string> would need 32 bytes for an empty tag
// that takes one byte in its row, and would need them again for each check. It may be used on any thread.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <iterator>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/codec.h"

namespace quorate::coord::consul {

class PackedStrings {
 public:
  class Iterator {
   public:
    explicit Iterator(std::string_view encoded) : rest_(encoded) { ++*this; }
    std::string_view operator*() const { return current_; }
    void operator++() { current_ = rest_.GetBytes(); }
    bool operator==(std::default_sentinel_t) const { return !rest_.ok(); }

   private:
    Reader rest_;
    std::string_view current_;
  };

  PackedStrings() = default;
  PackedStrings(const std::vector<std::string>& strings);  // NOLINT(google-explicit-constructor)
  PackedStrings(std::initializer_list<std::string> strings) : PackedStrings(std::vector(strings)) {}

  Iterator begin() const { return Iterator(encoded_.view()); }
  std::default_sentinel_t end() const { return {}; }
  bool empty() const { return count_ == 0; }
  // Returns the size of the strings together with their length prefixes.
  std::size_t bytes() const { return encoded_.size(); }
  friend bool operator==(const PackedStrings&, const PackedStrings&) = default;

  // The encoding is that of std::vector<std::string> in coord/fields.h.
  friend void EncodeField(const PackedStrings& list, Writer* out);
  friend void DecodeField(Reader* in, PackedStrings* list);

 private:
  std::size_t count_ = 0;
  Bytes encoded_;
};

}  // namespace quorate::coord::consul
