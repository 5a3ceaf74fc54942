#include "backup/restore/backup_identity.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "backup/restore/scratch_directory.h"
#include "env/posix/os_random.h"

namespace quorate::server {
namespace {

struct SavedState {
  std::uint64_t history = 0;
  std::uint64_t index = 0;
  Revision revision = 0;
  std::uint64_t cluster = 7;
  std::uint64_t group = 1;
};

// Writes the files 0.snap, 1.snap and so on, the oldest first.
void WriteBackupFiles(const std::string& folder, const std::vector<SavedState>& states) {
  std::filesystem::create_directories(folder);
  for (std::size_t i = 0; i < states.size(); ++i) {
    replica::SnapshotHeader header;
    header.cluster = ClusterId(states[i].cluster);
    header.group = GroupId(states[i].group);
    header.history = states[i].history;
    header.meta.last = LogIndex(states[i].index);
    header.revision = states[i].revision;
    header.created_wall_ns = static_cast<std::int64_t>(i) + 1;

    replica::SnapshotWriter writer;
    std::ofstream file(folder + "/" + std::to_string(i) + ".snap", std::ios::binary);
    file << writer.Header(header);
    file << writer.End();
  }
}

TEST(BackupIdentityTest, FolderNeedsAChoiceExactlyIfItHasSeveralHistories) {
  struct Case {
    const char* name;
    std::vector<SavedState> states;
    std::vector<int> choices;  // The newest file of each history.
  };
  const std::vector<Case> cases = {
      {"one id", {{5, 10, 10}, {5, 20, 20}}, {1}},
      {"one id, and a stale member's file last", {{5, 20, 20}, {5, 10, 10}}, {1}},
      {"another id that is further ahead", {{5, 10, 10}, {6, 20, 20}, {6, 30, 30}}, {2, 0}},
      {"two ids in turns", {{5, 10, 10}, {6, 20, 20}, {5, 30, 30}}, {2, 1}},
      {"an id after none", {{0, 10, 10}, {5, 20, 20}}, {1, 0}},
      {"no id, and nothing goes back", {{0, 10, 10}, {0, 10, 10}, {0, 20, 15}}, {2}},
      {"no id, and the index goes back and overtakes", {{0, 10, 5}, {0, 2, 5}, {0, 20, 20}}, {2, 0}},
      {"no id, and only the revision goes back", {{0, 10, 10}, {0, 50, 1}, {0, 60, 20}}, {2, 0}},
      {"no id, and another cluster", {{0, 10, 10}, {0, 20, 20, 8}}, {1, 0}},
      {"a space beside its cluster", {{5, 10, 10}, {6, 2, 2, 7, 99}}, {0}},
      {"two histories of a space", {{5, 10, 10, 7, 99}, {6, 20, 20, 7, 99}}, {1, 0}},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.name);
    const ScratchDirectory folder(testing::TempDir() + "/backups-" + std::to_string(env::OsRandom().Next()));
    WriteBackupFiles(folder.path(), one.states);
    const auto path_of = [&folder](int number) { return folder.path() + "/" + std::to_string(number) + ".snap"; };

    const Result<NewestBackup> newest = FindNewestBackup(folder.path());
    ASSERT_TRUE(newest.ok()) << newest.status().message();
    EXPECT_EQ(newest->path, path_of(one.choices.front()));
    ASSERT_EQ(newest->histories.size(), one.choices.size());
    for (std::size_t i = 0; i < one.choices.size(); ++i)
      EXPECT_THAT(newest->histories[i], testing::StartsWith(path_of(one.choices[i])));
    EXPECT_EQ(ChooseBackup(folder.path()).ok(), one.choices.size() == 1);
  }
}

}  // namespace
}  // namespace quorate::server
