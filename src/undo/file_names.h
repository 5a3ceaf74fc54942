// Maps the keys below a prefix to the paths of files in a folder, and back. docs/guide/config.md has the rules. These
// are plain functions.
//
// A name keeps its bytes where it can. %XX stands for a byte that a file's name cannot or should not have. The other
// uses of % cannot be mistaken for that, because none has two hexadecimal digits after it.
#pragma once

#include <string>
#include <string_view>

namespace quorate::cli::undo {

// Inside a folder, this file has the value of the key that the folder itself is named after.
inline constexpr char kOwnValueName[] = "%value";

// `key` is relative to the prefix, and so is the result to the folder.
std::string PathOfKey(std::string_view key);
// The inverse. For the folder's own kOwnValueName, the caller must not call it.
std::string KeyOfPath(std::string_view path);

// Returns true for .git, .gitignore and the like, in any letter case. PathOfKey never returns such a name.
bool IsGitsName(std::string_view name);
// Returns true for the backups, swap files and locks that editors leave beside a file. No result of PathOfKey ends with
// such a name.
bool IsEditorsName(std::string_view name);

}  // namespace quorate::cli::undo
