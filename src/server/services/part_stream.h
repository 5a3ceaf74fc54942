// PartStream: a group's state on this node, pinned, as one part of a file of spaces (backup/restore/space_file.h).
//
// Made by Pins and DeletedSpaces. Thread rule: the home thread; `done` is not called once this is destroyed.
#pragma once

#include <functional>
#include <memory>

#include "backup/restore/space_file.h"
#include "host/group_host.h"
#include "wal/log.h"

namespace quorate::server::spaces {

class PartStream {
 public:
  using Piece = coord::SnapshotDownload::Piece;
  using Given = std::function<void(Result<Piece>)>;

  // With `log`, the entries that it has behind the state follow, up to the first hole: any of them may have been
  // acknowledged. REQUIRES part.space then.
  static Result<std::unique_ptr<PartStream>> Open(host::GroupHost& host, SpacePart part, wal::Log* log);

  void Next(Given done);                   // one call at a time, none after the last piece
  LogIndex last() const { return last_; }  // of what it has given

 private:
  PartStream() = default;
  void OnEntries(const std::vector<consensus::Entry>& entries, const Given& done);

  SpacePart part_;
  std::unique_ptr<coord::SnapshotDownload> snapshot_;
  bool snapshot_given_ = false;
  wal::Log* log_ = nullptr;
  LogIndex last_;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::spaces
