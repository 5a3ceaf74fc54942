// Builds the argument and environment lists that exec and posix_spawn take. Any thread.
#pragma once

#include <string>
#include <vector>

namespace quorate::cli {

// The result ends with a null pointer, and is valid for as long as `words` is unchanged.
inline std::vector<char*> PointersTo(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace quorate::cli
