#include "cli/flag_facts.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>
#include <string_view>

#include "cli/common/settings.h"
#include "cli/flag_kinds.h"

namespace quorate::cli {
namespace {

using server::FlagKind;
using server::FlagSpec;

constexpr std::string_view kFiles = " --config --cacert --cert --key ";
constexpr std::string_view kConnection =
    " --endpoints --space --cacert --cert --key --insecure-skip-tls-verify --user --password --timeout ";

const FlagSpec* SpecOf(const CLI::App& command, const CLI::Option& option) {
  if (!IsServe(command) || option.get_lnames().empty()) return nullptr;
  const auto& specs = server::ServeFlagSpecs();
  const auto found = std::find_if(specs.begin(), specs.end(),
                                  [&](const FlagSpec& spec) { return spec.name == option.get_lnames().front(); });
  return found == specs.end() ? nullptr : &*found;
}

std::string ValueOf(const CLI::Option& option) {
  const std::optional<FlagKind> kind = KindOf(option);
  if (!kind) return {};
  switch (*kind) {
    case FlagKind::kText:
      return kFiles.find(" " + option.get_name() + " ") == std::string_view::npos ? "TEXT" : "FILE";
    case FlagKind::kList:
      return "LIST";
    case FlagKind::kNumber:
      return "NUMBER";
    case FlagKind::kTime:
      return "TIME";
    case FlagKind::kSize:
      return "SIZE";
    case FlagKind::kSwitch:
      return {};
  }
  return {};
}

// "1572864 bytes", "300 s", but "512MiB".
std::string WithUnit(std::string_view number, std::string_view unit) {
  const bool alone = !number.empty() && number.find_first_not_of("0123456789") == std::string_view::npos;
  std::string text(number);
  return alone && number != "0" && !unit.empty() ? text.append(" ").append(unit) : text;
}

std::string TitleOf(const CLI::App& command, const CLI::Option& option) {
  if (const FlagSpec* const spec = SpecOf(command, option)) return std::string(server::TitleOf(spec->group));
  const std::string first = option.get_lnames().empty() ? "" : " --" + option.get_lnames().front() + " ";
  if (kConnection.find(first) != std::string_view::npos && !first.empty()) return std::string(kConnectionPart);
  return option.get_group() == "Options" ? "Flags" : option.get_group();
}

}  // namespace

bool IsServe(const CLI::App& command) {
  return command.get_name() == "serve" && command.get_parent() != nullptr &&
         command.get_parent()->get_parent() == nullptr;
}

std::string FlagFacts::InFull() const {
  std::string notes;
  for (const std::string& note :
       {standard.empty() ? "" : "default " + standard, unit.empty() ? "" : "a number alone: " + unit, variable}) {
    if (!note.empty()) notes.append(notes.empty() ? "" : "; ").append(note);
  }
  if (notes.empty()) return text;
  return text + (text.empty() ? "(" : " (") + notes + ")";
}

FlagFacts FactsOf(const CLI::App& command, const CLI::Option& option) {
  FlagFacts facts;
  if (!option.nonpositional()) {
    facts.names.push_back(option.get_name(true));
    facts.text = option.get_description();
    return facts;
  }
  for (const std::string& name : option.get_snames()) facts.names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) facts.names.push_back("--" + name);
  if (const FlagSpec* const spec = SpecOf(command, option)) {
    facts.value = spec->value;
    facts.standard = spec->kind == FlagKind::kSwitch ? "" : WithUnit(spec->standard, spec->unit);
    facts.unit = spec->unit;
    facts.variable = VariableOf(spec->name);
    facts.text = spec->help;
    facts.common = spec->common;
    return facts;
  }
  facts.value = ValueOf(option);
  facts.standard = facts.value.empty() ? "" : WithUnit(option.get_default_str(), facts.value == "TIME" ? "s" : "");
  facts.variable = option.get_envname();
  facts.text = option.get_description();
  return facts;
}

std::vector<FlagPart> PartsOf(const CLI::App& command) {
  std::vector<FlagPart> parts;
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_group().empty() || !option->nonpositional()) continue;
    const std::string title = TitleOf(command, *option);
    auto part = std::find_if(parts.begin(), parts.end(), [&](const FlagPart& one) { return one.title == title; });
    if (part == parts.end()) part = parts.insert(parts.end(), {title, {}});
    part->flags.push_back(option);
  }
  return parts;
}

std::vector<const CLI::Option*> ArgumentsOf(const CLI::App& command) {
  return command.get_options(
      [](const CLI::Option* option) { return !option->get_group().empty() && !option->nonpositional(); });
}

}  // namespace quorate::cli
