#include "backup/etcd/etcd_directory.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "backup/etcd/buckets.h"
#include "backup/etcd/reader.h"
#include "base/codec.h"
#include "base/hex.h"
#include "base/json_string.h"
#include "etcd/rpc.pb.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::string_view kAlarmBucket = "alarm";

bool Exists(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

// etcd stores a snapshot received from the leader under this name, until the snapshot replaces the database.
std::string ReceivedSnapshotName(std::uint64_t index) {
  return Hex(index, 16) + ".snap.db";
}

}  // namespace

Result<std::unique_ptr<EtcdDirectory>> EtcdDirectory::Open(const std::string& path, const std::string& log_directory) {
  const std::string snapshots = path + "/member/snap/";
  const std::string log = log_directory.empty() ? path + "/member/wal" : log_directory;
  if (!Exists(path + "/member")) {
    return Status::NotFound(path + " is not an etcd data directory: there is no " + path + "/member");
  }
  if (!Exists(log)) {
    return Status::NotFound(
        "there is no log " + log +
        (log_directory.empty() ? ": if etcd ran with --wal-dir, pass that directory with --etcd-wal-dir" : ""));
  }
  ASSIGN_OR_RETURN(DatabaseLock lock, DatabaseLock::Acquire(snapshots + "db"));
  std::unique_ptr<EtcdDirectory> directory(new EtcdDirectory(path, std::move(lock)));
  ASSIGN_OR_RETURN(directory->log_, EtcdLog::Open(log));
  const std::uint64_t begin = directory->log_->begin();
  if (Exists(snapshots + "db")) RETURN_IF_ERROR(directory->ReadDatabase(snapshots + "db"));
  const std::string received_path = snapshots + ReceivedSnapshotName(begin);
  if (directory->applied_ < begin && Exists(received_path)) RETURN_IF_ERROR(directory->ReadDatabase(received_path));
  if (directory->database_.empty()) return Status::NotFound("there is no database " + snapshots + "db");
  if (directory->applied_ < begin) {
    return Status::DataLoss(directory->database_ + " ends at entry " + std::to_string(directory->applied_) +
                            ", and the log in " + log + " begins after entry " + std::to_string(begin) +
                            ": the entries in between are missing");
  }
  directory->membership_ = ReadEtcdMembership(*directory->log_, snapshots, directory->database_, directory->applied_);
  return directory;
}

Status EtcdDirectory::ReadDatabase(const std::string& file) {
  ASSIGN_OR_RETURN(std::unique_ptr<EtcdFileReader> reader, EtcdFileReader::Open(file));
  database_ = file;
  applied_ = 0;
  alarms_.clear();
  RETURN_IF_ERROR(reader->Walk(kMetaBucket, [this](std::string_view key, std::string_view value) {
    if (key == kConsistentIndex) applied_ = Reader(value).GetOrdered64();
    return Status::Ok();
  }));
  return reader->Walk(kAlarmBucket, [&](std::string_view key, std::string_view) {
    etcdserverpb::AlarmMember alarm;
    if (!alarm.ParseFromArray(key.data(), static_cast<int>(key.size()))) {
      return Status::DataLoss(file + ": an alarm is damaged");
    }
    alarms_.push_back({ReplicaId(alarm.memberid()), static_cast<coord::AlarmType>(alarm.alarm())});
    return Status::Ok();
  });
}

std::string EtcdDirectory::DescribeRecord(store::RecordKey at) const {
  const std::string prefix = EncodeRevisionKey({at});
  mvccpb::KeyValue record;
  const auto take = [&](std::string_view key, std::string_view value) {
    if (key < prefix) return Status::Ok();
    const bool found = key.starts_with(prefix) && record.ParseFromArray(value.data(), static_cast<int>(value.size()));
    return Status(found ? StatusCode::kCancelled : StatusCode::kNotFound, "the walk has reached the record");
  };
  std::string text = "revision " + std::to_string(at.revision);
  const Result<std::unique_ptr<EtcdFileReader>> reader = EtcdFileReader::Open(database_);
  if (reader.ok() &&
      (*reader)->Walk(kKeyBucket, take, prefix.substr(0, prefix.size() - 1)).code() == StatusCode::kCancelled)
    text += ", which wrote " + JsonString(record.key(), JsonEscaping::kGo);
  return text;
}

Status EtcdDirectory::RequireNoVersion2Keys(const std::string& how_to_accept) const {
  return etcd_file::RequireNoVersion2Keys(*log_, path_ + "/member/snap", how_to_accept);
}

// The database may be ahead of the log, if a crash lost entries that other members had already committed.
LogEnd EtcdDirectory::end() const {
  LogEnd end = log_->end();
  end.index = std::max(end.index, applied_);
  return end;
}

LogEnd EtcdDirectory::committed() const {
  const std::uint64_t index = std::max(log_->commit(), applied_);
  return {log_->TermAt(index), index};
}

}  // namespace quorate::server::etcd_file
