// Filter: the expression of ?filter=, held against the JSON of each item of a list. So what can be asked for is just
// what is shown.
//
// Made for one answer. No thread rule.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "frontend/consul/output.h"

namespace quorate::frontend::consul {

struct Expression;

class Filter {
 public:
  // `show(out, item)` writes an item; `specimen` is show.h's. The empty text lets all pass.
  template <class Item, class Shower>
  static Result<Filter> Of(std::string_view text, const Item& specimen, Shower show) {
    return text.empty() ? Filter() : Parse(text, Shown(specimen, show));
  }
  template <class Item, class Shower>
  bool Passes(const Item& item, Shower show) const {
    return root_ == nullptr || Holds(Shown(item, show));
  }

 private:
  template <class Item, class Shower>
  static std::string Shown(const Item& item, Shower show) {
    Output out;
    show(out, item);
    return out.Take();
  }
  static Result<Filter> Parse(std::string_view text, std::string_view specimen);
  bool Holds(std::string_view json) const;

  std::shared_ptr<const Expression> root_;
};

}  // namespace quorate::frontend::consul
