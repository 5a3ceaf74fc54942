// PlanPrinter prints the plan of `quorate undo` or `quorate config`, as text or as lines of JSON. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "undo/data_model.h"

namespace quorate::cli {

class PlanPrinter {
 public:
  struct Style {
    bool json = false;
    bool lists_all = false;  // Otherwise the text shows only the first keys under each label.
    bool shows_values = false;
  };

  explicit PlanPrinter(Style style) : style_(style) {}

  void Say(const std::string& text) const;
  void ListKey(const char* label, const std::string& key);
  // Lists the step's key. If the step is a write, the values may follow as a diff.
  void ListStep(const char* label, const undo::Step& step, const std::optional<undo::Item>& now);

 private:
  const Style style_;
  std::map<std::string, std::int64_t> listed_;
};

}  // namespace quorate::cli
