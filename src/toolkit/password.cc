#include "toolkit/password.h"

#include <termios.h>
#include <unistd.h>

#include <iostream>
#include <optional>
#include <utility>

#include "toolkit/input.h"

namespace quorate::cli {

Result<std::string> AskPassword(const std::string& prompt) {
  termios shown{};
  const bool terminal = tcgetattr(STDIN_FILENO, &shown) == 0;
  if (terminal) {
    termios hidden = shown;
    hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
    std::cerr << prompt << std::flush;
  }
  std::optional<Result<std::string>> line = ReadStdinLine();
  if (terminal) {
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
    std::cerr << '\n';
  }
  if (!line) return Status::InvalidArgument("a password is needed, and standard input has none");
  if (line->ok() && (*line)->empty()) return Status::InvalidArgument("empty password");
  return *std::move(line);
}

Result<std::string> AskNewPassword(const std::string& user) {
  Result<std::string> first = AskPassword("Password of " + user + ": ");
  if (!first.ok()) return first;
  Result<std::string> again = AskPassword("Type password of " + user + " again for confirmation: ");
  if (!again.ok()) return again;
  if (*first != *again) return Status::InvalidArgument("given passwords are different");
  return first;
}

Result<std::string> ReadPassword() {
  return ReadStdinLine().value_or(std::string());
}

}  // namespace quorate::cli
