// FolderSource compares a folder with the keys below a prefix. In one direction, it is the source of a Plan that makes
// the keys equal to the files. In the other, it makes the files equal to the keys.
//
// Some keys belong to sessions or to the server: leased keys, ephemeral znodes, held locks, the SQL ledger and
// /zookeeper. They are never written, removed or pulled. It holds all files and keys in memory. Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "undo/folder.h"
#include "undo/plan.h"

namespace quorate::cli::undo {

class FolderSource {
 public:
  // `options.key` is the path of a znode, or else a prefix that is empty or ends with a slash. `keys` are the result of
  // DataModel::List. `options` and `folder` must outlive the result.
  static Result<FolderSource> Read(const Options& options, const Folder& folder, std::vector<Item> keys);

  bool has_files() const;  // Hidden files do not count, because programs leave them in empty folders.
  bool has_keys() const;   // Counts only those that are pulled.

  // Passes all keys to `plan`. A parent znode is created before its children, and removed after them.
  Status Compare(Plan* plan) const;
  // Returns conditions for the keys that exist, and that are not in `writes`.
  std::vector<Step> ConditionsBeside(const std::vector<Step>& writes) const;
  // Changes whenever a file or a key does, and differs between spaces.
  std::string Digest(const std::string& space_id) const;

  struct Pull {
    std::map<std::string, const Item*> writes;  // By path.
    std::vector<std::string> stale;             // The files that have no key.
    std::vector<std::string> moved;             // The files whose names are needed for folders.
    std::size_t unchanged = 0;
  };
  // The result points into this object. It fails if a stale file is in the way, unless `prunes` is set.
  Result<Pull> PlanPull(bool prunes) const;

 private:
  struct File {
    std::string path, contents;
  };

  FolderSource(const Options& options, const Folder& folder) : options_(options), folder_(folder) {}

  bool has_znodes() const { return options_.kind == coord::kZnodeKind; }
  std::string base() const;  // What precedes the relative part of each key.
  bool IsReserved(const std::string& key) const;
  bool IsManaged(const Item& item) const { return !item.has_session && !IsReserved(item.key); }
  bool HasKeyBelow(const std::string& key) const;
  bool IsPulled(const Item& item) const;
  Status AddFile(const std::string& path, std::string contents);
  std::map<std::string, std::optional<Item>> WantedItems() const;

  const Options& options_;
  const Folder& folder_;
  std::map<std::string, File> files_;  // By key.
  std::map<std::string, Item> keys_;
};

}  // namespace quorate::cli::undo
