// EtcdFileDownload: etcd's part of a pinned state as the bytes of an etcd database file, with the digest that etcd's
// snapshots end with: what `etcdctl snapshot status` reads and `etcdctl snapshot restore` makes a member of etcd from.
//
// Records of other models stay out, so the file's revision is that of the last of etcd's.
//
// Made by Node for each client that saves a snapshot. Thread rule: the executor's thread. The records are
// read twice: for their sizes, which say where everything will lie, and to be sent. Memory: some 100 KiB, the
// small tables, and the plan (plan.h).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/etcd/buckets.h"
#include "backup/etcd/plan.h"
#include "base/limits/sliced_task.h"
#include "base/sha256.h"
#include "coord/backend.h"
#include "env/executor.h"
#include "etcd/kv.pb.h"
#include "replica/snapshot_file.h"
#include "replica/state_machine.h"

namespace quorate::server::etcd_file {

class EtcdFileDownload final : public coord::SnapshotDownload {
 public:
  // `place` counts as taken while it is held. Without an `executor`, the small buckets are written in one step.
  EtcdFileDownload(std::shared_ptr<replica::SnapshotSource> source, std::shared_ptr<const bool> place,
                   env::Executor* executor = nullptr);

  std::uint64_t size_estimate_bytes() const override { return size_; }  // exact, once there was a piece
  void Next(std::function<void(Result<Piece>)> done) override;

 private:
  using Rows = std::vector<replica::SnapshotRow>;
  struct Position {
    std::uint8_t table = 0;
    std::string key;
  };

  void Read(Position* after, void (EtcdFileDownload::*then)(Rows&));
  void OnPlanned(Rows& rows);
  Status PlanRecord(const replica::SnapshotRow& row);
  void Begin();
  void WriteHead();
  void ContinueHead();
  void ContinueHeadSoon();
  void OnRecords(Rows& rows);
  void OnValues(Rows& rows);
  void WriteRecords();
  void Answer();
  void Fail(const Status& status);

  const std::shared_ptr<replica::SnapshotSource> source_;
  const std::shared_ptr<const bool> place_;
  env::Executor* const executor_;
  std::function<void(Result<Piece>)> done_;
  SmallBuckets small_;
  BucketPlan plan_;  // of the bucket of keys
  std::optional<BucketWriter> writer_;
  std::uint64_t size_ = 0;
  Position planned_, record_, value_;  // up to where each was read
  std::deque<replica::SnapshotRow> records_, values_;
  std::string out_;
  mvccpb::KeyValue scratch_;
  Sha256 sha_;
  std::optional<SlicedTask> head_task_;  // Runs WriteHead, and so must follow the fields that that uses.
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::server::etcd_file
