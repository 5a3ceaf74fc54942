// Implements `etcdctl txn`. It reads the compares, the success requests and the failure requests from standard input,
// one per line. A blank line ends each of the three sections.
#include <array>
#include <optional>
#include <utility>

#include "base/quantities.h"
#include "cli/data/kv_print.h"
#include "cli/etcd_compat/etcdctl/kv.h"
#include "cli/etcd_compat/etcdctl/show.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/input.h"

namespace quorate::cli::etcdctl {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;

// Uses a separate status code for malformed input, because its exit status differs from that of an invalid request.
Status InputError(const std::string& reason) {
  return Status::FailedPrecondition(reason);
}

int FailInvalidInput(const Status& status) {
  if (status.code() == StatusCode::kFailedPrecondition) return ReportError(kExitInvalidInput, status.message());
  return FailInvalidRequest(status);
}

bool IsBlank(char c) {
  return c == ' ' || c == '\t' || c == '\r';
}

std::string TakeWord(std::string_view* rest) {
  std::size_t end = 0;
  while (end < rest->size() && !IsBlank((*rest)[end])) ++end;
  std::string word(rest->substr(0, end));
  rest->remove_prefix(end);
  return word;
}

// Consumes leading blanks, and returns true if there were any.
bool TakeBlanks(std::string_view* rest) {
  const std::size_t before = rest->size();
  while (!rest->empty() && IsBlank(rest->front())) rest->remove_prefix(1);
  return rest->size() != before;
}

struct Comparison {
  std::string target;
  std::string key;
  std::string op;
  std::string value;
};

// Parses a line of the form TARGET("KEY") OPERATOR "VALUE".
Result<Comparison> ParseComparison(const std::string& line) {
  const std::size_t open = line.find('(');
  if (open == std::string::npos) return InputError("malformed comparison: " + line);
  Comparison comparison;
  comparison.target = line.substr(0, open);
  std::string_view rest = std::string_view(line).substr(open + 1);
  TakeBlanks(&rest);
  std::optional<std::string> value;
  if (const std::optional<std::string> key = TakeQuoted(&rest)) {
    comparison.key = *key;
    if (rest.starts_with(')')) {
      rest.remove_prefix(1);
      if (TakeBlanks(&rest)) comparison.op = TakeWord(&rest);
      if (TakeBlanks(&rest)) value = TakeQuoted(&rest);
    }
  }
  if (value) {
    comparison.value = *value;
    return comparison;
  }
  return InputError("malformed comparison: " + line + "; got " + comparison.target + "(" + GoQuoted(comparison.key) +
                    ") " + comparison.op + " \"\"");
}

Status SetNumericTarget(const std::string& target, std::int64_t number, Compare* compare) {
  if (target == "ver" || target == "version") {
    compare->set_target(Compare::VERSION);
    compare->set_version(number);
  } else if (target == "c" || target == "create") {
    compare->set_target(Compare::CREATE);
    compare->set_create_revision(number);
  } else if (target == "m" || target == "mod") {
    compare->set_target(Compare::MOD);
    compare->set_mod_revision(number);
  } else {
    compare->set_target(Compare::LEASE);
    compare->set_lease(number);
  }
  return Status::Ok();
}

Status ReadCompare(const std::string& line, Compare* compare) {
  constexpr std::array<std::pair<std::string_view, Compare::CompareResult>, 4> kOperators{
      {{"=", Compare::EQUAL}, {"!=", Compare::NOT_EQUAL}, {">", Compare::GREATER}, {"<", Compare::LESS}}};
  constexpr std::string_view kNumericTargets = " ver version c create m mod lease ";
  ASSIGN_OR_RETURN(const Comparison comparison, ParseComparison(line));
  compare->set_key(comparison.key);
  if (comparison.target == "val" || comparison.target == "value") {
    compare->set_target(Compare::VALUE);
    compare->set_value(comparison.value);
  } else if (kNumericTargets.find(" " + comparison.target + " ") == std::string_view::npos) {
    return InputError("malformed comparison: " + line + " (unknown target " + comparison.target + ")");
  } else {
    const Result<std::int64_t> number = ParseInt(comparison.value, comparison.target == "lease" ? 16 : 10);
    if (!number.ok()) return InputError("invalid txn compare request: " + line);
    RETURN_IF_ERROR(SetNumericTarget(comparison.target, *number, compare));
  }
  for (const auto& [op, result] : kOperators) {
    if (comparison.op != op) continue;
    compare->set_result(result);
    return Status::Ok();
  }
  return InputError("malformed comparison: " + line + " (unknown operator " + comparison.op + ")");
}

template <class Request>
Status AssignIfOk(Result<Request> request, Request* out) {
  if (!request.ok()) return request.status();
  *out = *std::move(request);
  return Status::Ok();
}

Status ReadRequest(const std::string& line, RequestOp* op) {
  const std::optional<std::vector<std::string>> words = SplitIntoWords(line);
  if (!words || words->size() < 2) return InputError("invalid txn compare request: " + line);
  const std::string& name = words->front();
  if (name != "get" && name != "put" && name != "del") return InputError("invalid txn request: " + line);
  Flags flags(name == "get" ? GetFlags() : name == "put" ? PutFlags() : DelFlags());
  std::vector<std::string> arguments;
  if (!flags.Parse({words->begin() + 1, words->end()}, &arguments).ok()) {
    return InputError("invalid txn request: " + line);
  }
  if (name == "get") return AssignIfOk(BuildRangeRequest(flags, arguments), op->mutable_request_range());
  if (name == "put") return AssignIfOk(BuildPutRequest(flags, arguments, ""), op->mutable_request_put());
  return AssignIfOk(BuildDeleteRequest(flags, arguments), op->mutable_request_delete_range());
}

// Calls `read` for each input line up to the next blank line.
template <class Read>
Status ReadTxnSection(bool interactive, const char* prompt, Read read) {
  if (interactive) PrintLine(prompt);
  std::fflush(stdout);
  for (;;) {
    const std::optional<Result<std::string>> input = ReadStdinLine();
    if (!input) return InputError("EOF");
    if (!input->ok()) return InputError(input->status().message());
    const std::string line(Trim(**input));
    if (line.empty()) return Status::Ok();
    RETURN_IF_ERROR(read(line));
  }
}

Result<etcdserverpb::TxnRequest> ReadTxn(bool interactive) {
  etcdserverpb::TxnRequest txn;
  RETURN_IF_ERROR(ReadTxnSection(
      interactive, "compares:", [&](const std::string& line) { return ReadCompare(line, txn.add_compare()); }));
  RETURN_IF_ERROR(ReadTxnSection(interactive, "success requests (get, put, del):", [&](const std::string& line) {
    return ReadRequest(line, txn.add_success());
  }));
  RETURN_IF_ERROR(ReadTxnSection(interactive, "failure requests (get, put, del):", [&](const std::string& line) {
    return ReadRequest(line, txn.add_failure());
  }));
  return txn;
}

}  // namespace

std::optional<std::vector<std::string>> SplitIntoWords(std::string_view line) {
  std::vector<std::string> words;
  while (TakeBlanks(&line), !line.empty()) {
    const char first = line.front();
    if (first != '"' && first != '\'') {
      words.push_back(TakeWord(&line));
      continue;
    }
    std::size_t end = 1;
    while (end < line.size() && line[end] != first) end += first == '"' && line[end] == '\\' ? 2 : 1;
    if (end >= line.size()) {
      line.remove_prefix(1);  // Skip an unmatched quote.
      continue;
    }
    std::string_view word = line.substr(0, end + 1);
    line.remove_prefix(end + 1);
    if (first == '\'') {
      words.emplace_back(word.substr(1, word.size() - 2));
    } else if (std::optional<std::string> text = TakeQuoted(&word)) {
      words.push_back(*std::move(text));
    } else {
      return std::nullopt;
    }
  }
  return words;
}

int RunTxn(Invocation& call) {
  if (!call.arguments.empty()) return ReportError(kExitBadArguments, "txn command does not accept argument");
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<etcdserverpb::TxnRequest> txn = ReadTxn(call.flags.GetBool("interactive"));
    if (!txn.ok()) return FailInvalidInput(txn.status());
    return PrintResponse(call, client.Txn(*txn),
                         [&](const auto& response) { Print(response, {.hex = call.connection.hex}); });
  });
}

}  // namespace quorate::cli::etcdctl
