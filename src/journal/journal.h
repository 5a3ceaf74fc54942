// Journal keeps a node's record of who changed what, as files of JSON lines.
//
// The journal must never delay apply, so it can lose lines: when its disk is slow or full, in a crash, and to rotation.
// It also never sees the entries that a snapshot replaces. One rule makes all of these visible: each line names the
// index of the space's previous line, and so vouches only for the entries between the two. An entry that no line
// covers lies in a gap. So only a failed write needs a sync, which could delay that of the log. For readers that follow
// the files, the journal adds a line of the type "gap" when it notices one.
//
// Observe and stats may be called on any thread. The other methods block, and only one thread may call them.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/clock.h"
#include "env/disk.h"
#include "journal/history.h"
#include "journal/recorder.h"

namespace quorate::journal {

inline constexpr char kDirectory[] = "journal";

struct Options {
  coord::ChangeScope scope;
  std::uint64_t bytes_max = 0;
  std::uint64_t retention_ns = 0;
  // Differs whenever the same indexes may stand for other entries, as after a recovery. Files with another id are not
  // read, but they count towards the limits.
  std::uint64_t id = 0;
  std::int64_t queue_bytes_max = 16 << 20;
};

struct Stats {
  std::uint64_t bytes = 0;
  std::uint64_t dropped_lines = 0;
  std::string error;  // Why the latest write failed. Empty if it succeeded.
};

class Journal {
 public:
  Journal(Options options, env::Disk& disk, const env::Clock& clock);

  // Records a replica until the caller releases the result.
  std::shared_ptr<coord::ChangeObserver> Observe(GroupId group, const std::string& space);
  Stats stats() const;

  // Writes the queued lines and removes old files. Call it several times a second, and with `is_final` at the end.
  void Flush(bool is_final = false);
  // Covers everything that was applied before the call. A file that cannot be read is a gap.
  Page Read(const Query& query);

 private:
  struct Position {
    LogIndex index;
    std::int64_t last_ms = 0;
  };
  using Positions = std::map<GroupId, Position>;
  struct JournalFile {
    std::string path;
    std::uint64_t bytes = 0;
    std::int64_t last_ms = 0;
    Positions positions = {};  // Of each space's last line in the file.
  };

  Status LoadFiles();
  std::string ReadFile(const std::string& path) const;
  void Append(const Line& space, const QueuedLine& line);
  void WriteBuffer();
  Status WriteToFile();
  Status StartFile();
  void RemoveOldFiles();
  std::string FileSuffix() const;
  std::uint64_t FileBytesMax() const;

  const Options options_;
  env::Disk& disk_;
  const env::Clock& clock_;
  const std::shared_ptr<QueueBudget> budget_ = std::make_shared<QueueBudget>();

  mutable std::mutex mutex_;  // Guards the next two members.
  std::vector<std::shared_ptr<Recorder>> new_recorders_;
  std::string error_;
  std::atomic<std::uint64_t> bytes_ = 0;

  std::vector<std::shared_ptr<Recorder>> recorders_;
  std::vector<Line> live_positions_;  // As of the last Flush.
  bool is_loaded_ = false;
  std::deque<JournalFile> files_;
  std::unique_ptr<env::File> open_file_;  // Null, or the last of `files_`.
  std::uint64_t last_number_ = 0;
  std::uint64_t file_started_ns_ = 0;
  Positions written_, buffered_;
  std::string buffer_;
  std::uint64_t buffered_lines_ = 0;
};

}  // namespace quorate::journal
