#include <gtest/gtest.h>

#include "node/config/config.h"

namespace quorate::server {
namespace {

TEST(SpaceFlagsTest, DomainMustBeAHostNameAndNeedsTls) {
  ServeFlags flags;
  for (const char* domain : {"*.", "a/b", "a*.example.com"}) {
    flags.space_domain = domain;
    EXPECT_TRUE(Validate(flags).status().message().ends_with("is not a domain such as n1.example.com")) << domain;
  }
  for (const char* domain : {"*.Example.com", ".n-1.example.com"}) {
    flags.space_domain = domain;
    EXPECT_TRUE(Validate(flags).status().message().ends_with("set --cert-file and --key-file")) << domain;
  }
}

}  // namespace
}  // namespace quorate::server
