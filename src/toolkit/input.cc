#include "toolkit/input.h"

#include <iostream>
#include <iterator>

#include "base/text.h"

namespace quorate::cli {

Result<std::string> ReadAllStdin() {
  std::string content{std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>()};
  if (std::cin.bad()) return Status::InvalidArgument("standard input cannot be read");
  return content;
}

std::optional<Result<std::string>> ReadStdinLine() {
  std::string line;
  if (!std::getline(std::cin, line)) return std::nullopt;
  Result<std::string> text = NormalizeText(line + "\n", "standard input");
  if (text.ok()) text->pop_back();
  return text;
}

}  // namespace quorate::cli
