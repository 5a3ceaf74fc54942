#include "cli/flag_kinds.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <functional>
#include <string>
#include <vector>

#include "cli/commands.h"

namespace quorate::cli {
namespace {

using server::FlagKind;

struct FlagKindsTest : ::testing::Test {
  FlagKindsTest() { AddCommands(app, &action, &tail); }

  // Calls `visit` for every option of `parent` and of its subcommands, recursively.
  static void ForEachOption(CLI::App& parent, const std::function<void(const CLI::App&, CLI::Option&)>& visit) {
    for (CLI::Option* option : parent.get_options()) visit(parent, *option);
    for (CLI::App* command : parent.get_subcommands([](const CLI::App*) { return true; }))
      ForEachOption(*command, visit);
  }
  // Returns the parse error for `args`, or an empty string if they are accepted.
  std::string RefusalMessage(std::vector<std::string> args) {
    try {
      app.parse(std::vector<std::string>(args.rbegin(), args.rend()));
    } catch (const CLI::ParseError& error) {
      return error.what();
    }
    return {};
  }

  CLI::App app;
  Action action;
  std::vector<std::string> tail;
};

TEST_F(FlagKindsTest, EveryFlagThatTakesAValueHasAKind) {
  ForEachOption(app, [](const CLI::App& command, const CLI::Option& option) {
    if (option.get_items_expected_max() == 0) return;
    EXPECT_TRUE(FlagKindOf(option)) << command.get_name() << " " << option.get_name() << ": enter it in flag_kinds.cc";
  });
}

TEST_F(FlagKindsTest, TimeAndSizeFlagsAcceptUnitsInEveryCommand) {
  int checked_count = 0;
  ForEachOption(app, [&](const CLI::App& command, CLI::Option& option) {
    const std::optional<FlagKind> kind = FlagKindOf(option);
    if (command.get_name() == "serve" || (kind != FlagKind::kTime && kind != FlagKind::kSize)) return;
    const bool size = kind == FlagKind::kSize;
    option.add_result(size ? "1KiB" : "0h0m30s");
    EXPECT_NO_THROW(option.run_callback()) << command.get_name() << " " << option.get_name();
    EXPECT_EQ(option.reduced_results().front(), size ? "1024" : "30") << option.get_name();
    ++checked_count;
  });
  EXPECT_GT(checked_count, 20);
}

TEST_F(FlagKindsTest, InvalidTimeErrorQuotesValueAndShowsFormat) {
  EXPECT_EQ(RefusalMessage({"get", "k", "--timeout", "5x"}),
            "--timeout: \"5x\" is not a time like 90s, 1h30m, 250ms or 7d");
  EXPECT_EQ(RefusalMessage({"lease", "grant", "1500ms"}), "TTL: \"1500ms\" is not a whole number of seconds");
  EXPECT_EQ(RefusalMessage({"lease", "grant", "1h"}), "");
}

TEST_F(FlagKindsTest, TrailingNewlineIsStrippedOnlyFromFlagsWithEnvVariable) {
  EXPECT_EQ(RefusalMessage({"get", "k\n", "--password", " p w \r\n"}), "");
  const CLI::App* get = app.get_subcommand("get");
  EXPECT_EQ(get->get_option("--password")->as<std::string>(), " p w ");
  EXPECT_EQ(get->get_option("KEY")->as<std::string>(), "k\n") << "every byte of a key counts";
}

TEST_F(FlagKindsTest, RepeatedFlagKeepsLastValueAndJoinsLists) {
  EXPECT_EQ(
      RefusalMessage({"get", "k", "--endpoints", "a:1,b:1", "--endpoints", "c:1", "--limit", "1", "--limit", "2"}), "");
  const CLI::App* get = app.get_subcommand("get");
  EXPECT_EQ(get->get_option("--endpoints")->as<std::string>(), "a:1,b:1,c:1");
  EXPECT_EQ(get->get_option("--limit")->as<int>(), 2);
}

}  // namespace
}  // namespace quorate::cli
