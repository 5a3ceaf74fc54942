#include "backup/restore/rebuild_report.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "backup/restore/restore_spaces.h"
#include "base/quantities.h"
#include "base/text.h"

namespace quorate::server {

std::string RebuiltSpaceReport::ToString() const {
  std::string text = "space " + name + ": ";
  text +=
      last_index ? absl::StrCat("revision ", revision, " (term ", term, ", entry ", last_index.value, ")") : "left out";
  if (entries_left_out != 0) absl::StrAppend(&text, ", later entries left out: ", entries_left_out);
  if (may_lag) {
    text += "; warning: its log has no write " + (last_wall_ns == 0 ? "at all" : "after " + FormatTime(last_wall_ns)) +
            ". If the member was cut off, the later ones are missing";
  }
  if (!loss.empty()) text += "; NOT WHOLE: " + loss;
  if (!keyspace_damage.empty()) {
    text += loss.empty() ? "; rebuilt from the log, because" : ";";
    text += " its keyspace is damaged: " + keyspace_damage;
  }
  return text;
}

std::string CutTransaction::ToString() const {
  std::string text = ShellQuote(id) + ": " + state;
  if (!present_in.empty()) text += "; written in " + AbbreviateNames(present_in);
  if (!missing_in.empty()) text += "; not written in " + AbbreviateNames(missing_in);
  if (!databases.empty()) text += "; has the databases " + AbbreviateNames(databases);
  if (state == "undecided in its space")
    text += ". Run: quorate dtx resolve " + ShellQuote(id) + " commit|abort --why recovery --space " +
            AbbreviateNames(missing_in);
  if (state == "decision lost")
    text += ". It has committed. Run: quorate dtx resolve " + ShellQuote(id) + " commit --why recovery";
  return text;
}

std::vector<std::string> RebuildReport::Losses() const {
  std::vector<std::string> losses;
  for (const RebuiltSpaceReport& space : spaces) {
    if (!space.loss.empty()) losses.push_back(space.ToString());
  }
  return losses;
}

Status RefuseLosses(const std::vector<std::string>& losses, bool accepted) {
  if (losses.empty() || accepted) return Status::Ok();
  return Status::DataLoss(absl::StrCat(
      "nothing was changed, because acknowledged writes may be missing or wrong:\n  ", absl::StrJoin(losses, "\n  "),
      "\nUse another member or backup if you have one. To go on with what is left, pass ", kAcceptLossFlag, " or set ",
      kAcceptLossVariable, "=true"));
}

}  // namespace quorate::server
