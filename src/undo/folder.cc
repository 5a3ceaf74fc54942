#include "undo/folder.h"

#include <absl/strings/str_split.h>
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "undo/file_names.h"

namespace quorate::cli::undo {
namespace {

constexpr char kPartialName[] = "%partial";  // A file that is being written. A crash may leave it behind.
constexpr char kMarkAttribute[] = "user.quorate.config";
constexpr int kReadFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
constexpr mode_t kPrivateDirectory = 0700, kPrivateFile = 0600;

std::string JoinPath(const std::string& directory, const std::string& name) {
  return directory.empty() ? name : directory + "/" + name;
}

// Returns the directory and the name.
std::pair<std::string, std::string> SplitPath(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) return {"", path};
  return {path.substr(0, slash), path.substr(slash + 1)};
}

}  // namespace

Folder::Descriptor::~Descriptor() {
  if (number_ >= 0) ::close(number_);
}

Result<std::unique_ptr<Folder>> Folder::Open(const std::string& directory, bool creates) {
  if (creates) {
    const mode_t old_mask = ::umask(~kPrivateDirectory & 0777);
    std::error_code ignored;  // Opening the directory reports the cause.
    std::filesystem::create_directories(directory, ignored);
    ::umask(old_mask);
  }

  Descriptor root(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (root.get() >= 0) return std::unique_ptr<Folder>(new Folder(directory, std::move(root)));
  const StatusCode code = errno == ENOENT ? StatusCode::kNotFound : StatusCode::kFailedPrecondition;
  return Status(code, "cannot open the folder " + directory + ": " + std::strerror(errno));
}

Status Folder::Failure(const std::string& path, const char* action) const {
  const std::string cause = std::strerror(errno);
  return Status::FailedPrecondition(std::string("cannot ") + action + " " + JoinPath(directory_, path) + ": " + cause);
}

// Opens one name at a time, because O_NOFOLLOW concerns only the last name of a path.
Result<Folder::Descriptor> Folder::OpenDirectory(const std::string& path, bool creates) const {
  constexpr int kFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  Descriptor directory(::openat(root_.get(), ".", kFlags));
  const std::vector<std::string> names = absl::StrSplit(path, '/', absl::SkipEmpty());
  for (const std::string& name : names) {
    if (directory.get() < 0) break;
    if (creates && ::mkdirat(directory.get(), name.c_str(), kPrivateDirectory) != 0 && errno != EEXIST)
      return Failure(path, "create");
    directory = Descriptor(::openat(directory.get(), name.c_str(), kFlags));
  }
  if (directory.get() < 0) return Failure(path, "open");
  return directory;
}

Result<std::vector<std::string>> Folder::NamesIn(const std::string& path) const {
  ASSIGN_OR_RETURN(Descriptor directory, OpenDirectory(path, /*creates=*/false));
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(::fdopendir(directory.get()), ::closedir);
  if (entries == nullptr) return Failure(path, "list");
  directory.Release();

  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = ::readdir(entries.get());
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != ".." && name != kPartialName && !IsGitsName(name)) names.emplace_back(name);
  }
  if (errno != 0) return Failure(path, "list");
  return names;
}

Result<std::string> Folder::ReadFile(const Descriptor& parent, const std::string& name, const std::string& path) const {
  const Descriptor file(::openat(parent.get(), name.c_str(), kReadFlags));
  if (file.get() < 0) return Failure(path, "open");

  std::string contents;
  std::array<char, 16 << 10> chunk;
  for (;;) {
    const ssize_t count = ::read(file.get(), chunk.data(), chunk.size());
    if (count == 0) return contents;
    if (count < 0) return Failure(path, "read");
    contents.append(chunk.data(), static_cast<std::size_t>(count));
    if (contents.size() > kFileBytesMax)
      return Status::FailedPrecondition(JoinPath(directory_, path) + " has more than 16 MiB, which no value can have");
  }
}

Result<Folder::Contents> Folder::ReadAll(const ListIgnored& list_ignored) const {
  Contents contents;
  std::set<std::string> ignored_by_git;  // An ignored repository is listed as one path, which ends with a slash.
  std::vector<std::string> unread{""};
  while (!unread.empty()) {
    const std::string directory_path = std::move(unread.back());
    unread.pop_back();
    ASSIGN_OR_RETURN(const std::vector<std::string> names, NamesIn(directory_path));
    ASSIGN_OR_RETURN(const Descriptor directory, OpenDirectory(directory_path, /*creates=*/false));

    // git does not look into a submodule.
    const bool has_own_rules = directory_path.empty() || ::faccessat(directory.get(), ".git", F_OK, 0) == 0;
    if (list_ignored && has_own_rules) {
      ASSIGN_OR_RETURN(const std::vector<std::string> ignored, list_ignored(JoinPath(directory_, directory_path)));
      for (const std::string& path : ignored) ignored_by_git.insert(JoinPath(directory_path, path));
    }

    for (const std::string& name : names) {
      const std::string path = JoinPath(directory_path, name);
      const bool is_ignored = ignored_by_git.contains(path) || ignored_by_git.contains(directory_path + "/");
      struct stat status {};
      if (::fstatat(directory.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return Failure(path, "read");
      if (S_ISDIR(status.st_mode)) {
        if (is_ignored) ignored_by_git.insert(path + "/");
        unread.push_back(path);
      } else if (is_ignored || (list_ignored && IsEditorsName(name))) {
        contents.ignored.insert(path);
      } else if (S_ISREG(status.st_mode)) {
        ASSIGN_OR_RETURN(contents.files[path], ReadFile(directory, name, path));
      } else {
        // To skip it would make its key look deleted.
        const char* const kind =
            S_ISLNK(status.st_mode) ? " is a symbolic link, and no link is followed" : " is not a regular file";
        return Status::FailedPrecondition(JoinPath(directory_, path) + kind);
      }
    }
  }
  return contents;
}

Result<std::string> Folder::Read(const std::string& path) const {
  const auto [parent_path, name] = SplitPath(path);
  ASSIGN_OR_RETURN(const Descriptor parent, OpenDirectory(parent_path, /*creates=*/false));
  return ReadFile(parent, name, path);
}

bool Folder::IsDirectory(const std::string& path) const {
  return OpenDirectory(path, /*creates=*/false).ok();
}

Status Folder::Write(const std::string& path, std::string_view contents) const {
  const auto [parent_path, name] = SplitPath(path);
  ASSIGN_OR_RETURN(const Descriptor parent, OpenDirectory(parent_path, /*creates=*/true));
  ::unlinkat(parent.get(), kPartialName, 0);
  Descriptor file(::openat(parent.get(), kPartialName, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kPrivateFile));
  if (file.get() < 0) return Failure(path, "create");

  while (!contents.empty()) {
    const ssize_t count = ::write(file.get(), contents.data(), contents.size());
    if (count < 0) break;
    contents.remove_prefix(static_cast<std::size_t>(count));
  }
  const bool is_written = contents.empty() && ::close(file.Release()) == 0;
  if (is_written && ::renameat(parent.get(), kPartialName, parent.get(), name.c_str()) == 0) return Status::Ok();

  Status failure = Failure(path, "write");
  ::unlinkat(parent.get(), kPartialName, 0);
  return failure;
}

Status Folder::Remove(const std::string& path) const {
  for (std::string removed = path; !removed.empty(); removed = SplitPath(removed).first) {
    const auto [parent_path, name] = SplitPath(removed);
    ASSIGN_OR_RETURN(const Descriptor parent, OpenDirectory(parent_path, /*creates=*/false));
    const bool is_file = removed == path;
    if (::unlinkat(parent.get(), name.c_str(), is_file ? 0 : AT_REMOVEDIR) == 0) continue;
    return is_file ? Failure(path, "remove") : Status::Ok();
  }
  return Status::Ok();
}

Result<Folder::Descriptor> Folder::OpenFile(const std::string& path) const {
  const auto [parent_path, name] = SplitPath(path);
  ASSIGN_OR_RETURN(const Descriptor parent, OpenDirectory(parent_path, /*creates=*/false));
  Descriptor file(::openat(parent.get(), name.c_str(), kReadFlags));
  if (file.get() < 0) return Failure(path, "open");
  return file;
}

void Folder::SetMark(const std::string& path, std::string_view mark) const {
  const Result<Descriptor> file = OpenFile(path);
  if (file.ok()) ::fsetxattr(file->get(), kMarkAttribute, mark.data(), mark.size(), 0);
}

std::string Folder::MarkOf(const std::string& path) const {
  const Result<Descriptor> file = OpenFile(path);
  std::array<char, 128> mark{};
  const ssize_t size = file.ok() ? ::fgetxattr(file->get(), kMarkAttribute, mark.data(), mark.size()) : 0;
  return size > 0 ? std::string(mark.data(), static_cast<std::size_t>(size)) : std::string();
}

}  // namespace quorate::cli::undo
