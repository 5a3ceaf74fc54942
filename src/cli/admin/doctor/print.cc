#include "cli/admin/doctor/print.h"

#include <vector>

#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"

namespace quorate::cli::doctor {

std::string FormatAsText(const Diagnosis& diagnosis) {
  using health::Concat;
  std::string text = Concat(VerdictOf(diagnosis.findings), ": ", Printable(diagnosis.summary), "\n");
  if (!diagnosis.newest_backup.empty()) text += Concat("newest backup: ", Printable(diagnosis.newest_backup), "\n");
  for (const health::Finding& finding : diagnosis.findings) {
    text += Concat("\n", SeverityName(finding.severity), " [", CheckName(finding.check), "] ",
                   Printable(finding.message), "\n");
    for (const std::string& detail : finding.details) text += Concat("  - ", Printable(detail), "\n");
    for (const health::Remedy& remedy : finding.fixes) {
      text += Concat("  ", Printable(remedy.text), remedy.command.empty() ? ".\n" : ":\n");
      if (!remedy.command.empty()) text += Concat("    ", WithProgramName(Printable(remedy.command)), "\n");
    }
  }
  return text;
}

std::string FormatAsJsonLine(const Diagnosis& diagnosis) {
  std::vector<JsonObject> findings;
  for (const health::Finding& finding : diagnosis.findings) {
    std::vector<JsonObject> fixes;
    for (const health::Remedy& remedy : finding.fixes) {
      fixes.emplace_back().Add("text", Printable(remedy.text)).Add("command", Printable(remedy.command));
    }
    JsonObject& entry = findings.emplace_back();
    entry.Add("severity", SeverityName(finding.severity)).Add("check", CheckName(finding.check));
    entry.Add("member", Printable(finding.member)).Add("what", Printable(finding.message)).Add("mend", fixes);
    std::vector<std::string> details;
    details.reserve(finding.details.size());
    for (const std::string& detail : finding.details) details.push_back(Printable(detail));
    if (!details.empty()) entry.Add("details", details);
  }
  JsonObject line;
  line.Add("verdict", VerdictOf(diagnosis.findings)).Add("summary", Printable(diagnosis.summary));
  if (!diagnosis.newest_backup.empty()) line.Add("newest_backup", Printable(diagnosis.newest_backup));
  return line.Add("findings", findings).Line() + "\n";
}

}  // namespace quorate::cli::doctor
