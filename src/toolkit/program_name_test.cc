#include "toolkit/program_name.h"

#include <gtest/gtest.h>

namespace quorate::cli {
namespace {

struct ProgramNameTest : ::testing::Test {
  ~ProgramNameTest() override { SetProgramName("quorate", {}); }
};

TEST_F(ProgramNameTest, HintsUseThePathThatTheProgramWasRunWith) {
  SetProgramName("build/release/quorate", {"serve", "member", "status"});
  EXPECT_EQ(
      WithProgramName("quorate status: nobody answers. See `quorate status`, or quorate member list."),
      "quorate status: nobody answers. See `build/release/quorate status`, or build/release/quorate member list.");
  EXPECT_EQ(WithProgramName("quorate --help\nquorate COMMAND --help"),
            "build/release/quorate --help\nbuild/release/quorate COMMAND --help");
  const std::string without_hints = "data in ./quorate.data, of quorate itself; /usr/bin/quorate serve, quorate";
  EXPECT_EQ(WithProgramName(without_hints), without_hints);
}

TEST_F(ProgramNameTest, HintsAreUnchangedWhenProgramWasFoundInPath) {
  SetProgramName("quorate", {"serve"});
  EXPECT_EQ(WithProgramName("quorate serve"), "quorate serve");
}

}  // namespace
}  // namespace quorate::cli
