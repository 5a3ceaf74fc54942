#include "cli/common/input.h"

#include <iostream>
#include <iterator>

#include "base/text.h"

namespace quorate::cli {

Result<std::string> ReadAll() {
  std::string all{std::istreambuf_iterator<char>(std::cin), std::istreambuf_iterator<char>()};
  if (std::cin.bad()) return Status::InvalidArgument("standard input cannot be read");
  return all;
}

std::optional<Result<std::string>> ReadLine() {
  std::string line;
  if (!std::getline(std::cin, line)) return std::nullopt;
  Result<std::string> text = PlainText(line + "\n", "standard input");
  if (text.ok()) text->pop_back();
  return text;
}

}  // namespace quorate::cli
