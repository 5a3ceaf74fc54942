// Defines the flags of get, put and del, and builds their requests. The lines of a transaction use them too, so that a
// flag means the same there. Any thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_commands/command.h"
#include "etcd/rpc.pb.h"

namespace quorate::cli::etcdctl {

inline constexpr std::string_view kOpenEnd("\0", 1);  // As the end of a range. It is also the smallest key.

inline constexpr Flag kPrefixFlag = {"prefix", FlagType::kSwitch, "false", "select all keys that start with KEY"};
inline constexpr Flag kFromKeyFlag = {"from-key", FlagType::kSwitch, "false",
                                      "select KEY and all later keys, in byte order"};
inline constexpr Flag kAllowEmptyFlag = {"allow-empty", FlagType::kSwitch, "false",
                                         "let an empty KEY select every key, as etcdctl always does"};
inline constexpr Flag kConsistencyFlag = {"consistency", FlagType::kText, "l",
                                          "l for linearizable, or s for serializable (the member's local state)"};

std::vector<Flag> GetFlags();
std::vector<Flag> PutFlags();
std::vector<Flag> DelFlags();

struct KeyInterval {
  std::string key;
  std::string end;
};

// Applies --prefix and --from-key. With either, an empty key selects all keys.
KeyInterval SelectKeys(const Flags& flags, KeyInterval keys);

// The errors of these functions are meant for FailUsage.
Result<KeyInterval> ParseKeyInterval(const Invocation& call, std::string_view command);
Result<bool> IsSerializable(const Flags& flags);
Result<etcdserverpb::RangeRequest> BuildRangeRequest(const Invocation& call);
Result<etcdserverpb::PutRequest> BuildPutRequest(const Invocation& call);
Result<etcdserverpb::DeleteRangeRequest> BuildDeleteRequest(const Invocation& call);

}  // namespace quorate::cli::etcdctl
