// Filter evaluates the expression of ?filter against the JSON of each item in a list. A filter can therefore select
// exactly the fields that the response contains.
//
// Each response has its own Filter, which is not thread-safe.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "coord/consul/instances.h"
#include "frontend/consul/group_client.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

struct Expression;

class Filter {
 public:
  // Parses `text`, and validates its selectors against `schema_sample` (see SchemaSample in format.h). `write_item(out,
  // item)` writes the JSON of an item. An empty text matches every item.
  template <class Item, class ItemWriter>
  static Result<Filter> Create(std::string_view text, const Item& schema_sample, ItemWriter write_item) {
    return text.empty() ? Filter() : Parse(text, ToJson(schema_sample, write_item));
  }
  RenderQueue queue() const { return patterns_ == Patterns::kNone ? RenderQueue::kPlain : RenderQueue::kPatterns; }

  // The following methods are for a Renderer (long_reads.h), and report their work to `out`. Once `out` is full, their
  // results are meaningless.

  // Compiles the regular expressions that were too long to compile while parsing. Call it before Matches.
  Status Prepare(Output& out) const;
  template <class Item, class ItemWriter>
  bool Matches(const Item& item, ItemWriter write_item, Output& out) const {
    return root_ == nullptr || (!out.full() && Evaluate(ToJson(item, write_item), nullptr, out));
  }
  // For an instance that is shown with its checks. It looks at one check at a time, because together they can be far
  // larger than the state: each repeats the tags of the service.
  bool Matches(const Instance& instance, Output& out) const;

 private:
  template <class Item, class ItemWriter>
  static std::string ToJson(const Item& item, ItemWriter write_item) {
    Output out;
    write_item(out, item);
    return out.Take();
  }
  static Result<Filter> Parse(std::string_view text, std::string_view schema_sample);
  bool Evaluate(std::string_view json, const Instance* with_checks, Output& out) const;

  enum class Patterns : std::uint8_t { kNone, kCompiled, kDeferred };
  std::shared_ptr<Expression> root_;
  Patterns patterns_ = Patterns::kNone;
};

}  // namespace quorate::frontend::consul
