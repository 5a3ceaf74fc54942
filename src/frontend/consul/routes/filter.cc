#include "frontend/consul/routes/filter.h"

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include "frontend/consul/cursor.h"
#include "frontend/consul/input.h"
#include "frontend/consul/pattern.h"
#include "frontend/consul/show.h"
#include "frontend/consul/texts.h"

namespace quorate::frontend::consul {

struct Expression {
  enum class Is : std::uint8_t { kEqual, kIn, kEmpty, kMatch, kAll, kAny };
  Is is = Is::kAll;
  bool negated = false;
  std::vector<Expression> parts = {};  // of the last two
  Texts selector = {};
  bool result_if_absent = false;  // a field that is left out is empty, zero or false; a map's missing key equals nothing
  std::string value = {};
  std::optional<Pattern> pattern = {};
};

namespace {

using Is = Expression::Is;
constexpr int kFilterDepthMax = 32;
constexpr int kComparisonsMax = 256;
constexpr std::size_t kEagerPatternBytesMax = 256;  // compiled while parsing, on the event loop
constexpr char kFilterFault[] = "Failed to create boolean expression evaluator: ";

std::string Dotted(std::span<const std::string> selector) {
  std::string text;
  for (const std::string& part : selector) text.append(text.empty() ? "" : ".").append(part);
  return text;
}

bool Compares(const Expression& one, Value with) {
  const bool text = with.kind() == json::Kind::kString;
  switch (one.is) {
    case Is::kEqual:
      return text ? with.Text() == one.value : with.raw() == one.value;
    case Is::kEmpty:
      return !with || with.raw().size() == 2;
    case Is::kMatch:
      return one.pattern->Finds(with.Text());
    default:
      if (text) return FindText(with.Text(), one.value) != std::string::npos;
      return with.kind() == json::Kind::kArray ? std::ranges::count(with.List(), one.value) != 0
                                               : with.Member(one.value).has_value();
  }
}

// Returns what is wrong with the pattern, or an empty string.
std::string CompilePattern(Expression* one) {
  const std::string fault = one->pattern.emplace(one->value).fault();
  return fault.empty() ? fault : "Failed to compile regular expression " + json::Quoted(one->value) + ": " + fault;
}

Status CompileDeferredPatterns(Expression* one, Output& out) {
  for (Expression& part : one->parts) RETURN_IF_ERROR(CompileDeferredPatterns(&part, out));
  if (one->is != Is::kMatch || one->pattern || !out.Spend(Pattern::CostOfCompiling(one->value))) return {};
  const std::string fault = CompilePattern(one);
  return fault.empty() ? Status() : Error(kFilterFault + fault);
}

class FilterParser {
 public:
  FilterParser(Cursor& in, Value specimen) : in_(in), specimen_(specimen) {}

  Expression Alternatives(int depth) {
    Expression any{Is::kAny};
    do {
      Expression& all = any.parts.emplace_back();
      do {
        all.parts.push_back(Operand(depth));
      } while (in_.ConsumeWord("and"));
    } while (in_.ConsumeWord("or"));
    return any;
  }
  std::size_t pattern_bytes() const { return pattern_bytes_; }

 private:
  Expression Operand(int depth) {
    if (depth > kFilterDepthMax || ++operands_ > kComparisonsMax) in_.Fail("the expression is too large");
    if (in_.ConsumeWord("not")) return {Is::kAll, true, {Operand(depth + 1)}};
    if (!in_.Consume("(")) return Comparison();
    Expression inner = Alternatives(depth + 1);
    in_.Expect(")");
    return inner;
  }

  // A value that stands bare looks like a selector.
  Texts Term() {
    Texts parts{in_.Text("-")};
    for (;;) {
      if (in_.Consume(".")) {
        parts.push_back(in_.Word("-"));
      } else if (in_.Consume("[")) {
        parts.push_back(in_.Text());
        in_.Expect("]");
      } else {
        return parts;
      }
    }
  }

  Expression Comparison() {
    Expression one{.is = Is::kIn, .selector = Term()};
    const bool is = in_.ConsumeWord("is");
    const bool differs = !is && in_.Consume("!=");
    one.negated = differs || in_.ConsumeWord("not");
    if (is) {
      one.is = Is::kEmpty;
      in_.Expect("empty");
    } else if (!differs && in_.ConsumeWord("in")) {
      one.value = Dotted(std::exchange(one.selector, Term()));
    } else {
      if (differs || (!one.negated && in_.Consume("=="))) {
        one.is = Is::kEqual;
      } else if (in_.ConsumeWord("matches")) {
        one.is = Is::kMatch;
      } else if (!in_.ConsumeWord("contains")) {
        in_.Miss("==, !=, in, contains, matches or is");
      }
      one.value = Dotted(Term());
    }
    Validate(&one);
    return one;
  }

  void Validate(Expression* one) {
    Value at = specimen_;
    bool of_field = false;
    for (std::size_t depth = 0; depth < one->selector.size(); ++depth) {
      if (at.kind() == json::Kind::kArray) at = at.Items().front();
      std::optional<Value> inner = at.Member(one->selector[depth]);
      of_field = inner.has_value();
      if (!inner) inner = at.Member("*");
      if (!inner)
        return in_.Fail("Selector " + json::Quoted(Dotted(std::span(one->selector).first(depth + 1))) +
                        " is not valid");
      at = *inner;
    }
    const std::string of = " for selector " + json::Quoted(Dotted(one->selector));
    const bool text = at.kind() == json::Kind::kString, many = at.kind() >= json::Kind::kArray;
    if (!text && (one->is == Is::kMatch || many == (one->is == Is::kEqual))) {
      constexpr const char* kNames[] = {"Equal", "In", "Is Empty", "Matches"};
      return in_.Fail("Invalid match operator " + json::Quoted(kNames[static_cast<std::size_t>(one->is)]) + of);
    }
    if (!text && !many && !Coerce(at.kind(), &one->value))
      return in_.Fail("Failed to coerce value " + json::Quoted(one->value) + of);
    one->result_if_absent = one->is == Is::kEmpty || (one->is == Is::kEqual && of_field && Compares(*one, at));
    if (one->is != Is::kMatch) return;
    pattern_bytes_ += one->value.size() + 1;
    if (pattern_bytes_ > kEagerPatternBytesMax) return;
    if (std::string fault = CompilePattern(one); !fault.empty()) in_.Fail(std::move(fault));
  }

  static bool Coerce(json::Kind kind, std::string* value) {
    if (kind == json::Kind::kNumber) return ParseUnsigned(value->substr(value->starts_with('-') ? 1 : 0)).ok();
    const Result<bool> on = ParseSwitch(*value);
    if (on.ok()) *value = *on ? "true" : "false";
    return on.ok();
  }

  Cursor& in_;
  Value specimen_;
  int operands_ = 0;
  std::size_t pattern_bytes_ = 0;
};

// Of a list on the way, any item will do.
bool EvaluateAtPath(const Expression& one, Value at, std::size_t depth, Output& out) {
  if (depth == one.selector.size()) {
    if (one.is == Is::kMatch && !out.Spend(one.pattern->CostOf(at.raw()))) return false;
    return Compares(one, at) != one.negated;
  }
  if (at.kind() == json::Kind::kArray)
    return std::ranges::any_of(at.Items(), [&](Value item) { return EvaluateAtPath(one, item, depth, out); });
  if (const std::optional<Value> inner = at.Member(one.selector[depth])) return EvaluateAtPath(one, *inner, depth + 1, out);
  return one.result_if_absent != one.negated;
}

bool EvaluateForAnyCheck(const Expression& one, const Instance& instance, Output& out) {
  return instance.AnyCheck([&](const Check* check) {
    Output writer;
    WriteJson(writer, *check, instance.service);
    const std::string json = writer.Take();
    return !out.Spend(json.size()) || EvaluateAtPath(one, Input(json).root(), 1, out);
  });
}

bool EvaluateExpression(const Expression& one, Value item, const Instance* with_checks, Output& out) {
  if (one.is < Is::kAll) {
    if (!out.Spend(item.raw().size())) return false;
    const bool of_check = with_checks != nullptr && one.selector.size() > 1 && one.selector[0] == "Checks";
    return of_check ? EvaluateForAnyCheck(one, *with_checks, out) : EvaluateAtPath(one, item, 0, out);
  }
  const auto evaluate = [&](const Expression& part) { return EvaluateExpression(part, item, with_checks, out); };
  return (one.is == Is::kAll ? std::ranges::all_of(one.parts, evaluate) : std::ranges::any_of(one.parts, evaluate)) !=
         one.negated;
}

}  // namespace

Result<Filter> Filter::Parse(std::string_view text, std::string_view specimen) {
  Cursor in(text);
  Input shape(specimen);
  FilterParser parser(in, shape.root());
  Filter filter;
  filter.root_ = std::make_shared<Expression>(parser.Alternatives(0));
  if (!in.AtEnd()) in.Miss("and, or, or the end");
  if (!in.fault().empty()) return Error(kFilterFault + in.fault());
  if (parser.pattern_bytes() != 0)
    filter.patterns_ = parser.pattern_bytes() > kEagerPatternBytesMax ? Patterns::kDeferred : Patterns::kCompiled;
  return filter;
}

Status Filter::Prepare(Output& out) const {
  return patterns_ == Patterns::kDeferred ? CompileDeferredPatterns(root_.get(), out) : Status();
}

bool Filter::Passes(const Instance& instance, Output& out) const {
  if (root_ == nullptr) return true;
  if (out.full()) return false;
  // One check is enough for comparisons with the list as a whole, such as "Checks is empty".
  Instance sample{instance.node, instance.service};
  instance.AnyCheck([&sample](const Check* check) {
    sample.checks.push_back(check);
    return true;
  });
  return Evaluate(ToJson(sample, [](Output& writer, const Instance& one) { WriteJson(writer, one); }), &instance, out);
}

bool Filter::Evaluate(std::string_view json, const Instance* with_checks, Output& out) const {
  return EvaluateExpression(*root_, Input(json).root(), with_checks, out);
}

}  // namespace quorate::frontend::consul
