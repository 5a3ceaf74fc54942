#include "cli/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "cli/commands.h"

namespace quorate::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Words = std::vector<std::string>;

class CommandLineTest : public ::testing::Test {
 protected:
  CommandLineTest() {
    AddCommands(app_, &action_, &tail_);
    AddLeaves(app_, {});
  }

  // Returns the options that have a value afterwards, in any command.
  std::map<const CLI::Option*, Words> Parse(const Words& words, const std::map<std::string, std::string>& variables) {
    for (const auto& [name, value] : variables) ::setenv(name.c_str(), value.c_str(), /*replace=*/1);
    try {
      ParseCommandLine(app_, words);
    } catch (const CLI::ParseError& error) {
      error_ = error.what();  // Most commands lack a required argument here. The values are resolved before that.
    }
    for (const auto& [name, value] : variables) ::unsetenv(name.c_str());

    std::map<const CLI::Option*, Words> values;
    for (const auto& [path, command] : leaves_) {
      for (const CLI::Option* option : command->get_options()) {
        if (option->count() > 0) values[option] = option->results();
      }
    }
    return values;
  }

  Words ValueOf(const Words& command, const char* flag, const Words& flags,
                const std::map<std::string, std::string>& variables) {
    Words words = command;
    words.insert(words.end(), flags.begin(), flags.end());
    return Parse(words, variables)[leaves_.at(command)->get_option(flag)];
  }

  std::map<Words, const CLI::App*> leaves_;
  std::string error_;

 private:
  void AddLeaves(const CLI::App& command, const Words& path) {
    const auto subcommands = command.get_subcommands([](const CLI::App*) { return true; });
    if (subcommands.empty()) leaves_[path] = &command;
    for (const CLI::App* subcommand : subcommands) {
      Words longer = path;
      longer.push_back(subcommand->get_name());
      AddLeaves(*subcommand, longer);
    }
  }

  CLI::App app_;
  Action action_;
  Words tail_;
};

TEST_F(CommandLineTest, EveryCommandTakesEachVariableUnlessItsFlagIsTyped) {
  std::map<std::string, std::string> variables;
  for (const auto& [path, command] : leaves_) {
    for (const CLI::Option* option : command->get_options()) {
      if (!option->get_envname().empty()) variables[option->get_envname()] = "1";
    }
  }

  int checked = 0;
  for (const auto& [path, command] : leaves_) {
    SCOPED_TRACE(::testing::PrintToString(path));
    std::map<const CLI::Option*, Words> from_variables;
    std::map<const CLI::Option*, Words> from_flags;
    Words with_flags = path;
    for (const CLI::Option* option : command->get_options()) {
      if (option->get_envname().empty()) continue;
      from_variables[option] = {"1"};
      from_flags[option] = {"2"};
      with_flags.push_back("--" + option->get_lnames().front() + "=2");
      ++checked;
    }

    // The maps also show that no other command has read a variable.
    EXPECT_EQ(Parse(path, variables), from_variables);
    EXPECT_EQ(Parse(with_flags, variables), from_flags);
    EXPECT_EQ(Parse(with_flags, {}), from_flags);
    EXPECT_THAT(Parse(path, {}), IsEmpty());
  }
  EXPECT_GT(checked, 500);
}

TEST_F(CommandLineTest, DataDirectoryBeatsAListOfEndpointsInEveryCommand) {
  int checked = 0;
  for (const auto& [path, command] : leaves_) {
    if (!command->get_option_no_throw("--data-dir") || !command->get_option_no_throw("--endpoints")) continue;
    error_.clear();
    EXPECT_THAT(ValueOf(path, "--endpoints", {"--data-dir", "d"}, {{"QUORATE_ENDPOINTS", "a:1,b:1"}}), IsEmpty());
    EXPECT_THAT(error_, ::testing::Not(::testing::HasSubstr("--endpoints"))) << ::testing::PrintToString(path);
    ++checked;
  }
  EXPECT_GT(checked, 20);
}

TEST_F(CommandLineTest, FlagBeatsTheVariableOfAnotherFlagForTheSameThing) {
  EXPECT_THAT(ValueOf({"get"}, "--password", {"--user", "ann:typed"}, {{"QUORATE_PASSWORD", "exported"}}), IsEmpty());
  EXPECT_THAT(ValueOf({"get"}, "--password", {"--user", "ann"}, {{"QUORATE_PASSWORD", "exported"}}),
              ElementsAre("exported"));
  EXPECT_THAT(ValueOf({"get"}, "--user", {"--password", "typed"}, {{"QUORATE_USER", "ann:exported"}}),
              ElementsAre("ann"));
  EXPECT_THAT(ValueOf({"dtx", "run"}, "--password", {"--password-file", "f"}, {{"QUORATE_PASSWORD", "p"}}), IsEmpty());
  EXPECT_THAT(ValueOf({"snapshot", "save"}, "--space", {"--all-spaces"}, {{"QUORATE_SPACE", "s"}}), IsEmpty());
  EXPECT_THAT(ValueOf({"doctor"}, "--data-dir", {"--endpoints", "a:1"}, {{"QUORATE_DATA_DIR", "d"}}), IsEmpty());
  EXPECT_THAT(ValueOf({"doctor"}, "--endpoints", {"--config", "f"}, {{"QUORATE_ENDPOINTS", "a:1"}}), IsEmpty());
}

TEST_F(CommandLineTest, MalformedVariableMattersOnlyWhereItIsUsed) {
  Parse({"version"}, {{"QUORATE_COMMAND_TIMEOUT", "soon"}});
  Parse({"get", "k", "--timeout", "1s"}, {{"QUORATE_COMMAND_TIMEOUT", "soon"}});
  EXPECT_EQ(error_, "");

  Parse({"get", "k"}, {{"QUORATE_COMMAND_TIMEOUT", "soon"}});
  EXPECT_THAT(error_, ::testing::HasSubstr("soon"));
}

}  // namespace
}  // namespace quorate::cli
