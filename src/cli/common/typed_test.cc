#include "cli/common/typed.h"

#include <gtest/gtest.h>

namespace quorate::cli {
namespace {

struct TypedTest : ::testing::Test {
  ~TypedTest() override { SetProgram("quorate", {}); }
};

TEST_F(TypedTest, HintsNameTheProgramThatWasRun) {
  SetProgram("build/release/quorate", {"serve", "member", "status"});
  EXPECT_EQ(
      AsTyped("quorate status: nobody answers. See `quorate status`, or quorate member list."),
      "quorate status: nobody answers. See `build/release/quorate status`, or build/release/quorate member list.");
  EXPECT_EQ(AsTyped("quorate --help\nquorate COMMAND --help"),
            "build/release/quorate --help\nbuild/release/quorate COMMAND --help");
  const std::string none = "data in ./quorate.data, of quorate itself; /usr/bin/quorate serve, quorate";
  EXPECT_EQ(AsTyped(none), none);
}

TEST_F(TypedTest, WhoFoundItInThePathNeedsNone) {
  SetProgram("quorate", {"serve"});
  EXPECT_EQ(AsTyped("quorate serve"), "quorate serve");
}

}  // namespace
}  // namespace quorate::cli
