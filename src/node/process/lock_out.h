// Keeps ZooKeeper and Consul from starting on a data directory that Quorate has taken over. They would serve outdated
// or empty data there, and accept writes that Quorate never sees. The functions block. Any thread.
//
// Each of them keeps its data in one folder, and fails to start if a plain file has that folder's name. So Quorate
// gives the folder the suffix ".before-quorate", and puts a file in its place that says how to undo this.
#pragma once

#include <filesystem>
#include <string>

#include "base/result.h"

namespace quorate::server {

inline constexpr char kLockedOutSuffix[] = ".before-quorate";
// In a member's directory, this file has the state of a switch in place (server/switching).
inline constexpr char kSwitchFile[] = "switch";

// Returns true if a plain file has the folder's name.
bool IsLockedOut(const std::filesystem::path& folder);

// These return true if a process has the file, or one of the folder's files, open for writing, as far as the kernel
// tells.
bool IsOpenForWriting(const std::filesystem::path& file);
bool IsBeingWritten(const std::filesystem::path& folder);

// `server` is "ZooKeeper" or "Consul". The folder need not exist. After a crash, either the folder is where it was, or
// the file is; only a file system that cannot exchange two names may have neither. Calling it again finishes the work.
Status LockOut(const std::filesystem::path& folder, const std::string& server);

// Records in Quorate's data directory that all of the old server's folders are locked.
Status RecordLockOut(const std::filesystem::path& data_dir);

bool HasRecordedLockOut(const std::filesystem::path& data_dir);

// Call it if `folder` has data. Returns FAILED_PRECONDITION if the member in `data_dir` has locked that folder before,
// because the old server has then run again, and the member lacks its writes.
Status RefuseAfterWayBack(const std::filesystem::path& data_dir, const std::filesystem::path& folder,
                          const std::string& server);

}  // namespace quorate::server
