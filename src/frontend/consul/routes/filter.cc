#include "frontend/consul/routes/filter.h"

#include <algorithm>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "frontend/consul/lexer.h"
#include "frontend/consul/query/pattern.h"
#include "frontend/consul/text_util.h"
#include "frontend/json/scanner.h"

namespace quorate::frontend::consul {

struct Expression {
  enum class Operator : std::uint8_t { kEqual, kIn, kEmpty, kMatch, kAll, kAny };
  Operator op = Operator::kAll;
  bool negated = false;
  std::vector<Expression> parts = {};  // The operands of kAll and kAny.
  const FilterField* field = nullptr;
  std::string key = {};  // The map key that the selector names, if any.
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
  FilterParser(Lexer& in, const FilterSchema& schema) : in_(in), schema_(schema) {}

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
    Expression expr{Operator::kIn};
    Strings selector = ParseTerm();
    const bool has_is = in_.ConsumeWord("is");
    const bool not_equal = !has_is && in_.Consume("!=");
    expr.negated = not_equal || in_.ConsumeWord("not");
    if (has_is) {
      expr.op = Operator::kEmpty;
      in_.Expect("empty");
    } else if (!not_equal && in_.ConsumeWord("in")) {
      expr.value = JoinWithDots(std::exchange(selector, ParseTerm()));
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
    Validate(selector, &expr);
    return expr;
  }

  // Sets the field and the key of `expr`. The field stays null if the selector names an object rather than a field.
  void Resolve(const Strings& selector, Expression* expr) {
    const auto step_matches = [](const std::string& step, const std::string& wanted) {
      return step == "*" || step == wanted;
    };
    std::size_t valid_steps = 0;
    for (const FilterField& field : schema_) {
      const auto steps =
          static_cast<std::size_t>(std::ranges::mismatch(field.path, selector, step_matches).in1 - field.path.begin());
      valid_steps = std::max(valid_steps, steps);
      if (steps != selector.size() || steps != field.path.size()) continue;
      expr->field = &field;
      if (const auto any_key = std::ranges::find(field.path, "*"); any_key != field.path.end())
        expr->key = selector[any_key - field.path.begin()];
      return;
    }
    if (valid_steps < selector.size())
      in_.Fail("Selector " + json::Quoted(JoinWithDots(std::span(selector).first(valid_steps + 1))) + " is not valid");
  }

  void Validate(const Strings& selector, Expression* expr) {
    Resolve(selector, expr);
    const std::string error_suffix = " for selector " + json::Quoted(JoinWithDots(selector));
    if (expr->field == nullptr || !Supports(expr->field->type, expr->op)) {
      constexpr const char* kNames[] = {"Equal", "In", "Is Empty", "Matches"};
      return in_.Fail("Invalid match operator " + json::Quoted(kNames[static_cast<std::size_t>(expr->op)]) +
                      error_suffix);
    }
    if (!Coerce(expr->field->type, &expr->value))
      return in_.Fail("Failed to coerce value " + json::Quoted(expr->value) + error_suffix);
    if (expr->op != Operator::kMatch) return;
    pattern_bytes_ += expr->value.size() + 1;
    if (pattern_bytes_ > kEagerPatternBytesMax) return;
    if (std::string error = CompilePattern(expr); !error.empty()) in_.Fail(std::move(error));
  }

  static bool Supports(FilterField::Type type, Operator op) {
    if (type == FilterField::Type::kText) return true;
    if (type == FilterField::Type::kCollection) return op == Operator::kIn || op == Operator::kEmpty;
    return op == Operator::kEqual;
  }

  static bool Coerce(FilterField::Type type, std::string* value) {
    if (type == FilterField::Type::kNumber) return ParseUnsigned(value->substr(value->starts_with('-') ? 1 : 0)).ok();
    if (type != FilterField::Type::kBool) return true;
    const Result<bool> parsed = ParseBoolValue(*value);
    if (parsed.ok()) *value = *parsed ? "true" : "false";
    return parsed.ok();
  }

  Lexer& in_;
  const FilterSchema& schema_;
  int operands_ = 0;
  std::size_t pattern_bytes_ = 0;
};

bool CompareText(const Expression& expr, std::string_view text, Output& out) {
  switch (expr.op) {
    case Operator::kEmpty:
      return text.empty();
    case Operator::kMatch:
      return out.ChargeWork(expr.pattern->CostOf(text)) && expr.pattern->Matches(text);
    case Operator::kIn:
      return out.ChargeWork(text.size()) && FindSubstring(text, expr.value) != std::string::npos;
    default:
      return text == expr.value;
  }
}

bool CompareField(const Expression& expr, const FilterItem& item, Output& out) {
  constexpr std::uint64_t kWorkPerComparison = 16;
  if (!out.ChargeWork(kWorkPerComparison + expr.key.size() + expr.value.size())) return false;

  const FilterField::Content content = expr.field->read(item, {expr.key, expr.value});
  bool holds = expr.op == Operator::kEmpty;  // A key that a map lacks is empty, but equals no value.
  if (const auto* text = std::get_if<std::string_view>(&content)) {
    holds = CompareText(expr, *text, out);
  } else if (const auto* number = std::get_if<std::int64_t>(&content)) {
    holds = std::to_string(*number) == expr.value;
  } else if (const auto* flag = std::get_if<bool>(&content)) {
    holds = *flag == (expr.value == "true");
  } else if (const auto* collection = std::get_if<FilterField::Collection>(&content)) {
    out.ChargeWork(collection->work);
    holds = expr.op == Operator::kEmpty ? collection->empty : collection->contains_value;
  }
  return holds != expr.negated;
}

// If the selector passes through a list, the comparison holds if it holds for any element.
bool EvaluateComparison(const Expression& expr, FilterItem item, Output& out) {
  switch (expr.field->each) {
    case FilterField::Each::kCheck:
      return item.instance->AnyCheck([&](const Check* check) {
        item.check = check;
        return CompareField(expr, item, out) || out.full();
      });
    case FilterField::Each::kPort:
      return std::ranges::any_of(item.service->ports, [&](const NamedPort& port) {
        item.port = &port;
        return CompareField(expr, item, out) || out.full();
      });
    case FilterField::Each::kUpstream:
      return false;
    default:
      return CompareField(expr, item, out);
  }
}

bool EvaluateExpression(const Expression& expr, const FilterItem& item, Output& out) {
  if (expr.op < Operator::kAll) return EvaluateComparison(expr, item, out);
  const auto evaluate = [&](const Expression& part) { return EvaluateExpression(part, item, out); };
  return (expr.op == Operator::kAll ? std::ranges::all_of(expr.parts, evaluate)
                                    : std::ranges::any_of(expr.parts, evaluate)) != expr.negated;
}

}  // namespace

Result<Filter> Filter::Create(std::string_view text, const FilterSchema& schema) {
  if (text.empty()) return Filter();
  Lexer in(text);
  FilterParser parser(in, schema);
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

bool Filter::Matches(const FilterItem& item, Output& out) const {
  return root_ == nullptr || (!out.full() && EvaluateExpression(*root_, item, out));
}

}  // namespace quorate::frontend::consul
