// Passwords that are typed: without showing them on a terminal, or a line of standard input where there is none.
//
// Called by connection.cc and user.cc. Thread rule: one thread.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate::cli {

Result<std::string> AskPassword(const std::string& prompt);
// The one that `user` shall have, asked for twice.
Result<std::string> AskNewPassword(const std::string& user);
// A line without asking, which may be empty; for --interactive=false.
Result<std::string> ReadPassword();

}  // namespace quorate::cli
