#include "frontend/consul/routes/filter.h"

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "frontend/consul/format.h"
#include "frontend/consul/input.h"
#include "frontend/consul/lexer.h"
#include "frontend/consul/pattern.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {

struct Expression {
  enum class Operator : std::uint8_t { kEqual, kIn, kEmpty, kMatch, kAll, kAny };
  Operator op = Operator::kAll;
  bool negated = false;
  std::vector<Expression> parts = {};  // The operands of kAll and kAny.
  Strings selector = {};
  // An item may lack a step of the selector:
  // - Before step `items_from`, it lacks a list that the selector passes through. No item matches.
  // - Before step `fields_from`, it lacks a map key. Like an omitted list or map, that is empty but equals no value.
  // - Otherwise it omits a field, which counts as `omitted_json`: the empty string, zero or false.
  std::size_t items_from = 0;
  std::size_t fields_from = 0;
  std::string omitted_json = {};
  std::string value = {};
  std::optional<Pattern> pattern = {};
};

namespace {

using Operator = Expression::Operator;
constexpr int kFilterDepthMax = 32;
constexpr int kComparisonsMax = 256;
constexpr std::size_t kEagerPatternBytesMax = 256;  // Patterns up to this total size compile on the event loop.
constexpr char kFilterErrorPrefix[] = "Failed to create boolean expression evaluator: ";

std::string JoinWithDots(std::span<const std::string> selector) {
  std::string text;
  for (const std::string& part : selector) text.append(text.empty() ? "" : ".").append(part);
  return text;
}

bool Compare(const Expression& expr, Value operand) {
  const bool is_string = operand.kind() == json::Kind::kString;
  switch (expr.op) {
    case Operator::kEqual:
      return is_string ? operand.Text() == expr.value : operand.raw() == expr.value;
    case Operator::kEmpty:
      return !operand || operand.raw().size() == 2;
    case Operator::kMatch:
      return expr.pattern->Matches(operand.Text());
    default:
      if (is_string) return FindSubstring(operand.Text(), expr.value) != std::string::npos;
      return operand.kind() == json::Kind::kArray ? std::ranges::count(operand.List(), expr.value) != 0
                                                  : operand.Member(expr.value).has_value();
  }
}

// Returns an error message if the pattern is invalid, or else an empty string.
std::string CompilePattern(Expression* expr) {
  const std::string error = expr->pattern.emplace(expr->value).error();
  return error.empty() ? error : "Failed to compile regular expression " + json::Quoted(expr->value) + ": " + error;
}

Status CompileDeferredPatterns(Expression* expr, Output& out) {
  for (Expression& part : expr->parts) RETURN_IF_ERROR(CompileDeferredPatterns(&part, out));
  if (expr->op != Operator::kMatch || expr->pattern || !out.ChargeWork(Pattern::CostOfCompiling(expr->value)))
    return {};
  const std::string error = CompilePattern(expr);
  return error.empty() ? Status() : Error(kFilterErrorPrefix + error);
}

class FilterParser {
 public:
  FilterParser(Lexer& in, Value schema_sample) : in_(in), schema_sample_(schema_sample) {}

  Expression ParseOr(int depth) {
    Expression any{Operator::kAny};
    do {
      Expression& all = any.parts.emplace_back();
      do {
        all.parts.push_back(ParseOperand(depth));
      } while (in_.ConsumeWord("and"));
    } while (in_.ConsumeWord("or"));
    return any;
  }
  std::size_t pattern_bytes() const { return pattern_bytes_; }

 private:
  Expression ParseOperand(int depth) {
    if (depth > kFilterDepthMax || ++operands_ > kComparisonsMax) in_.Fail("the expression is too large");
    if (in_.ConsumeWord("not")) return {Operator::kAll, true, {ParseOperand(depth + 1)}};
    if (!in_.Consume("(")) return ParseComparison();
    Expression inner = ParseOr(depth + 1);
    in_.Expect(")");
    return inner;
  }

  // Parses a selector or a value. An unquoted value has the same syntax as a selector.
  Strings ParseTerm() {
    Strings parts{in_.ReadString("-")};
    for (;;) {
      if (in_.Consume(".")) {
        parts.push_back(in_.ReadWord("-"));
      } else if (in_.Consume("[")) {
        parts.push_back(in_.ReadString());
        in_.Expect("]");
      } else {
        return parts;
      }
    }
  }

  Expression ParseComparison() {
    Expression expr{.op = Operator::kIn, .selector = ParseTerm()};
    const bool has_is = in_.ConsumeWord("is");
    const bool not_equal = !has_is && in_.Consume("!=");
    expr.negated = not_equal || in_.ConsumeWord("not");
    if (has_is) {
      expr.op = Operator::kEmpty;
      in_.Expect("empty");
    } else if (!not_equal && in_.ConsumeWord("in")) {
      expr.value = JoinWithDots(std::exchange(expr.selector, ParseTerm()));
    } else {
      if (not_equal || (!expr.negated && in_.Consume("=="))) {
        expr.op = Operator::kEqual;
      } else if (in_.ConsumeWord("matches")) {
        expr.op = Operator::kMatch;
      } else if (!in_.ConsumeWord("contains")) {
        in_.FailExpected("==, !=, in, contains, matches or is");
      }
      expr.value = JoinWithDots(ParseTerm());
    }
    Validate(&expr);
    return expr;
  }

  void Validate(Expression* expr) {
    Value current = schema_sample_;
    for (std::size_t depth = 0; depth < expr->selector.size(); ++depth) {
      if (current.kind() == json::Kind::kArray) {
        current = current.Items().front();
        expr->items_from = expr->fields_from = depth;
      }
      std::optional<Value> inner = current.Member(expr->selector[depth]);
      if (!inner || expr->selector[depth] == "*") {
        inner = current.Member("*");
        expr->fields_from = depth + 1;
      }
      if (!inner)
        return in_.Fail("Selector " + json::Quoted(JoinWithDots(std::span(expr->selector).first(depth + 1))) +
                        " is not valid");
      current = *inner;
    }
    const std::string error_suffix = " for selector " + json::Quoted(JoinWithDots(expr->selector));
    const bool is_string = current.kind() == json::Kind::kString, is_collection = current.kind() >= json::Kind::kArray;
    if (!is_string && (expr->op == Operator::kMatch || is_collection == (expr->op == Operator::kEqual))) {
      constexpr const char* kNames[] = {"Equal", "In", "Is Empty", "Matches"};
      return in_.Fail("Invalid match operator " + json::Quoted(kNames[static_cast<std::size_t>(expr->op)]) +
                      error_suffix);
    }
    if (!is_string && !is_collection && !Coerce(current.kind(), &expr->value))
      return in_.Fail("Failed to coerce value " + json::Quoted(expr->value) + error_suffix);
    if (!is_collection) expr->omitted_json = current.raw();
    if (expr->op != Operator::kMatch) return;
    pattern_bytes_ += expr->value.size() + 1;
    if (pattern_bytes_ > kEagerPatternBytesMax) return;
    if (std::string error = CompilePattern(expr); !error.empty()) in_.Fail(std::move(error));
  }

  static bool Coerce(json::Kind kind, std::string* value) {
    if (kind == json::Kind::kNumber) return ParseUnsigned(value->substr(value->starts_with('-') ? 1 : 0)).ok();
    const Result<bool> parsed = ParseBoolValue(*value);
    if (parsed.ok()) *value = *parsed ? "true" : "false";
    return parsed.ok();
  }

  Lexer& in_;
  Value schema_sample_;
  int operands_ = 0;
  std::size_t pattern_bytes_ = 0;
};

// If the selector passes through an array, the comparison holds if it holds for any item.
bool EvaluateAtPath(const Expression& expr, Value current, std::size_t depth, Output& out) {
  if (depth == expr.selector.size()) {
    if (expr.op == Operator::kMatch && !out.ChargeWork(expr.pattern->CostOf(current.raw()))) return false;
    return Compare(expr, current) != expr.negated;
  }
  if (current.kind() == json::Kind::kArray)
    return std::ranges::any_of(current.Items(), [&](Value item) { return EvaluateAtPath(expr, item, depth, out); });
  if (const std::optional<Value> inner = current.Member(expr.selector[depth]))
    return EvaluateAtPath(expr, *inner, depth + 1, out);
  if (depth < expr.items_from) return false;
  if (depth >= expr.fields_from && !expr.omitted_json.empty())
    return EvaluateAtPath(expr, Input(expr.omitted_json).root(), expr.selector.size(), out);
  return (expr.op == Operator::kEmpty) != expr.negated;
}

bool EvaluateForAnyCheck(const Expression& expr, const Instance& instance, Output& out) {
  return instance.AnyCheck([&](const Check* check) {
    Output writer;
    WriteJson(writer, *check, instance.service);
    const std::string json = writer.Take();
    return !out.ChargeWork(json.size()) || EvaluateAtPath(expr, Input(json).root(), 1, out);
  });
}

bool EvaluateExpression(const Expression& expr, Value item, const Instance* with_checks, Output& out) {
  if (expr.op < Operator::kAll) {
    if (!out.ChargeWork(item.raw().size())) return false;
    const bool selects_check = with_checks != nullptr && expr.selector.size() > 1 && expr.selector[0] == "Checks";
    return selects_check ? EvaluateForAnyCheck(expr, *with_checks, out) : EvaluateAtPath(expr, item, 0, out);
  }
  const auto evaluate = [&](const Expression& part) { return EvaluateExpression(part, item, with_checks, out); };
  return (expr.op == Operator::kAll ? std::ranges::all_of(expr.parts, evaluate)
                                    : std::ranges::any_of(expr.parts, evaluate)) != expr.negated;
}

}  // namespace

Result<Filter> Filter::Parse(std::string_view text, std::string_view schema_sample) {
  Lexer in(text);
  Input sample_json(schema_sample);
  FilterParser parser(in, sample_json.root());
  Filter filter;
  filter.root_ = std::make_shared<Expression>(parser.ParseOr(0));
  if (!in.AtEnd()) in.FailExpected("and, or, or the end");
  if (!in.error().empty()) return Error(kFilterErrorPrefix + in.error());
  if (parser.pattern_bytes() != 0)
    filter.patterns_ = parser.pattern_bytes() > kEagerPatternBytesMax ? Patterns::kDeferred : Patterns::kCompiled;
  return filter;
}

Status Filter::Prepare(Output& out) const {
  return patterns_ == Patterns::kDeferred ? CompileDeferredPatterns(root_.get(), out) : Status();
}

bool Filter::Matches(const Instance& instance, Output& out) const {
  if (root_ == nullptr) return true;
  if (out.full()) return false;
  // One check is enough for comparisons with the list as a whole, such as "Checks is empty".
  Instance sample{instance.node, instance.service};
  instance.AnyCheck([&sample](const Check* check) {
    sample.checks.push_back(check);
    return true;
  });
  return Evaluate(ToJson(sample, [](Output& writer, const Instance& item) { WriteJson(writer, item); }), &instance,
                  out);
}

bool Filter::Evaluate(std::string_view json, const Instance* with_checks, Output& out) const {
  return EvaluateExpression(*root_, Input(json).root(), with_checks, out);
}

}  // namespace quorate::frontend::consul
