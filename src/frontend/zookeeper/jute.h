// JuteReader and JuteWriter implement Jute, ZooKeeper's wire encoding. Numbers are big-endian. Strings and lists are
// prefixed with their length, which is -1 for null. A frame is a length followed by that many bytes.
//
// Like Reader in base/codec.h, a JuteReader that has failed stays failed and returns zeros, so callers check ok() once
// at the end. Neither class is thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec.h"
#include "coord/znode/types.h"

namespace quorate::frontend::zookeeper {

using Code = coord::ZnodeCode;

enum class Op : std::int32_t {
  kCloseSession = -11,
  kCreateSession = -10,
  kError = -1,
  kCreate = 1,
  kDelete = 2,
  kExists = 3,
  kGetData = 4,
  kSetData = 5,
  kGetAcl = 6,
  kSetAcl = 7,
  kGetChildren = 8,
  kSync = 9,
  kPing = 11,
  kGetChildren2 = 12,
  kCheck = 13,
  kMulti = 14,
  kCreate2 = 15,
  kReconfig = 16,
  kCheckWatches = 17,
  kRemoveWatches = 18,
  kCreateContainer = 19,
  kDeleteContainer = 20,  // Appears only in ZooKeeper's logs. Clients do not send it.
  kCreateTtl = 21,
  kMultiRead = 22,
  kAuth = 100,
  kSetWatches = 101,
  kSasl = 102,
  kGetEphemerals = 103,
  kGetAllChildrenNumber = 104,
  kSetWatches2 = 105,
  kAddWatch = 106,
  kWhoAmI = 107,
  // ClickHouse Keeper's extensions.
  kFilteredList = 500,
  kCheckNotExists = 501,
  kCreateIfNotExists = 502,
  kRemoveRecursive = 503,
};

inline constexpr std::int32_t kEventXid = -1;
inline constexpr std::int32_t kPingXid = -2;
inline constexpr std::size_t kLengthBytes = 4;
inline constexpr std::size_t kPasswordBytes = 16;

class JuteReader {
 public:
  explicit JuteReader(std::string_view in) : in_(in) {}

  std::uint8_t Byte() { return in_.Get8(); }
  bool Bool() { return Byte() != 0; }
  std::int32_t Int();
  std::int64_t Long() { return static_cast<std::int64_t>(in_.GetOrdered64()); }
  std::optional<std::string_view> Buffer();  // Returns nullopt for null.
  std::string_view String();                 // Fails on null.
  std::vector<std::string_view> Strings();   // Fails on null.
  coord::Acl Acl();                          // Reads null as an empty list.
  coord::ZnodeStat Stat();
  std::optional<Op> NextMultiOp();  // Returns nullopt at the end of the multi.

  bool ok() const { return in_.ok(); }
  std::string_view rest() const { return in_.rest(); }
  void Fail() { in_.Fail(); }

 private:
  Reader in_;
};

// JuteWriter appends to a string.
class JuteWriter {
 public:
  explicit JuteWriter(std::string* out) : out_(*out) {}

  JuteWriter& Bool(bool value);
  JuteWriter& Int(std::int32_t value);
  JuteWriter& Int(Op op) { return Int(static_cast<std::int32_t>(op)); }
  JuteWriter& Int(Code code) { return Int(static_cast<std::int32_t>(code)); }
  JuteWriter& Count(std::size_t count) { return Int(static_cast<std::int32_t>(count)); }
  JuteWriter& Long(std::int64_t value);
  JuteWriter& Buffer(std::optional<std::string_view> bytes);
  JuteWriter& Acl(const coord::Acl& acl);  // Writes an empty ACL as world:anyone.
  JuteWriter& Stat(const coord::ZnodeStat& stat);
  JuteWriter& MultiHeader(Op op, Code code = Code::kOk) { return Int(op).Bool(false).Int(code); }
  JuteWriter& MultiError(Code code) { return Int(Op::kError).Bool(false).Int(code).Int(code); }
  JuteWriter& MultiEnd() { return Int(-1).Bool(true).Int(-1); }

  void Reserve(std::size_t more_bytes) { out_.reserve(out_.size() + more_bytes); }
  // Appends a copy of earlier output.
  void Repeat(std::size_t offset, std::size_t bytes) { out_.append(out_, offset, bytes); }

  // Appends a placeholder for PatchInt or PatchLength, and returns its offset.
  std::size_t ReserveInt() { return Int(0).size() - kLengthBytes; }
  void PatchInt(std::size_t offset, std::size_t number);
  // Sets the placeholder at `offset` to the number of bytes that follow it.
  void PatchLength(std::size_t offset) { PatchInt(offset, size() - offset - kLengthBytes); }
  std::size_t size() const { return out_.size(); }
  void Truncate(std::size_t size) { out_.resize(size); }

 private:
  std::string& out_;
};

}  // namespace quorate::frontend::zookeeper
