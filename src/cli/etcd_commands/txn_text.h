// Parses the text of a transaction, as `txn` reads it:
//
//   mod("greeting") > "0"          The compares: version, create, mod, value or lease, with =, !=, < or >.
//   value("greeting") = "hello"
//                                  A blank line ends each section.
//   put greeting "good morning"    The requests that run if every compare holds: get, put and del with their flags.
//   get greeting
//
//   put greeting "hello"           The requests that run otherwise.
//
// A "..." string has Go's escapes, a '...' string has none, and a line that starts with # is a comment.
//
// With `as_etcdctl`, the parser fails where etcdctl fails, and in its words. Otherwise, a compare needs neither quotes
// nor blanks, a string may be part of a word as in a shell, and the last sections may be missing. But what etcdctl
// would drop in silence is then an error. Not thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "etcd/rpc.pb.h"

namespace quorate::cli::etcdctl {

struct TxnInput {
  std::function<std::optional<Result<std::string>>()> read_line;  // Returns nullopt at the end of the input.
  bool as_etcdctl = false;
  bool interactive = false;  // Prints a prompt before each section, and reads nothing after the last one.
};

// The errors are meant for FailUsage.
Result<etcdserverpb::TxnRequest> ReadTxn(const TxnInput& input);

// Splits a line of a transaction or of an interactive watch into words.
Result<std::vector<std::string>> SplitIntoWords(std::string_view line, bool as_etcdctl);

}  // namespace quorate::cli::etcdctl
