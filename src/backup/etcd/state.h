// EtcdState: an etcd database file as the rows of a snapshot of ours, so that `quorate snapshot restore` makes members
// of it: every key with its history, leases with the time they had left, users and roles.
//
// Used by backup/restore and cli/. Thread rule: one thread; blocks on the disk. Memory: a key's name for each
// key with a lease, and the small buckets.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backup/etcd/reader.h"
#include "base/result.h"
#include "replica/snapshot_file.h"

namespace quorate::server::etcd_file {

class EtcdState {
 public:
  using Visit = std::function<Status(std::vector<replica::SnapshotRow>)>;

  // Reads all of it.
  static Result<std::shared_ptr<EtcdState>> Open(const std::string& path);

  const replica::SnapshotHeader& header() const { return header_; }  // the file does not say of which cluster it is
  const EtcdFileReader& file() const { return *file_; }
  // The rows in their order, as often as it is wanted.
  Status Walk(const Visit& visit);

 private:
  explicit EtcdState(std::unique_ptr<EtcdFileReader> file) : file_(std::move(file)) {}

  void Put(std::uint8_t table, std::string key, std::string value);
  Status ReadMeta();
  Status ReadLeases();
  Status ReadAuth();
  Status ReadKeys();
  Status ReadLocks();
  Status ReadZnodes();
  Status ReadConsul();
  void NeedLevel(std::uint32_t level);
  Status WalkRecords(const std::function<Status(std::string key, Bytes record)>& visit);
  Status WalkTable(std::uint8_t table, const Visit& visit);

  std::unique_ptr<EtcdFileReader> file_;
  replica::SnapshotHeader header_;
  std::map<std::pair<std::uint8_t, std::string>, std::string> small_;
  std::uint64_t records_ = 0;
  Revision compacted_wholly_ = 0;
  Revision bumped_revision_ = 0;  // Of the last empty record.
};

}  // namespace quorate::server::etcd_file
