// docs/configure.md is made from the flags: this test says when it is outdated, and writes it anew where
// QUORATE_WRITE_DOCS is set. Runs in the root of the tree.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>

#include "cli/common/settings.h"
#include "node/config/config.h"

namespace quorate::cli {
namespace {

constexpr const char* kPage = "docs/configure.md";
constexpr std::string_view kBegin = "<!-- flags: made by cli_test -->\n";
constexpr std::string_view kEnd = "<!-- end of flags -->\n";

std::string Cell(std::string_view text, std::string_view quote = "") {
  return text.empty() ? " |" : std::string(" ").append(quote).append(text).append(quote).append(" |");
}

std::string Tables() {
  std::string out;
  std::string_view group;
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    const std::string_view title = server::TitleOf(spec.group);
    if (title.empty()) continue;
    if (title != group) {
      out.append("\n### ").append(title).append(
          "\n\n| key | value | default | a number alone | variable | meaning |\n");
      out += "|---|---|---|---|---|---|\n";
      group = title;
    }
    const std::string_view value = spec.kind == server::FlagKind::kSwitch ? "true or false" : spec.value;
    out += "|" + Cell(spec.name, "`") + Cell(value) + Cell(spec.standard, "`") + Cell(spec.unit) +
           Cell(VariableOf(spec.name), "`") + Cell(spec.help) + "\n";
  }
  return out + "\n";
}

TEST(ConfigurePageTest, TheManualHasEveryFlagAsItIs) {
  std::ifstream file(kPage);
  ASSERT_TRUE(file.is_open()) << "run it in the root of the tree";
  std::string page{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  const std::size_t from = page.find(kBegin);
  const std::size_t to = page.find(kEnd);
  ASSERT_NE(to, std::string::npos);
  ASSERT_LT(from, to);
  const std::size_t begin = from + kBegin.size();
  if (std::getenv("QUORATE_WRITE_DOCS") != nullptr) {
    std::ofstream(kPage) << page.replace(begin, to - begin, Tables());
    return;
  }
  EXPECT_TRUE(page.substr(begin, to - begin) == Tables())
      << kPage << " is outdated. QUORATE_WRITE_DOCS=1 cli_test --gtest_filter=ConfigurePageTest.* writes it anew.";
}

}  // namespace
}  // namespace quorate::cli
