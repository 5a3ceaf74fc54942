// Implements etcdctl's key commands. The flags and request builders of get, put and del are exposed because `txn`
// parses its input lines with them. Not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_compat/etcdctl/program.h"
#include "etcd/rpc.pb.h"

namespace quorate::cli::etcdctl {

inline constexpr Flag kConsistencyFlag = {
    "consistency", FlagType::kText, "l",
    "set the consistency: l for linearizable, or s for serializable (the member's local state)"};
Result<bool> IsSerializable(const Flags& flags);

std::vector<Flag> GetFlags();
std::vector<Flag> PutFlags();
std::vector<Flag> DelFlags();

// The builders return INVALID_ARGUMENT for bad arguments, and UNIMPLEMENTED for an unknown sort or consistency option.
Result<etcdserverpb::RangeRequest> BuildRangeRequest(const Flags& flags, const std::vector<std::string>& arguments);
Result<etcdserverpb::DeleteRangeRequest> BuildDeleteRequest(const Flags& flags,
                                                            const std::vector<std::string>& arguments);
// `value` is used if `arguments` contains only the key.
Result<etcdserverpb::PutRequest> BuildPutRequest(const Flags& flags, const std::vector<std::string>& arguments,
                                                 const std::string& value);
// Prints an error from one of the builders, and returns the matching exit status.
int FailInvalidRequest(const Status& status);

int GetKeys(Invocation& call);
int PutKey(Invocation& call);
int DeleteKeys(Invocation& call);
int CompactKeys(Invocation& call);
int RunTxn(Invocation& call);     // txn.cc
int WatchKeys(Invocation& call);  // watch.cc

// Splits an input line of `txn` or of an interactive watch into words. A word is a "..." string with escapes, a '...'
// string, or a run of non-blank characters. Returns nullopt if a "..." string has an invalid escape.
std::optional<std::vector<std::string>> SplitIntoWords(std::string_view line);  // txn.cc

}  // namespace quorate::cli::etcdctl
