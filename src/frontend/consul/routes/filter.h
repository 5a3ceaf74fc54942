// Filter evaluates the expression of ?filter against the records of each item in a list.
//
// Each response has its own Filter, which is not thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "frontend/consul/group_client.h"
#include "frontend/consul/output.h"
#include "frontend/consul/routes/filter_fields.h"

namespace quorate::frontend::consul {

struct Expression;

class Filter {
 public:
  // Parses `text`, and validates its selectors against `schema`. An empty text matches every item.
  static Result<Filter> Create(std::string_view text, const FilterSchema& schema);
  RenderQueue queue() const { return patterns_ == Patterns::kNone ? RenderQueue::kPlain : RenderQueue::kPatterns; }

  // The following methods are for a Renderer (long_reads.h), and report their work to `out`. Once `out` is full, their
  // results are meaningless.

  // Compiles the regular expressions that were too long to compile while parsing. Call it before Matches.
  Status Prepare(Output& out) const;
  bool Matches(const FilterItem& item, Output& out) const;

 private:
  enum class Patterns : std::uint8_t { kNone, kCompiled, kDeferred };
  std::shared_ptr<Expression> root_;
  Patterns patterns_ = Patterns::kNone;
};

}  // namespace quorate::frontend::consul
