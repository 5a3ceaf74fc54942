// Checks that the flag tables in docs/reference/configure.md match the flags of `quorate serve`. If QUORATE_WRITE_DOCS
// is set, the test regenerates the tables instead. Run it from the root of the source tree.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>
#include <string_view>

#include "node/config/config.h"
#include "toolkit/settings.h"

namespace quorate::cli {
namespace {

constexpr const char* kConfigurePagePath = "docs/reference/configure.md";
constexpr std::string_view kBeginMarker = "<!-- flags: made by cli_test -->\n";
constexpr std::string_view kEndMarker = "<!-- end of flags -->\n";

std::string MarkdownCell(std::string_view text, std::string_view quote = "") {
  return text.empty() ? " |" : std::string(" ").append(quote).append(text).append(quote).append(" |");
}

std::string FlagTablesMarkdown() {
  std::string out;
  std::string_view group;
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    const std::string_view title = server::FlagGroupTitle(spec.group);
    if (title.empty()) continue;
    if (title != group) {
      out.append("\n### ").append(title).append("\n\n| key | value | default | default unit | meaning |\n");
      out += "|---|---|---|---|---|\n";
      group = title;
    }
    const std::string_view value = spec.kind == server::FlagKind::kSwitch ? "true or false" : spec.value_name;
    out += "|" + MarkdownCell(spec.name, "`") + MarkdownCell(value) + MarkdownCell(spec.default_value, "`") +
           MarkdownCell(spec.unit) + MarkdownCell(spec.help) + "\n";
  }
  return out + "\n";
}

TEST(ConfigurePageTest, PageMatchesCurrentServeFlags) {
  std::ifstream file(kConfigurePagePath);
  ASSERT_TRUE(file.is_open()) << "run it in the root of the tree";
  std::string page{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  const std::size_t from = page.find(kBeginMarker);
  const std::size_t to = page.find(kEndMarker);
  ASSERT_NE(to, std::string::npos);
  ASSERT_LT(from, to);
  const std::size_t begin = from + kBeginMarker.size();
  if (std::getenv("QUORATE_WRITE_DOCS") != nullptr) {
    std::ofstream(kConfigurePagePath) << page.replace(begin, to - begin, FlagTablesMarkdown());
    return;
  }
  EXPECT_TRUE(page.substr(begin, to - begin) == FlagTablesMarkdown())
      << kConfigurePagePath
      << " is outdated. QUORATE_WRITE_DOCS=1 cli_test --gtest_filter=ConfigurePageTest.* regenerates it.";
}

}  // namespace
}  // namespace quorate::cli
