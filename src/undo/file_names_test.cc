#include "undo/file_names.h"

#include <gtest/gtest.h>

#include <array>
#include <filesystem>
#include <random>
#include <string>
#include <utility>

namespace quorate::cli::undo {
namespace {

TEST(FileNamesTest, OrdinaryNamesStayAndOthersAreEscaped) {
  const std::pair<const char*, const char*> cases[] = {{"db/limits.json", "db/limits.json"},
                                                       {"größe", "größe"},
                                                       {"../x", "%2E./x"},
                                                       {".git/config", "%2Egit/config"},
                                                       {"a//b", "a/%empty/b"},
                                                       {"100%", "100%25"},
                                                       {"a~/b~", "a~/b%7E"},
                                                       {".#lock", "%2E#lock"},
                                                       {"\xff\n", "%FF%0A"},
                                                       {"", "%empty"}};
  for (const auto& [key, path] : cases) EXPECT_EQ(PathOfKey(key), path);

  EXPECT_EQ(KeyOfPath("50%off"), "50%off");
  EXPECT_EQ(KeyOfPath("both/%value"), "both");
}

TEST(FileNamesTest, AnyKeyComesBackFromASafePath) {
  const auto pieces =
      std::to_array<std::string>({"/", ".", "..", ".git", "%", "%2E", "%value", "%more", "%empty", "~", "#", ".swp",
                                  "\xff", "\xc3", "é", std::string(1, '\0'), std::string(117, 'x')});
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): The test must be repeatable.
  for (int round = 0; round < 20'000; ++round) {
    std::string key;
    for (std::size_t count = random() % 8; count > 0; --count) key += pieces.at(random() % pieces.size());

    const std::string path = PathOfKey(key);
    ASSERT_EQ(KeyOfPath(path), key) << path;
    ASSERT_FALSE(IsEditorsName(std::filesystem::path(path).filename().string())) << path;
    for (const std::string name : std::filesystem::path(path)) {
      const bool is_special = name.empty() || name == "/" || name == "." || name == ".." || name == kOwnValueName;
      ASSERT_TRUE(!is_special && !IsGitsName(name) && name.size() <= 255 && name.find('\0') == std::string::npos)
          << path;
    }
  }
}

}  // namespace
}  // namespace quorate::cli::undo
