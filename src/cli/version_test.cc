#include "base/version.h"

#include <dlfcn.h>
#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <string>

#include "cli/commands.h"
#include "cli/licenses.h"

namespace quorate::cli {
namespace {

TEST(Version, OutputStartsWithEtcdctlLinesThenQuorateVersion) {
  CLI::App app;
  Action action;
  AddVersion(app, &action);
  app.parse("version");
  testing::internal::CaptureStdout();
  EXPECT_EQ(action(), 0);
  const std::string text = testing::internal::GetCapturedStdout();
  EXPECT_TRUE(text.starts_with("quorate speaks as etcd version: 3.5.30\nAPI version: 3.5\nquorate version: ")) << text;
  EXPECT_NE(text.find("\nquorate version: " + std::string(quorate::Version()) + "\ncommit: "), std::string::npos);
  EXPECT_NE(text.find("\nfeature levels: 12 to "), std::string::npos);
  try {
    app.parse("--version");
    FAIL();
  } catch (const CLI::CallForVersion& version_request) {
    EXPECT_EQ(version_request.what() + std::string("\n"), text);
  }
}

TEST(Licenses, IncludeNoticesOfLinkedLibraries) {
  const std::string text = Licenses();
  EXPECT_NE(text.find("Apache License"), std::string::npos);

  // Only a portable build has the libraries linked in.
  const bool links_shared_libraries = ::dlsym(RTLD_NEXT, "rocksdb_open") != nullptr;
  if (links_shared_libraries) {
    EXPECT_NE(text.find("built with the libraries of its system"), std::string::npos);
    return;
  }
  for (const char* part : {"librocksdb-dev", "Boost Software License", "GNU LESSER GENERAL PUBLIC"}) {
    EXPECT_NE(text.find(part), std::string::npos) << part;
  }
}

}  // namespace
}  // namespace quorate::cli
