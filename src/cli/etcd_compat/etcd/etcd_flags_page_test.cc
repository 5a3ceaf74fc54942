// Checks the table of etcd's flags, and that docs/reference/etcd-flags.md matches it. If QUORATE_WRITE_DOCS is set, the
// test regenerates the page first. Run it from the root of the source tree.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <set>
#include <string>

#include "cli/etcd_compat/etcd/etcd_help.h"
#include "cli/etcd_compat/etcd/etcd_options.h"
#include "node/config/config.h"

namespace quorate::cli {
namespace {

constexpr const char* kEtcdFlagsPage = "docs/reference/etcd-flags.md";

TEST(EtcdFlagsPageTest, PageMatchesCurrentEtcdFlags) {
  if (std::getenv("QUORATE_WRITE_DOCS") != nullptr) std::ofstream(kEtcdFlagsPage) << EtcdFlagsPage();
  std::ifstream file(kEtcdFlagsPage);
  ASSERT_TRUE(file.is_open()) << "run it in the root of the tree";
  const std::string page{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  EXPECT_TRUE(page == EtcdFlagsPage())
      << kEtcdFlagsPage << " is outdated. QUORATE_WRITE_DOCS=1 cli_test --gtest_filter=EtcdFlagsPageTest.* writes it.";
}

TEST(EtcdFlagsPageTest, EveryEtcdFlagMapsToServeFlagOrHasExplanation) {
  std::set<std::string_view> serve_flags, seen;
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) serve_flags.insert(spec.name);
  for (const EtcdOption& option : EtcdOptions()) {
    EXPECT_TRUE(seen.insert(option.name).second) << option.name << " is there twice";
    if (option.effect == EtcdEffect::kServeFlag) {
      EXPECT_EQ(serve_flags.count(option.serve_flag), 1U) << option.name;
    } else {
      EXPECT_FALSE(option.help.empty()) << option.name << " does not say what becomes of it";
    }
    const std::string default_value(option.default_value);
    EXPECT_TRUE(default_value.empty() || CheckEtcdValue(option, default_value).ok()) << option.name;
  }
}

}  // namespace
}  // namespace quorate::cli
