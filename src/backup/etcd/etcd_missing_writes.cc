#include "backup/etcd/etcd_missing_writes.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string_view>
#include <system_error>
#include <variant>

#include "backup/etcd/etcd_log.h"
#include "backup/etcd/etcd_requests.h"

namespace quorate::server::etcd_file {
namespace {

namespace fs = std::filesystem;

// Counts the write requests in the log after the index `applied`.
Result<std::uint64_t> CountWrites(const std::string& directory, std::uint64_t applied) {
  ASSIGN_OR_RETURN(const std::unique_ptr<EtcdLog> log, EtcdLog::Open(directory));
  std::uint64_t writes = 0;
  RETURN_IF_ERROR(log->Read(std::max(log->begin(), applied), [&](std::uint64_t, std::string_view request) {
    const Result<LoggedRequest> logged = DecodeRequest(request, [](const std::string&) { return std::string(); });
    const bool is_write =
        logged.ok() && logged->command && !std::holds_alternative<coord::AlarmRequest>(logged->command->body);
    writes += is_write ? 1 : 0;
    return Status::Ok();
  }));
  return writes;
}

}  // namespace

std::string DescribeMissingWrites(const std::string& path, LogIndex applied) {
  std::error_code ignored;
  const fs::path member = fs::absolute(path, ignored).parent_path().parent_path();
  const Result<std::uint64_t> writes = CountWrites((member / "wal").string(), applied.value);
  if (!writes.ok()) {
    return path +
           " is a member's own database, not a saved snapshot: if that etcd was killed, its last writes are only in "
           "its log and are missing here. To include them, pass its whole data directory instead of the file";
  }
  if (*writes == 0) return {};
  return path + " lacks the last " + std::to_string(*writes) +
         " writes of that etcd, which are only in its log. To include them, pass its data directory instead of the "
         "file: quorate snapshot restore " +
         member.parent_path().string();
}

}  // namespace quorate::server::etcd_file
