#include "base/check.h"

#include <cstdio>
#include <cstdlib>

#include "base/check_hook.h"

namespace quorate {
namespace {
void (*failure_hook)(const std::string& words) = nullptr;
void (*failure_printer)(const char* text) = [](const char* text) {
  std::fprintf(stderr, "%s\n", text);
  std::fflush(stderr);
};
}  // namespace

void SetCheckFailurePrinter(void (*printer)(const char* text)) {
  failure_printer = printer;
}

void SetCheckFailureHook(void (*hook)(const std::string& words)) {
  failure_hook = hook;
}

}  // namespace quorate

namespace quorate::internal {

CheckFailure::CheckFailure(const char* file, int line, const char* condition) {
  stream_ << file << ":" << line << ": CHECK failed: " << condition << " ";
}

CheckFailure::~CheckFailure() {
  const std::string text = stream_.str();
  failure_printer(text.c_str());
  if (failure_hook != nullptr) {
    // A CHECK that fails in the hook does not come back to it.
    auto* const hook = failure_hook;
    failure_hook = nullptr;
    hook(text);
  }
  std::abort();
}

}  // namespace quorate::internal
