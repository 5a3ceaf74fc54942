#include "cli/admin/doctor/print.h"

#include <vector>

#include "cli/common/json.h"
#include "cli/common/output.h"
#include "cli/common/typed.h"

namespace quorate::cli::doctor {

std::string ForPeople(const Opinion& opinion) {
  using health::Concat;
  std::string text = Concat(VerdictOf(opinion.findings), ": ", Printable(opinion.summary), "\n");
  for (const health::Finding& finding : opinion.findings) {
    text +=
        Concat("\n", SeverityName(finding.severity), " [", CheckName(finding.check), "] ", Printable(finding.what), "\n");
    for (const std::string& detail : finding.details) text += Concat("  - ", Printable(detail), "\n");
    for (const health::Remedy& remedy : finding.fixes) {
      text += Concat("  ", Printable(remedy.text), remedy.command.empty() ? ".\n" : ":\n");
      if (!remedy.command.empty()) text += Concat("    ", AsTyped(Printable(remedy.command)), "\n");
    }
  }
  return text;
}

std::string AsJsonLine(const Opinion& opinion) {
  std::vector<JsonObject> findings;
  for (const health::Finding& finding : opinion.findings) {
    std::vector<JsonObject> fixes;
    for (const health::Remedy& remedy : finding.fixes) {
      fixes.emplace_back().Add("text", Printable(remedy.text)).Add("command", Printable(remedy.command));
    }
    JsonObject& one = findings.emplace_back();
    one.Add("severity", SeverityName(finding.severity)).Add("check", CheckName(finding.check));
    one.Add("member", Printable(finding.member)).Add("what", Printable(finding.what)).Add("mend", fixes);
    std::vector<std::string> details;
    details.reserve(finding.details.size());
    for (const std::string& detail : finding.details) details.push_back(Printable(detail));
    if (!details.empty()) one.Add("details", details);
  }
  JsonObject line;
  line.Add("verdict", VerdictOf(opinion.findings)).Add("summary", Printable(opinion.summary));
  return line.Add("findings", findings).Line() + "\n";
}

}  // namespace quorate::cli::doctor
