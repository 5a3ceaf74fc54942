// FolderSource compares a folder with the keys below a prefix. In one direction, it is the source of a Plan that makes
// the keys equal to the files. In the other, it makes the files equal to the keys.
//
// Some keys belong to sessions or to the server: leased keys, ephemeral znodes, held locks, the claims of periodic
// jobs, the SQL ledger and /zookeeper. They are never written, removed or pulled. A key whose file is ignored is
// neither written nor removed.
//
// If a file differs from its key, either may have changed. So a file that is seen to equal its key gets a mark, which
// is a hash of the space, the key and the contents. A file whose mark still fits has nothing that the store never had,
// and a pull may replace it. Any other file may have an edit.
//
// It holds all files and keys in memory. Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "undo/folder.h"
#include "undo/plan.h"

namespace quorate::cli::undo {

class FolderSource {
 public:
  // `options.key` is the path of a znode, or else a prefix that is empty or ends with a slash. `keys` are the result of
  // DataModel::List. `space` identifies their space. `options` and `folder` must outlive the result.
  static Result<FolderSource> Make(const Options& options, const Folder& folder, Folder::Contents contents,
                                   std::string space, std::vector<Item> keys);

  bool has_files() const;  // Hidden files do not count, because programs leave them in empty folders.
  bool has_keys() const;   // Counts only those that are pulled.
  bool has_only_ignored_files() const;
  const std::set<std::string>& ignored_paths() const { return ignored_paths_; }
  std::vector<std::string> PathsOfKeysWithoutFile() const;
  void Ignore(const std::string& path);  // The file need not exist, unless a pull follows.

  // Passes all keys to `plan`. A parent znode is created before its children, and removed after them.
  Status Compare(Plan* plan) const;
  // Returns conditions for the keys that exist, and that are not in `writes`.
  std::vector<Step> ConditionsBeside(const std::vector<Step>& writes) const;
  // Changes whenever a file, a key or the plan does, and differs between spaces.
  std::string Digest(const std::vector<Step>& writes) const;
  void MarkFiles() const;  // Call it when all keys are equal to their files.

  struct Pull {
    std::map<std::string, const Item*> writes;  // By path.
    std::vector<std::string> stale;             // The files that have no key.
    std::vector<std::string> moved;             // The files whose names are needed for folders.
    std::vector<std::string> unsaved;  // The files to replace or remove whose contents the store may never have had.
    std::size_t unchanged = 0;
  };
  // The result points into this object. It fails if a stale file is in the way, unless `prunes` is set.
  Result<Pull> PlanPull(bool prunes);
  Status Execute(const Pull& pull, bool prunes) const;

 private:
  struct File {
    std::string path, contents;
  };

  FolderSource(const Options& options, const Folder& folder, std::string space)
      : options_(options), folder_(folder), space_(std::move(space)) {}

  bool has_znodes() const { return options_.kind == coord::kZnodeKind; }
  std::string base() const;  // What precedes the relative part of each key.
  std::string KeyOf(const std::string& path) const;
  std::string MarkFor(const std::string& key, const std::string& contents) const;
  bool HasIgnoredFile(const std::string& key) const;
  bool IsReserved(const std::string& key) const;
  bool IsManaged(const Item& item) const { return !item.has_session && !IsReserved(item.key); }
  bool HasKeyBelow(const std::string& key) const;
  bool IsPulled(const Item& item) const;
  Status AddFile(const std::string& path, std::string contents);
  std::map<std::string, std::optional<Item>> WantedItems() const;
  Status ReadIgnoredFilesOfKeys();
  std::vector<std::string> FindUnsavedFiles(bool prunes) const;

  const Options& options_;
  const Folder& folder_;
  const std::string space_;
  std::map<std::string, File> files_;  // By key.
  std::map<std::string, Item> keys_;
  std::set<std::string> ignored_paths_, ignored_keys_;
};

}  // namespace quorate::cli::undo
