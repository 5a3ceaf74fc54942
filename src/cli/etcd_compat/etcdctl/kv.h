// etcdctl's commands about keys. get, put and del are also the lines of a transaction, so their flags stand here once.
// Thread rule: one thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_compat/etcdctl/program.h"
#include "etcd/rpc.pb.h"

namespace quorate::cli::etcdctl {

std::vector<Flag> GetFlags();
std::vector<Flag> PutFlags();
std::vector<Flag> DelFlags();

// INVALID_ARGUMENT: the arguments are wrong; UNIMPLEMENTED: a flag's value is. See RefuseRequest.
Result<etcdserverpb::RangeRequest> BuildRangeRequest(const Flags& flags, const std::vector<std::string>& arguments);
Result<etcdserverpb::DeleteRangeRequest> BuildDeleteRequest(const Flags& flags,
                                                            const std::vector<std::string>& arguments);
// `value`: what stands for one that is not among the arguments.
Result<etcdserverpb::PutRequest> BuildPutRequest(const Flags& flags, const std::vector<std::string>& arguments,
                                                 const std::string& value);
int FailInvalidRequest(const Status& status);

int GetKeys(Invocation& call);
int PutKey(Invocation& call);
int DeleteKeys(Invocation& call);
int CompactKeys(Invocation& call);
int RunTxn(Invocation& call);     // txn.cc
int WatchKeys(Invocation& call);  // watch.cc

// A line's words, as txn and an interactive watch split it: "..." with escapes, '...', and what has no blanks.
// Nothing: a word in "..." cannot be read.
std::optional<std::vector<std::string>> SplitIntoWords(std::string_view line);  // txn.cc

}  // namespace quorate::cli::etcdctl
