#include "cli/help.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <sstream>
#include <string>
#include <vector>

#include "cli/commands.h"
#include "cli/describe.h"
#include "node/config/config.h"

namespace quorate::cli {
namespace {

struct HelpTest : ::testing::Test {
  HelpTest() {
    app.name("quorate");
    app.formatter(MakeHelpFormatter());
    AddCommands(app, &action, &tail);
    DescribeTopPage(app);
  }
  static std::vector<std::string> Lines(const std::string& text) {
    std::vector<std::string> lines;
    std::istringstream stream(text);
    for (std::string line; std::getline(stream, line);) lines.push_back(line);
    return lines;
  }

  CLI::App app{"What it is."};
  Action action;
  std::vector<std::string> tail;
};

TEST_F(HelpTest, TopPageFitsOneScreenAndIsTheOnlyOneThatSaysWhereToStart) {
  EXPECT_LE(Lines(app.help()).size(), 23u);
  for (const std::string& line : Lines(app.help())) EXPECT_LE(line.size(), 80u) << line;
  for (std::vector<const CLI::App*> pending{&app}; !pending.empty();) {
    const CLI::App* const command = pending.back();
    pending.pop_back();
    for (const CLI::App* inner : command->get_subcommands({})) pending.push_back(inner);
    EXPECT_EQ(command->help().find("Start here") != std::string::npos, command == &app) << command->get_name();
  }
}

TEST_F(HelpTest, HelpAllListsEveryCommand) {
  const std::string help = app.help("", CLI::AppFormatMode::All);
  for (const std::string& line : Lines(help)) EXPECT_LE(line.size(), 80u) << line;
  std::string words = help;
  std::replace(words.begin(), words.end(), ',', ' ');
  std::replace(words.begin(), words.end(), '\n', ' ');
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    EXPECT_NE(words.find(" " + command->get_name() + " "), std::string::npos) << command->get_name();
  }
}

TEST_F(HelpTest, ServeHelpGroupsFlagsAndShowsDefaults) {
  const CLI::App* serve = app.get_subcommand("serve");
  const std::string help = serve->help();
  for (const std::string& line : Lines(help)) EXPECT_LE(line.size(), 80u) << line;
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    const bool shown = !server::FlagGroupTitle(spec.group).empty();
    EXPECT_EQ(help.find("--" + std::string(spec.name)) != std::string::npos, shown) << spec.name;
    EXPECT_EQ(help.find("\n" + std::string(server::FlagGroupTitle(spec.group)) + ":\n") != std::string::npos, shown);
  }
  EXPECT_NE(help.find("\n  --join                  join"), std::string::npos) << "a switch takes nothing\n" << help;
  EXPECT_NE(help.find("(default 512MiB)"), std::string::npos);
  std::string all;
  std::istringstream words(serve->help("", CLI::AppFormatMode::All));
  for (std::string word; words >> word;) all += word + " ";
  EXPECT_NE(all.find("QUORATE_CIPHER_SUITES"), std::string::npos) << all;
  EXPECT_NE(all.find("(default 50ms; default unit: ms;"), std::string::npos) << all;
}

TEST_F(HelpTest, ManPageShowsDefaultsUnitsAndEnvVariables) {
  const std::string page = ManPage(app);
  EXPECT_EQ(page.find("\\fB\\-\\-cacert\\fR"), page.rfind("\\fB\\-\\-cacert\\fR")) << "the same for all commands";
  EXPECT_NE(page.find(".TP\n\\fB\\-\\-heartbeat\\-interval\\fR TIME\n"), std::string::npos);
  EXPECT_NE(page.find("(default 50ms; default unit: ms; QUORATE_HEARTBEAT_INTERVAL)"), std::string::npos);
  EXPECT_NE(page.find("\\fB\\-\\-join\\fR\n"), std::string::npos) << "a switch takes nothing";
}

TEST_F(HelpTest, EveryListCommandAcceptsLsAndList) {
  int found = 0;
  for (std::vector<const CLI::App*> pending{&app}; !pending.empty();) {
    const CLI::App* const command = pending.back();
    pending.pop_back();
    for (const CLI::App* inner : command->get_subcommands({})) pending.push_back(inner);
    EXPECT_EQ(command->check_name("ls"), command->check_name("list")) << command->get_description();
    found += command->check_name("ls") ? 1 : 0;
  }
  EXPECT_GE(found, 9);
}

}  // namespace
}  // namespace quorate::cli
