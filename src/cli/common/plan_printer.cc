#include "cli/common/plan_printer.h"

#include <cstdio>

#include "requests/request.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "undo/value_diff.h"

namespace quorate::cli {

void PlanPrinter::Say(const std::string& text) const {
  PrintLine(style_.json ? JsonObject().Add("note", Printable(text)).Line() : Printable(text));
  std::fflush(stdout);
}

void PlanPrinter::ListKey(const char* label, const std::string& key) {
  constexpr int kExamplesMax = 5;
  const std::int64_t number = style_.lists_all ? 0 : ++listed_[label];
  if (style_.json) {
    PrintLine(JsonObject().Add("plan", label).AddBytes("key", key).Line());
  } else if (number <= kExamplesMax) {
    std::printf("  %-10s  %s\n", label, requests::EscapeText(key).c_str());
  } else if (number == kExamplesMax + 1) {
    std::printf("  %-10s  ... (--list shows all)\n", label);
  }
}

void PlanPrinter::ListStep(const char* label, const undo::Step& step, const std::optional<undo::Item>& now) {
  if (!style_.shows_values || !undo::IsWrite(step.decision)) {
    ListKey(label, step.item.key);
    return;
  }

  const std::string before = now ? now->value.value_or("") : "";
  const std::string after = step.item.value.value_or("");
  if (style_.json) {
    JsonObject line;
    line.Add("plan", label).AddBytes("key", step.item.key);
    PrintLine(line.AddBytes("before", before).AddBytes("after", after).Line());
    return;
  }

  std::printf("  %-10s  %s\n", label, requests::EscapeText(step.item.key).c_str());
  std::fputs(undo::DiffValues(before, after).c_str(), stdout);
  if (step.decision == undo::Decision::kRevert && step.item.attributes != now->attributes)
    PrintLine("Its ACL or its flags change.");
}

}  // namespace quorate::cli
