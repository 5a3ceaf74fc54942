#include "cli/flag_info.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>
#include <string_view>

#include "cli/flag_kinds.h"
#include "toolkit/settings.h"

namespace quorate::cli {
namespace {

using server::FlagKind;
using server::FlagSpec;

constexpr std::string_view kFileFlagNames = " --config --cacert --cert --key ";
constexpr std::string_view kConnectionFlagNames =
    " --endpoints --space --cacert --cert --key --insecure-skip-tls-verify --user --password --timeout ";

const FlagSpec* FindServeFlagSpec(const CLI::App& command, const CLI::Option& option) {
  if (!IsServeCommand(command) || option.get_lnames().empty()) return nullptr;
  const auto& specs = server::ServeFlagSpecs();
  const auto found = std::find_if(specs.begin(), specs.end(),
                                  [&](const FlagSpec& spec) { return spec.name == option.get_lnames().front(); });
  return found == specs.end() ? nullptr : &*found;
}

std::string FlagValueName(const CLI::Option& option) {
  const std::optional<FlagKind> kind = FlagKindOf(option);
  if (!kind) return {};
  switch (*kind) {
    case FlagKind::kText:
      return kFileFlagNames.find(" " + option.get_name() + " ") == std::string_view::npos ? "TEXT" : "FILE";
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

// Appends `unit` to a bare nonzero number: "1572864 bytes", "300 s". A value such as "512MiB" is returned unchanged.
std::string WithUnit(std::string_view number, std::string_view unit) {
  const bool bare_number = !number.empty() && number.find_first_not_of("0123456789") == std::string_view::npos;
  std::string text(number);
  return bare_number && number != "0" && !unit.empty() ? text.append(" ").append(unit) : text;
}

std::string FlagSectionTitle(const CLI::App& command, const CLI::Option& option) {
  if (const FlagSpec* const spec = FindServeFlagSpec(command, option))
    return std::string(server::FlagGroupTitle(spec->group));
  const std::string padded_name = option.get_lnames().empty() ? "" : " --" + option.get_lnames().front() + " ";
  if (kConnectionFlagNames.find(padded_name) != std::string_view::npos && !padded_name.empty())
    return std::string(kConnectionSection);
  return option.get_group() == "Options" ? "Flags" : option.get_group();
}

}  // namespace

bool IsServeCommand(const CLI::App& command) {
  return command.get_name() == "serve" && command.get_parent() != nullptr &&
         command.get_parent()->get_parent() == nullptr;
}

std::string FlagInfo::FullDescription() const {
  std::string notes;
  for (const std::string& note : {default_value.empty() ? "" : "default " + default_value,
                                  unit.empty() ? "" : "default unit: " + unit, env_variable}) {
    if (!note.empty()) notes.append(notes.empty() ? "" : "; ").append(note);
  }
  if (notes.empty()) return description;
  return description + (description.empty() ? "(" : " (") + notes + ")";
}

FlagInfo GetFlagInfo(const CLI::App& command, const CLI::Option& option) {
  FlagInfo info;
  if (!option.nonpositional()) {
    info.names.push_back(option.get_name(true));
    info.description = option.get_description();
    return info;
  }
  for (const std::string& name : option.get_snames()) info.names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) info.names.push_back("--" + name);
  if (const FlagSpec* const spec = FindServeFlagSpec(command, option)) {
    info.value_name = spec->value_name;
    info.default_value = spec->kind == FlagKind::kSwitch ? "" : WithUnit(spec->default_value, spec->unit);
    info.unit = spec->unit;
    info.env_variable = EnvVariableName(spec->name);
    info.description = spec->help;
    info.common = spec->common;
    return info;
  }
  info.value_name = FlagValueName(option);
  info.default_value =
      info.value_name.empty() ? "" : WithUnit(option.get_default_str(), info.value_name == "TIME" ? "s" : "");
  info.env_variable = option.get_envname();
  info.description = option.get_description();
  return info;
}

std::vector<FlagSection> FlagSections(const CLI::App& command) {
  std::vector<FlagSection> sections;
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_group().empty() || !option->nonpositional()) continue;
    const std::string title = FlagSectionTitle(command, *option);
    auto section = std::find_if(sections.begin(), sections.end(),
                                [&](const FlagSection& candidate) { return candidate.title == title; });
    if (section == sections.end()) section = sections.insert(sections.end(), {title, {}});
    section->flags.push_back(option);
  }
  return sections;
}

std::vector<const CLI::Option*> PositionalArguments(const CLI::App& command) {
  return command.get_options(
      [](const CLI::Option* option) { return !option->get_group().empty() && !option->nonpositional(); });
}

}  // namespace quorate::cli
