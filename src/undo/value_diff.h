// Shows how two values differ, in the manner of `diff -u`. A plain function.
#pragma once

#include <string>
#include <string_view>

namespace quorate::cli::undo {

// Returns the changed lines with three lines of context. Each line starts with "-", "+" or a space, and is safe to
// print on a terminal. If a value is not text, the result only gives the sizes.
std::string DiffValues(std::string_view before, std::string_view after);

}  // namespace quorate::cli::undo
