#include "server/services/etcd_layout.h"

#include <utility>
#include <vector>

#include "backup/etcd/small_database.h"
#include "base/log.h"
#include "base/time_units.h"
#include "node/directory/data_directory.h"
#include "node/directory/sealed_file.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kLayoutRetryNs = 60 * kSecond;

Status WriteEtcdLayout(env::Disk& disk, const std::string& database) {
  RETURN_IF_ERROR(disk.CreateDirectory("member"));
  if (!database.empty()) {
    RETURN_IF_ERROR(WriteWhole(disk, kImitationMarker, "Quorate wrote this folder for RKE2. It is not a backup.\n"));
    RETURN_IF_ERROR(disk.CreateDirectory("member/snap"));
    RETURN_IF_ERROR(disk.SyncDirectory("member"));
    RETURN_IF_ERROR(WriteWhole(disk, "member/snap/db", database));
    RETURN_IF_ERROR(disk.SyncDirectory("member/snap"));
  }
  RETURN_IF_ERROR(disk.CreateDirectory("member/wal"));
  RETURN_IF_ERROR(disk.SyncDirectory("member"));
  return disk.SyncDirectory("");
}

}  // namespace

EtcdLayout::EtcdLayout(env::Disk& disk, coord::Backend& backend) : disk_(disk), backend_(backend) {
  if (HoldsEtcdData(disk)) return;
  keeps_database_ = disk.Exists("name") && disk.Exists("config");  // RKE2 puts these two files there.
  if (!keeps_database_ && !disk.Exists("member/wal")) Write({});
}

void EtcdLayout::Tick(std::uint64_t now_ns) {
  if (!keeps_database_ || busy_ || now_ns < next_read_ns_) return;
  next_read_ns_ = now_ns + kSecond;
  busy_ = true;
  coord::RangeQuery query;
  query.range.key = "/bootstrap";
  query.range.end = "/bootstraq";
  query.serializable = true;
  backend_.Read({.who = coord::ServerIdentity()}, std::move(query),
                lifetime_.Guard([this](const Result<coord::Answer>& answer) {
                  busy_ = false;
                  if (!answer.ok()) return;
                  const std::vector<store::KeyValue>& keys = std::get<coord::RangeAnswer>(answer->body).range.kvs;
                  if (keys.empty()) return;
                  if (const std::string database = etcd_file::EncodeSmallDatabase(keys); database != written_)
                    Write(database);
                }));
}

void EtcdLayout::Write(const std::string& database) {
  busy_ = true;
  written_ = database;
  disk_.InBackground([&disk = disk_, database] { return WriteEtcdLayout(disk, database); },
                     lifetime_.Guard([this](const Status& status) {
                       busy_ = false;
                       if (status.ok()) return;
                       LogWarn("cannot write the files that etcd's installers read: " + status.message());
                       written_.clear();
                       next_read_ns_ += kLayoutRetryNs;
                     }));
}

}  // namespace quorate::server
