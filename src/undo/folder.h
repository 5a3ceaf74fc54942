// Folder reads and writes the files below one directory. It follows no symbolic link below that directory, so a folder
// from someone else's repository can neither reveal nor overwrite other files. It does not see git's own files.
//
// Paths are relative to the directory. The methods block. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace quorate::cli::undo {

class Folder {
 public:
  static constexpr std::size_t kFileBytesMax = 16 << 20;
  static constexpr std::size_t kPathBytesMax = 3'500;  // With the folder's own path, git allows 4,095.

  // Returns NOT_FOUND if there is no such directory, unless `creates` is set.
  static Result<std::unique_ptr<Folder>> Open(const std::string& directory, bool creates);

  struct Contents {
    std::map<std::string, std::string> files;  // By path.
    std::set<std::string> ignored;             // The paths of the files that were not read.
  };
  // Returns the paths that git ignores below a directory, relative to that directory.
  using ListIgnored = std::function<Result<std::vector<std::string>>(const std::string& directory)>;

  // Reads all files. It fails at a link, at a device, and at a file that is too large. Unless `list_ignored` is null,
  // it skips editors' files, and what that function returns for the folder and for each repository inside it.
  Result<Contents> ReadAll(const ListIgnored& list_ignored) const;
  Result<std::string> Read(const std::string& path) const;
  bool IsDirectory(const std::string& path) const;

  // Replaces the file in one step, and creates its directories. Only the user can read either.
  Status Write(const std::string& path, std::string_view contents) const;
  Status Remove(const std::string& path) const;  // Also removes the directories that become empty.

  // A file's mark is a short text in an extended attribute, which neither git nor a copy carries along. If the file
  // system has no such attributes or the file is read-only, SetMark does nothing. A missing mark is empty.
  void SetMark(const std::string& path, std::string_view mark) const;
  std::string MarkOf(const std::string& path) const;

 private:
  class Descriptor {
   public:
    explicit Descriptor(int number) : number_(number) {}
    Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
    Descriptor& operator=(Descriptor&& other) noexcept {
      std::swap(number_, other.number_);
      return *this;
    }
    ~Descriptor();

    int get() const { return number_; }
    int Release() { return std::exchange(number_, -1); }

   private:
    int number_;
  };

  Folder(std::string directory, Descriptor root) : directory_(std::move(directory)), root_(std::move(root)) {}

  Status Failure(const std::string& path, const char* action) const;  // Reads errno.
  Result<Descriptor> OpenDirectory(const std::string& path, bool creates) const;
  Result<std::vector<std::string>> NamesIn(const std::string& path) const;
  Result<Descriptor> OpenFile(const std::string& path) const;
  Result<std::string> ReadFile(const Descriptor& parent, const std::string& name, const std::string& path) const;

  const std::string directory_;
  const Descriptor root_;
};

}  // namespace quorate::cli::undo
