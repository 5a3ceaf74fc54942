// Implements `etcdctl snapshot` and the etcdutl commands. Snapshots are saved in etcd's format, and can be restored
// from either etcd's or Quorate's format. Commands that would modify or copy an etcd data directory are rejected.
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "backup/etcd/etcd_database_lock.h"
#include "backup/etcd/key_history_hash.h"
#include "backup/etcd/reader.h"
#include "backup/restore/restore.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "base/quantities.h"
#include "cli/admin/snapshot/snapshot_parts.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "toolkit/fields.h"

namespace quorate::cli::etcdctl {
namespace {

// How long the server may stay silent during a download, unless --command-timeout is given.
constexpr double kSnapshotIdleTimeoutSeconds = 60;

std::int64_t DecodeBigEndian64(std::string_view bytes) {
  std::uint64_t number = 0;
  for (const char c : bytes.substr(0, 8)) number = number << 8 | static_cast<unsigned char>(c);
  return static_cast<std::int64_t>(number);
}

// Computes the hash as etcd does, over the names, keys and values of all buckets.
Result<SnapshotSummary> SummarizeEtcdFile(const std::string& path) {
  ASSIGN_OR_RETURN(const auto lock, server::etcd_file::DatabaseLock::Acquire(path));
  const auto file = server::etcd_file::EtcdFileReader::Open(path);
  if (!file.ok()) return file.status();
  SnapshotSummary summary;
  summary.bytes = (*file)->size_bytes() - (*file)->digest().size();
  for (const std::string& bucket : (*file)->Buckets()) {
    summary.hash = ExtendCrc32c(summary.hash, bucket);
    RETURN_IF_ERROR((*file)->Walk(bucket, [&](std::string_view key, std::string_view value) {
      summary.hash = ExtendCrc32c(ExtendCrc32c(summary.hash, key), value);
      if (bucket == "key") summary.revision = DecodeBigEndian64(key);
      ++summary.keys;
      return Status::Ok();
    }));
  }
  return summary;
}

std::string Decimal(std::uint64_t number) {
  return std::to_string(number);
}

// Prints one result of etcdutl. `row` is for the simple and table formats.
int PrintFileResult(const std::string& format, const std::vector<std::string>& titles,
                    const std::vector<std::string>& row, const std::string& json, const std::string& fields) {
  if (format == "simple") {
    PrintLine(absl::StrJoin(row, ", "));
  } else if (format == "table") {
    PrintTable(titles, {row});
  } else if (format == "json") {
    PrintLine(json);
  } else if (format == "fields") {
    std::fputs(fields.c_str(), stdout);
  } else {
    return ReportError(kExitBadFeature,
                       format == "protobuf" ? "protobuf not supported as output format" : "unsupported output format");
  }
  return 0;
}

int PrintSummary(const SnapshotSummary& summary, const std::string& format) {
  const std::string revision = std::to_string(summary.revision);
  return PrintFileResult(format, {"hash", "revision", "total keys", "total size"},
                         {Hex(summary.hash), revision, Decimal(summary.keys), SizeText(summary.bytes)},
                         "{\"hash\":" + Decimal(summary.hash) + ",\"revision\":" + revision + ",\"totalKey\":" +
                             Decimal(summary.keys) + ",\"totalSize\":" + Decimal(summary.bytes) + "}",
                         FieldLine("Hash", Decimal(summary.hash)) + FieldLine("Revision", revision) +
                             FieldLine("Keys", Decimal(summary.keys)) + FieldLine("Size", Decimal(summary.bytes)));
}

// Returns 0 if `path` exists. Otherwise it prints etcdutl's error and returns the exit status.
int RequireFile(const std::string& path) {
  struct stat file_info = {};
  if (::stat(path.c_str(), &file_info) == 0) return 0;
  const std::string reason = errno == ENOENT ? "no such file or directory" : std::strerror(errno);
  return ReportError(kExitError, "stat " + path + ": " + reason);
}

// Rewrites https:// to http://, because peer TLS is configured when the members start and not during a restore.
std::string WithoutTls(std::string urls) {
  constexpr std::string_view kScheme = "https://";
  for (std::size_t at = 0; (at = urls.find(kScheme)) != std::string::npos;) urls.replace(at, kScheme.size(), "http://");
  return urls;
}

bool IsEmptyOrAbsent(const std::string& directory) {
  std::error_code error;
  return !std::filesystem::exists(directory, error) || std::filesystem::is_empty(directory, error);
}

}  // namespace

int SaveSnapshot(Invocation& call) {
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, "snapshot save expects one argument");
  const std::string& path = call.arguments[0];
  const bool has_timeout = call.flags.IsSet("command-timeout");
  const auto save = [&](client::EtcdClient& client) {
    const std::vector<std::string_view> endpoints = SplitList(call.connection.endpoints);
    if (endpoints.size() != 1) {
      return ReportError(kExitInterrupted, "snapshot must be requested to one selected node, not multiple [" +
                                               absl::StrJoin(endpoints, " ", absl::StreamFormatter()) + "]");
    }
    const Status saved = SaveEtcdSnapshot(client, path);
    if (!saved.ok()) return ReportRpcError(saved, kExitInterrupted);
    PrintLine("Snapshot saved at " + path);
    return 0;
  };
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  if (!has_timeout) call.connection.timeout_seconds = kSnapshotIdleTimeoutSeconds;
  return WithClient(call, save);
}

int ShowSnapshotStatus(Invocation& call) {
  if (call.arguments.size() != 1)
    return ReportError(kExitBadArguments, "snapshot status requires exactly one argument");
  const std::string& path = call.arguments[0];
  if (const int exit = RequireFile(path); exit != 0) return exit;
  const bool is_etcd_format = server::etcd_file::EtcdFileReader::Recognizes(path);
  const Result<SnapshotSummary> summary = is_etcd_format ? SummarizeEtcdFile(path) : Summarize(path);
  if (!summary.ok()) return ReportError(kExitError, summary.status().message());
  return PrintSummary(*summary, call.flags.GetString("write-out"));
}

int ShowFileHashKv(Invocation& call) {
  if (call.arguments.size() != 1)
    return ReportError(kExitError, "accepts 1 arg(s), received " + Decimal(call.arguments.size()));
  const std::string& path = call.arguments[0];
  if (const int exit = RequireFile(path); exit != 0) return exit;
  if (!server::etcd_file::EtcdFileReader::Recognizes(path))
    return ReportError(kExitError, path + " does not have etcd's format: save a file with `etcdctl snapshot save`");
  const auto lock = server::etcd_file::DatabaseLock::Acquire(path);
  if (!lock.ok()) return ReportError(kExitError, lock.status().message());
  const auto file = server::etcd_file::EtcdFileReader::Open(path);
  const Result<server::etcd_file::KeyHistoryHash> history =
      file.ok() ? server::etcd_file::HashKeyHistory(**file, call.flags.GetInt("rev")) : file.status();
  if (!history.ok()) return ReportError(kExitError, history.status().message());
  const std::string hash = Decimal(history->hash);
  const std::string revision = std::to_string(history->revision);
  const std::string compacted = std::to_string(history->compact_revision);
  return PrintFileResult(
      call.flags.GetString("write-out"), {"hash", "hash revision", "compact revision"}, {hash, revision, compacted},
      "{\"hash\":" + hash + ",\"hashRevision\":" + revision + ",\"compactRevision\":" + compacted + "}",
      FieldLine("Hash", hash) + FieldLine("Hash revision", revision) + FieldLine("Compact revision", compacted));
}

int RestoreSnapshot(Invocation& call) {
  const Flags& flags = call.flags;
  if (call.arguments.size() != 1)
    return ReportError(kExitBadArguments, "snapshot restore requires exactly one argument");
  const std::int64_t bump = flags.GetInt("bump-revision");
  if ((bump > 0) != flags.GetBool("mark-compacted")) {
    return ReportError(kExitBadArguments, "--mark-compacted required if --revision-bump > 0");
  }
  server::ServeFlags serve;
  serve.name = flags.GetString("name");
  serve.data_dir = flags.GetString("data-dir").empty() ? serve.name + ".etcd" : flags.GetString("data-dir");
  serve.initial_cluster = WithoutTls(flags.GetString("initial-cluster"));
  serve.cluster_token = flags.GetString("initial-cluster-token");
  serve.advertise_peer = WithoutTls(flags.GetString("initial-advertise-peer-urls"));
  if (!IsEmptyOrAbsent(serve.data_dir)) {
    return ReportError(kExitError, "data-dir " + GoQuoted(serve.data_dir) + " not empty or could not be read");
  }
  std::error_code ignored;
  std::filesystem::remove(serve.data_dir, ignored);  // Empty if it exists. Restore creates it again.
  server::RestoreOptions options;
  options.file = call.arguments[0];
  options.bump = bump;
  Result<server::ServeConfig> config = server::Validate(serve);
  if (!config.ok()) return ReportError(kExitError, config.status().message());
  options.config = *std::move(config);
  const Status restored = server::Restore(options).status();
  return restored.ok() ? 0 : ReportError(kExitError, restored.message());
}

int DefragmentDirectory(Invocation& call) {
  const std::string& directory = call.flags.GetString("data-dir");
  std::error_code error;
  if (std::filesystem::exists(directory + "/member", error) &&
      !std::filesystem::exists(directory + "/cluster", error)) {
    return ReportError(kExitError, directory + " is an etcd data directory, which Quorate never modifies");
  }
  if (!std::filesystem::exists(directory + "/wal", error)) {
    return ReportError(kExitError, directory + " is not a data directory");
  }
  std::fputs("nothing was done: a running member frees its disk space, and at once after defrag\n", stderr);
  return 0;
}

int RefuseBackup(Invocation& /*call*/) {
  return ReportError(kExitBadFeature,
                     "copying a data directory is not supported: save a snapshot with `etcdctl snapshot save FILE`, "
                     "and restore it with `etcdutl snapshot restore FILE --data-dir DIR`");
}

}  // namespace quorate::cli::etcdctl
