#include "undo/folder_source.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/codec.h"
#include "base/hex.h"
#include "base/sha256.h"
#include "coord/znode/paths.h"
#include "toolkit/output.h"
#include "txn/sql/ledger.h"
#include "undo/file_names.h"

namespace quorate::cli::undo {
namespace {

void AddRecord(std::string_view role, std::string_view name, std::string_view content, Sha256* digest) {
  Writer record;
  for (const std::string_view field : {role, name, content}) record.PutBytes(field);
  digest->Add(record.view());
}

}  // namespace

Result<FolderSource> FolderSource::Make(const Options& options, const Folder& folder, Folder::Contents contents,
                                        std::string space, std::vector<Item> keys) {
  FolderSource source(options, folder, std::move(space));
  for (Item& item : keys) {
    std::string key = item.key;
    source.keys_.emplace_hint(source.keys_.end(), std::move(key), std::move(item));
  }

  for (auto& [path, bytes] : contents.files) RETURN_IF_ERROR(source.AddFile(path, std::move(bytes)));
  for (const std::string& path : contents.ignored) source.Ignore(path);
  return source;
}

void FolderSource::Ignore(const std::string& path) {
  ignored_paths_.insert(path);
  ignored_keys_.insert(KeyOf(path));
}

std::vector<std::string> FolderSource::PathsOfKeysWithoutFile() const {
  const std::string prefix = base();
  std::vector<std::string> paths;
  for (const auto& [key, item] : keys_) {
    if (!key.starts_with(prefix) || !IsPulled(item) || files_.contains(key) || ignored_keys_.contains(key)) continue;
    paths.push_back(PathOfKey(key.substr(prefix.size())));
  }
  return paths;
}

std::string FolderSource::base() const {
  return has_znodes() ? coord::ChildOf(options_.key, "") : options_.key;
}

std::string FolderSource::KeyOf(const std::string& path) const {
  return path == kOwnValueName ? options_.key : base() + KeyOfPath(path);
}

bool FolderSource::HasIgnoredFile(const std::string& key) const {
  return ignored_keys_.contains(key) && !files_.contains(key);
}

std::string FolderSource::MarkFor(const std::string& key, const std::string& contents) const {
  Sha256 digest;
  AddRecord(options_.kind, "", space_, &digest);
  AddRecord("file", key, contents, &digest);
  return HexBytes(digest.Digest());
}

bool FolderSource::IsReserved(const std::string& key) const {
  if (has_znodes()) return (key + "/").starts_with(coord::ChildOf(coord::kSystemZnode, ""));
  return options_.kind == coord::kKeyKind && key.starts_with(txn::kLedgerPrefix);
}

Status FolderSource::AddFile(const std::string& path, std::string contents) {
  const auto refuse = [&path](const std::string& why) {
    return Status::InvalidArgument("the file " + Printable(path) + why);
  };
  const bool is_own_value = path == kOwnValueName;
  if (is_own_value && !has_znodes())
    return refuse(" would be the key before the prefix's slash, which is not selected");

  const std::string key = KeyOf(path);
  if (key.empty() || (has_znodes() && !coord::IsValidPath(key)))
    return refuse(" has a name that no key of this kind can have");
  const auto [file, is_new] = files_.try_emplace(key, File{path, std::move(contents)});
  return is_new ? Status::Ok() : refuse(" stands for the same key as " + Printable(file->second.path));
}

// ---- From the files to the keys

// Maps each key to the state that it should have. Unset means that it should not exist.
std::map<std::string, std::optional<Item>> FolderSource::WantedItems() const {
  std::map<std::string, std::optional<Item>> wanted;
  for (const auto& [key, item] : keys_) {
    if (IsManaged(item) && !HasIgnoredFile(key)) wanted.emplace_hint(wanted.end(), key, std::nullopt);
  }
  for (const auto& [key, file] : files_) wanted[key] = Item{key, file.contents};
  if (!has_znodes()) return wanted;

  // A znode that has no file of its own is needed if it has a file or an ephemeral znode below it. It is empty, but
  // its present data goes only with the keys that are removed.
  const auto keep = [&](const std::string& path, bool is_cleared) {
    std::optional<Item>& item = wanted[path];
    if (item) return;
    const auto present = keys_.find(path);
    const bool is_empty = present == keys_.end() || (is_cleared && !HasIgnoredFile(path));
    item = Item{path, is_empty ? "" : present->second.value.value_or("")};
  };
  const auto keep_parents = [&](std::string path, bool is_cleared) {
    while (path != options_.key) {
      path = coord::ParentOf(path);
      keep(path, is_cleared);
    }
  };
  for (const auto& [key, file] : files_) keep_parents(key, options_.remove_created);
  for (const auto& [key, item] : keys_) {
    if (!IsManaged(item) || HasIgnoredFile(key)) keep_parents(key, /*is_cleared=*/false);
  }
  if (keys_.contains(options_.key)) keep(options_.key, options_.remove_created);
  return wanted;
}

Status FolderSource::Compare(Plan* plan) const {
  const std::map<std::string, std::optional<Item>> all_wanted = WantedItems();
  for (auto [key, wanted] : all_wanted) {
    if (!wanted) continue;
    if (IsReserved(key))
      return Status::InvalidArgument(Printable(key) + " belongs to the server, and cannot be written");
    const auto present = keys_.find(key);
    if (present == keys_.end()) {
      RETURN_IF_ERROR(plan->Add(std::move(wanted), std::nullopt));
      continue;
    }

    // A file has neither an ACL nor flags, and cannot tell null data from empty data.
    const Item& now = present->second;
    if (wanted->value == now.value.value_or("")) {
      const bool lacks_file = !files_.contains(key) && !HasIgnoredFile(key) && !wanted->value->empty();
      if (lacks_file && !options_.remove_created) plan->Note(Decision::kCreated, key);
      continue;
    }
    wanted->attributes = now.attributes;
    RETURN_IF_ERROR(plan->Add(std::move(wanted), now));
  }

  for (auto entry = all_wanted.rbegin(); entry != all_wanted.rend(); ++entry) {
    if (!entry->second) RETURN_IF_ERROR(plan->Add(std::nullopt, keys_.at(entry->first)));
  }
  return Status::Ok();
}

std::vector<Step> FolderSource::ConditionsBeside(const std::vector<Step>& writes) const {
  std::set<std::string_view> written;
  for (const Step& step : writes) written.insert(step.item.key);

  std::vector<Step> conditions;
  for (const auto& [key, item] : keys_) {
    if (!IsManaged(item) || written.contains(key)) continue;
    conditions.push_back(
        {Decision::kChanged, {.key = key, .mod_revision = item.mod_revision, .acl_version = item.acl_version}});
  }
  return conditions;
}

std::string FolderSource::Digest(const std::vector<Step>& writes) const {
  Sha256 digest;
  const auto add = [&digest](std::string_view role, std::string_view name, std::string_view content) {
    AddRecord(role, name, content, &digest);
  };

  add(options_.kind, options_.key, space_);
  for (const auto& [decision, item] : writes)
    add(decision == Decision::kRemove ? "remove" : "write", item.key, item.value.value_or(""));
  for (const auto& [key, file] : files_) add("file", key, file.contents);
  for (const auto& [key, item] : keys_) {
    if (!IsManaged(item)) continue;
    add("value", key, item.value.value_or(""));
    add("version", std::to_string(item.mod_revision), std::to_string(item.acl_version));
  }
  constexpr std::size_t kShownBytes = 16;
  return HexBytes(digest.Digest().substr(0, kShownBytes));
}

void FolderSource::MarkFiles() const {
  for (const auto& [key, file] : files_) folder_.SetMark(file.path, MarkFor(key, file.contents));
}

// ---- From the keys to the files

bool FolderSource::HasKeyBelow(const std::string& key) const {
  const std::string prefix = key == "/" && has_znodes() ? key : key + "/";
  for (auto below = keys_.lower_bound(prefix); below != keys_.end() && below->first.starts_with(prefix); ++below) {
    if (below->first != key && IsManaged(below->second)) return true;
  }
  return false;
}

// An empty znode needs no file if it is a folder.
bool FolderSource::IsPulled(const Item& item) const {
  if (!IsManaged(item)) return false;
  if (!has_znodes() || !item.value.value_or("").empty()) return true;
  return item.key != options_.key && !HasKeyBelow(item.key);
}

bool FolderSource::has_files() const {
  return std::ranges::any_of(files_, [](const auto& entry) { return !entry.second.path.starts_with('.'); });
}

bool FolderSource::has_only_ignored_files() const {
  return files_.empty() &&
         std::ranges::any_of(ignored_paths_, [](const std::string& path) { return !path.starts_with('.'); });
}

bool FolderSource::has_keys() const {
  return std::ranges::any_of(keys_, [this](const auto& entry) { return IsPulled(entry.second); });
}

// People keep pulled secrets out of git, and still want them to follow their keys.
Status FolderSource::ReadIgnoredFilesOfKeys() {
  for (const std::string& path : ignored_paths_) {
    const auto present = keys_.find(KeyOf(path));
    if (present == keys_.end() || !IsManaged(present->second) || !HasIgnoredFile(present->first)) continue;
    ASSIGN_OR_RETURN(std::string contents, folder_.Read(path));
    RETURN_IF_ERROR(AddFile(path, std::move(contents)));
  }
  return Status::Ok();
}

std::vector<std::string> FolderSource::FindUnsavedFiles(bool prunes) const {
  std::vector<std::string> paths;
  for (const auto& [key, file] : files_) {
    const auto present = keys_.find(key);
    const bool is_stale = present == keys_.end() || !IsManaged(present->second);
    const bool is_lost = is_stale ? prunes : file.contents != present->second.value.value_or("");
    if (is_lost && folder_.MarkOf(file.path) != MarkFor(key, file.contents)) paths.push_back(file.path);
  }
  return paths;
}

Result<FolderSource::Pull> FolderSource::PlanPull(bool prunes) {
  RETURN_IF_ERROR(ReadIgnoredFilesOfKeys());
  Pull pull;
  pull.unsaved = FindUnsavedFiles(prunes);
  for (const auto& [key, item] : keys_) {
    const auto file = files_.find(key);
    const bool has_file = file != files_.end();
    const bool is_folder = HasKeyBelow(key);
    const bool file_is_in_the_way =
        has_file && is_folder && !("/" + file->second.path).ends_with(std::string("/") + kOwnValueName);
    if (!IsManaged(item) || (!IsPulled(item) && !has_file)) {
      if (has_file) pull.stale.push_back(file->second.path);
      continue;
    }

    if (file_is_in_the_way) pull.moved.push_back(file->second.path);
    if (has_file && !file_is_in_the_way) {
      if (file->second.contents == item.value.value_or("")) {
        ++pull.unchanged;
      } else {
        pull.writes[file->second.path] = &item;
      }
    } else if (has_znodes() && key == options_.key) {
      pull.writes[kOwnValueName] = &item;
    } else if (IsPulled(item)) {
      std::string path = PathOfKey(std::string_view(key).substr(base().size()));
      if (path.size() > Folder::kPathBytesMax)
        return Status::OutOfRange("the key " + Printable(key.substr(0, 100)) +
                                  "... needs a path of more than 3,500 bytes");
      if (is_folder || folder_.IsDirectory(path)) path.append("/").append(kOwnValueName);
      pull.writes[path] = &item;
    }
  }

  for (const auto& [key, file] : files_) {
    if (!keys_.contains(key)) pull.stale.push_back(file.path);
  }
  for (const std::string& path : pull.stale) {
    const auto below = pull.writes.lower_bound(path + "/");
    if (!prunes && below != pull.writes.end() && below->first.starts_with(path + "/"))
      return Status::FailedPrecondition("the stale file " + Printable(path) +
                                        " has the name of a new folder: add --prune");
  }
  return pull;
}

Status FolderSource::Execute(const Pull& pull, bool prunes) const {
  for (const auto& [key, file] : files_) {
    const auto present = keys_.find(key);
    const bool is_equal = present != keys_.end() && file.contents == present->second.value.value_or("");
    if (is_equal) folder_.SetMark(file.path, MarkFor(key, file.contents));
  }

  if (prunes) {
    for (const std::string& path : pull.stale) RETURN_IF_ERROR(folder_.Remove(path));
  }
  for (const std::string& path : pull.moved) RETURN_IF_ERROR(folder_.Remove(path));
  for (const auto& [path, item] : pull.writes) {
    const std::string contents = item->value.value_or("");
    RETURN_IF_ERROR(folder_.Write(path, contents));
    folder_.SetMark(path, MarkFor(item->key, contents));
  }
  return Status::Ok();
}

}  // namespace quorate::cli::undo
