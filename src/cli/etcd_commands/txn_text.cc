#include "cli/etcd_commands/txn_text.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "base/quantities.h"
#include "cli/etcd_commands/key_requests.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/output.h"

namespace quorate::cli::etcdctl {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;

constexpr std::string_view kBlanks = " \t\r";
constexpr std::string_view kQuotes = "\"'";
constexpr const char* kCompareAdvice =
    "expected a compare such as: mod(\"key\") > \"0\"  (a blank line ends the compares, also when there is none)";

// Malformed input has a status code of its own, because etcdctl's exit status differs from that of a bad request.
Status InputError(const std::string& reason) {
  return {StatusCode::kOutOfRange, reason};
}

std::string_view TakeFirst(std::string_view* rest, std::size_t count) {
  const std::string_view taken = rest->substr(0, count);
  rest->remove_prefix(taken.size());
  return taken;
}

// Returns true if there were any blanks.
bool TakeBlanks(std::string_view* rest) {
  return !TakeFirst(rest, rest->find_first_not_of(kBlanks)).empty();
}

// `text` starts with a quote. Returns the length of that string with both quotes, or zero if it has no end.
std::size_t QuotedLength(std::string_view text) {
  for (std::size_t end = 1; end < text.size(); ++end) {
    if (text[end] == text.front()) return end + 1;
    if (text[end] == '\\' && text.front() == '"') ++end;
  }
  return 0;
}

Result<std::string> TakeString(std::string_view* rest) {
  const std::string_view quoted = TakeFirst(rest, QuotedLength(*rest));
  if (quoted.empty()) return InputError(std::string("no closing ") + rest->front());
  if (quoted.front() == '\'') return std::string(quoted.substr(1, quoted.size() - 2));

  std::string_view unread = quoted;
  std::optional<std::string> text = TakeQuoted(&unread);
  if (!text) return InputError("invalid escape in " + std::string(quoted));
  return *std::move(text);
}

// Takes everything up to a blank or to one of `stops`, outside of quotes.
Result<std::string> TakeShellWord(std::string_view* rest, std::string_view stops = {}) {
  std::string word;
  while (!rest->empty() && !kBlanks.contains(rest->front()) && !stops.contains(rest->front())) {
    if (kQuotes.contains(rest->front())) {
      ASSIGN_OR_RETURN(const std::string text, TakeString(rest));
      word += text;
    } else {
      word += TakeFirst(rest, 1);
    }
  }
  return word;
}

struct Comparison {
  std::string target;
  std::string key;
  std::string op;
  std::string value;
};

// Parses TARGET("KEY") OPERATOR "VALUE".
Result<Comparison> ParseComparison(const std::string& line, bool as_etcdctl) {
  std::string_view rest = line;
  Comparison parsed;
  parsed.target = TakeFirst(&rest, rest.find('('));
  if (TakeFirst(&rest, 1).empty()) return InputError(as_etcdctl ? "malformed comparison: " + line : kCompareAdvice);
  TakeBlanks(&rest);

  if (as_etcdctl) {
    // etcdctl scans the format `%q) %s %q`, and its error shows how far it has come.
    const std::optional<std::string> key = TakeQuoted(&rest);
    parsed.key = key.value_or("");
    const bool has_operator = key && TakeFirst(&rest, 1) == ")" && TakeBlanks(&rest);
    if (has_operator) parsed.op = TakeFirst(&rest, rest.find_first_of(kBlanks));
    const std::optional<std::string> value = has_operator && TakeBlanks(&rest) ? TakeQuoted(&rest) : std::nullopt;
    parsed.value = value.value_or("");
    if (value) return parsed;
    return InputError("malformed comparison: " + line + "; got " + parsed.target + "(" + GoQuoted(parsed.key) + ") " +
                      parsed.op + " \"\"");
  }

  parsed.target = std::string(Trim(parsed.target));
  ASSIGN_OR_RETURN(parsed.key, TakeShellWord(&rest, ")"));
  TakeBlanks(&rest);
  if (TakeFirst(&rest, 1) != ")") return InputError(kCompareAdvice);
  TakeBlanks(&rest);
  parsed.op = TakeFirst(&rest, rest.find_first_not_of("=!<>"));
  TakeBlanks(&rest);
  ASSIGN_OR_RETURN(parsed.value, TakeShellWord(&rest));
  if (!rest.empty()) return InputError(kCompareAdvice);
  if (parsed.key.empty()) return InputError("the key of a compare is empty");
  return parsed;
}

Status ReadCompare(const std::string& line, bool as_etcdctl, Compare* compare) {
  ASSIGN_OR_RETURN(const Comparison parsed, ParseComparison(line, as_etcdctl));
  const std::string& target = parsed.target;
  const Result<std::int64_t> number = ParseInt(parsed.value, target == "lease" ? 16 : 10);
  const std::int64_t operand = number.ok() ? *number : 0;
  if (target == "val" || target == "value") {
    compare->set_target(Compare::VALUE);
    compare->set_value(parsed.value);
  } else if (target == "ver" || target == "version") {
    compare->set_target(Compare::VERSION);
    compare->set_version(operand);
  } else if (target == "c" || target == "create") {
    compare->set_target(Compare::CREATE);
    compare->set_create_revision(operand);
  } else if (target == "m" || target == "mod") {
    compare->set_target(Compare::MOD);
    compare->set_mod_revision(operand);
  } else if (target == "lease") {
    compare->set_target(Compare::LEASE);
    compare->set_lease(operand);
  } else {
    return InputError(as_etcdctl
                          ? "malformed comparison: " + line + " (unknown target " + target + ")"
                          : "cannot compare \"" + target + "\"; known are version, create, mod, value and lease");
  }
  if (compare->target() != Compare::VALUE && !number.ok()) {
    return InputError(as_etcdctl ? "invalid txn compare request: " + line
                                 : GoQuoted(parsed.value) + " is not a number");
  }

  constexpr std::array<std::pair<std::string_view, Compare::CompareResult>, 4> kOperators{
      {{"=", Compare::EQUAL}, {"!=", Compare::NOT_EQUAL}, {">", Compare::GREATER}, {"<", Compare::LESS}}};
  compare->set_key(parsed.key);
  for (const auto& [op, result] : kOperators) {
    if (parsed.op != op) continue;
    compare->set_result(result);
    return Status::Ok();
  }
  return InputError("malformed comparison: " + line + " (unknown operator " + parsed.op + ")");
}

Status ReadRequest(const std::string& line, bool as_etcdctl, RequestOp* op) {
  const auto invalid = [&](const std::string& reason) {
    return InputError(as_etcdctl ? "invalid txn request: " + line : reason);
  };
  const Result<std::vector<std::string>> words = SplitIntoWords(line, as_etcdctl);
  if (as_etcdctl && (!words.ok() || words->size() < 2)) return InputError("invalid txn compare request: " + line);
  RETURN_IF_ERROR(words.status());

  const std::string& name = words->front();
  if (name != "get" && name != "put" && name != "del") {
    return invalid("unknown request \"" + name + "\"; known are get, put and del");
  }
  Invocation call{Flags(name == "get" ? GetFlags() : name == "put" ? PutFlags() : DelFlags()), as_etcdctl};
  const Status parsed = call.flags.Parse({words->begin() + 1, words->end()}, &call.arguments, !as_etcdctl);
  if (!parsed.ok()) return invalid(parsed.message());
  if (!as_etcdctl && call.arguments.size() > 2) return InputError("unexpected argument " + GoQuoted(call.arguments[2]));

  if (name == "get") {
    ASSIGN_OR_RETURN(*op->mutable_request_range(), BuildRangeRequest(call));
  } else if (name == "put") {
    ASSIGN_OR_RETURN(*op->mutable_request_put(), BuildPutRequest(call));
  } else {
    ASSIGN_OR_RETURN(*op->mutable_request_delete_range(), BuildDeleteRequest(call));
  }
  return Status::Ok();
}

Status ReadTxnLine(const std::string& line, std::size_t section, bool as_etcdctl, etcdserverpb::TxnRequest* txn) {
  if (section == 0) return ReadCompare(line, as_etcdctl, txn->add_compare());
  if (section == 1) return ReadRequest(line, as_etcdctl, txn->add_success());
  if (section == 2) return ReadRequest(line, as_etcdctl, txn->add_failure());
  return InputError("more than three parts; a blank line ends a part");
}

}  // namespace

Result<std::vector<std::string>> SplitIntoWords(std::string_view line, bool as_etcdctl) {
  std::vector<std::string> words;
  for (TakeBlanks(&line); !line.empty(); TakeBlanks(&line)) {
    if (as_etcdctl && !kQuotes.contains(line.front())) {
      words.emplace_back(TakeFirst(&line, line.find_first_of(kBlanks)));
    } else if (as_etcdctl && QuotedLength(line) == 0) {
      line.remove_prefix(1);  // etcdctl skips an unmatched quote.
    } else {
      ASSIGN_OR_RETURN(std::string word, as_etcdctl ? TakeString(&line) : TakeShellWord(&line));
      words.push_back(std::move(word));
    }
  }
  return words;
}

Result<etcdserverpb::TxnRequest> ReadTxn(const TxnInput& input) {
  constexpr std::array kPrompts{"compares:", "success requests (get, put, del):", "failure requests (get, put, del):"};
  const bool reads_to_the_end = !input.as_etcdctl && !input.interactive;
  etcdserverpb::TxnRequest txn;
  std::size_t section = 0;
  bool begins_section = true;
  for (int number = 1; section < kPrompts.size() || reads_to_the_end; ++number) {
    if (input.interactive && begins_section) {
      PrintLine(kPrompts[section]);
      std::fflush(stdout);
    }
    const std::optional<Result<std::string>> read = input.read_line();
    if (!read && input.as_etcdctl) return InputError("EOF");
    if (!read) break;
    if (!read->ok()) return InputError(read->status().message());

    const std::string line(Trim(**read));
    begins_section = line.empty();
    if (begins_section) ++section;
    if (begins_section || line.starts_with('#')) continue;

    const Status status = ReadTxnLine(line, section, input.as_etcdctl, &txn);
    if (status.ok()) continue;
    return input.as_etcdctl ? status : InputError("line " + std::to_string(number) + ": " + status.message());
  }

  if (txn.success().empty() && txn.failure().empty() && !input.as_etcdctl) {
    return InputError("no request; the form is: compares, a blank line, requests, a blank line, requests");
  }
  return txn;
}

}  // namespace quorate::cli::etcdctl
