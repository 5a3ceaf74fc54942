// Properties holds the KEY=VALUE settings that come from --zookeeper, --consul or zoo.cfg. Each component consumes its
// own keys with the Take methods, so the keys that remain at the end are unknown.
//
// The methods do not return errors. The first error is recorded, and the caller checks status() once at the end. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::server::zookeeper {

class Properties {
 public:
  struct Value {
    std::string text;
    std::string origin;  // "--zookeeper", or "FILE:LINE"
    bool consumed = false;
  };
  using ByKey = std::map<std::string, Value, std::less<>>;

  // Overwrites any earlier value of `key`. The prefix "zookeeper." is removed from the key.
  void Set(std::string_view key, std::string_view text, std::string origin);
  // Sets each item of "KEY=VALUE,...". An item without a key continues the previous value. So does an item whose key
  // has no lower-case letter, such as "OU=x" in a distinguished name.
  void SetAll(std::string_view list, const std::string& origin);

  // Marks `key` as consumed and returns its value, or nullopt if the key is not set.
  std::optional<std::string> Take(std::string_view key);
  // These leave `value` unchanged if the key is not set. TakeNumber() treats "-1" as not set.
  void TakeNumber(std::string_view key, std::uint64_t min, std::uint64_t max, std::uint64_t* value);
  void TakeBool(std::string_view key, bool* value);
  // Records an INVALID_ARGUMENT error about `key`, unless an error is already recorded.
  void Refuse(std::string_view key, const std::string& reason);

  const ByKey& all() const { return values_; }
  const Status& status() const { return status_; }

 private:
  ByKey values_;
  Status status_;
};

}  // namespace quorate::server::zookeeper
