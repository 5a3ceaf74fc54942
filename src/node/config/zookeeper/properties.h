// Properties: settings by ZooKeeper's names, as `--zookeeper KEY=VALUE` and zoo.cfg give them. Each part of the port
// takes its own out; what is left in the end is nobody's.
//
// For server/zookeeper. Plain values, no thread rule. The first wrong value is kept, and asked for once.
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

  // Over an earlier one. "zookeeper." in front of a key does not count.
  void Set(std::string_view key, std::string_view text, std::string origin);
  // "KEY=VALUE,...". A part without a key goes on with the value before it, and so does a part of a distinguished name.
  void SetAll(std::string_view list, const std::string& origin);

  std::optional<std::string> Take(std::string_view key);
  // Both leave `value` alone if the key is not there.
  void TakeNumber(std::string_view key, std::uint64_t min, std::uint64_t max, std::uint64_t* value);
  void TakeBool(std::string_view key, bool* value);
  void Refuse(std::string_view key, const std::string& reason);

  const ByKey& all() const { return values_; }
  const Status& status() const { return status_; }

 private:
  ByKey values_;
  Status status_;
};

}  // namespace quorate::server::zookeeper
