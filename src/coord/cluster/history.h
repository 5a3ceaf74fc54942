// History holds the id of a group's history, and what a restore has left for the group's first leader to do.
//
// A cluster id follows from the nodes' flags, so a cluster that starts again on empty disks has the id of the one
// before it, and so have two restores of one backup. The history id is random, and tells them apart. Each group has its
// own, and that of the system group stands for the cluster. A restore drops the id, and BeginHistory sets a new one
// (host/group_initializer.h).
//
// Both values are rows of kMeta. The class runs on the space's strand. Once the id is set, it never changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "coord/tables.h"

namespace quorate::coord {

// The nodes of a new cluster restore a backup separately and must get equal states, so they cannot take the revision
// from their clocks. The mark asks the first leader to do that.
struct RestoreMark {
  Revision restored_revision = 0;  // If the group is past it, the group has served below kHistoryLevel.
  Revision source_revision = 0;    // The highest revision that the old cluster is known to have reached.
  std::int64_t written_ns = 0;     // When the old cluster had that revision. Zero if that is unknown.
};

class History {
 public:
  static constexpr std::string_view kIdKey = "history";
  static constexpr std::string_view kMarkKey = "restored";

  static std::string EncodeMark(const RestoreMark& mark);

  explicit History(Tables& tables);

  std::uint64_t id() const { return id_; }  // Zero until BeginHistory has been applied.
  // Returns the mark of a restore, if the group, which is at `revision`, has not been written to since.
  std::optional<RestoreMark> PendingRestore(Revision revision) const;

  // Sets the id and removes the mark. REQUIRES that there is no id yet, and that `id` is not zero.
  void Begin(std::uint64_t id);

 private:
  Tables& tables_;
  std::uint64_t id_ = 0;
  std::optional<RestoreMark> mark_;
};

}  // namespace quorate::coord
