#include "replica/member_snapshots.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "base/time_units.h"
#include "replica/snapshot_directory.h"

namespace quorate::replica {
namespace {

class MemberSnapshots final : public Snapshots, private SnapshotSenderHost, private SnapshotReceiverHost {
 public:
  MemberSnapshots(const MemberSnapshotsOptions& options, env::Disk& disk, env::Executor& executor,
                  const env::Clock& clock, SnapshotHost& host, StateMachine& machine)
      : maker_(options.maker),
        disk_(disk),
        executor_(executor),
        clock_(clock),
        host_(host),
        machine_(machine),
        alive_(std::make_shared<const bool>(true)),
        sender_(options.sender, executor, clock, *this),
        receiver_(ReceiverOptions(options), disk, executor, clock, *this) {
    for (const std::uint64_t id : ListSnapshots(disk_, maker_.group)) {
      const Result<SnapshotHeader> header = ReadSnapshotHeader(disk_, SnapshotPath(id, maker_.group));
      const Status good = header.ok() ? Check(*header) : header.status();
      if (good.ok()) {
        files_[id] = header->meta;
      } else {
        LogWarn(SnapshotPath(id, maker_.group) + " is ignored: " + good.message());
      }
    }
  }

  // ---- Snapshots
  void OnLeadership(const consensus::Leadership& leadership) override {
    const bool leads = leadership.role == consensus::Role::kLeader;
    ballot_ = leadership.ballot.number;
    if (!leads) sender_.StopAll();
    const ReplicaId leader = leadership.leader.value_or(ReplicaId());
    receiver_.SetLeader(leader == maker_.self ? ReplicaId() : leader);
    leads_ = leads;
  }
  void Send(ReplicaId to) override { sender_.Send(to, ballot_); }
  // If a bad disk damages every snapshot, the growing delay keeps the leader from sending them back to back.
  void Want() override { receiver_.Want(failed_loads_ < 2 ? 0 : kSecond << std::min(failed_loads_, 9)); }
  void OnLinkDown(ReplicaId peer) override { sender_.OnLinkDown(peer); }
  bool OnFrame(ReplicaId from, const Bytes& payload) override {
    std::optional<SnapshotMessage> message = DecodeSnapshotMessage(payload);
    if (message) std::visit([&](const auto& m) { OnMessage(from, m); }, *message);
    return message.has_value();
  }
  std::optional<consensus::SnapshotMeta> Find(LogIndex at_least) const override {
    std::optional<consensus::SnapshotMeta> oldest;
    for (const auto& [id, meta] : files_) {
      if (meta.last >= at_least && (!oldest || meta.last < oldest->last)) oldest = meta;
    }
    return oldest;
  }
  void Load(const consensus::SnapshotMeta& meta, std::function<void(Status)> done) override {
    // What is installed may have been written down with less than what the file says: the file is found by its id, or
    // by what it contains.
    std::uint64_t id = meta.id;
    if (!files_.contains(id)) {
      const std::optional<consensus::SnapshotMeta> other = Find(meta.last);
      if (other && other->last == meta.last) id = other->id;
    }
    // The checksums of the chunks and the state hash show whether the disk has damaged a file since it was received.
    const SnapshotExpectation expected{
        .cluster = maker_.cluster, .group = maker_.group, .verify_digest = id != last_received_id_};
    load_ = LoadSnapshot(disk_, executor_, id, expected, machine_,
                         [this, id, meta, done = std::move(done)](const Result<SnapshotHeader>& header) {
                           // The handle must not go while it is calling.
                           finished_load_ = std::move(load_);
                           Later([this] { finished_load_.reset(); });
                           if (header.status().code() == StatusCode::kResourceExhausted) return LoadLater(meta, done);
                           retry_delay_ns_ = 0;
                           OnLoaded(id, header.status());
                           done(header.status());
                         });
  }
  bool waits_for_space() const override { return retry_delay_ns_ != 0; }
  void RemoveUpTo(LogIndex flushed) override {
    for (auto at = files_.begin(); at != files_.end();) {
      at = at->second.last <= flushed && Remove(at->first) ? files_.erase(at) : std::next(at);
    }
  }
  SnapshotTraffic traffic() const override {
    const SnapshotSenderStatus sender = sender_.status();
    return {sender.bytes_sent, received_bytes_, sender.sending_ns};
  }
  std::optional<SnapshotsUnderWay> under_way() const override { return sender_.under_way(); }

 private:
  static SnapshotReceiverOptions ReceiverOptions(const MemberSnapshotsOptions& options) {
    SnapshotReceiverOptions receiver = options.receiver;
    receiver.cluster = options.maker.cluster;
    receiver.group = options.maker.group;
    return receiver;
  }
  Status Check(const SnapshotHeader& header) const {
    if (header.cluster == maker_.cluster && header.group == maker_.group) return Status::Ok();
    return Status::FailedPrecondition("it is of another cluster or group");
  }
  // Not from inside a call of the group's.
  template <class Task>
  void Later(Task task) {
    executor_.Post([task = std::move(task), alive = std::weak_ptr<const bool>(alive_)] {
      if (!alive.expired()) task();
    });
  }

  void OnMessage(ReplicaId from, const SnapshotWanted&) {
    if (leads_) sender_.OnWanted(from, ballot_);
  }
  void OnMessage(ReplicaId from, const SnapshotAccept& message) { sender_.OnMessage(from, message); }
  void OnMessage(ReplicaId from, const SnapshotRefused& message) { sender_.OnMessage(from, message); }
  void OnMessage(ReplicaId from, const SnapshotProgress& message) { sender_.OnMessage(from, message); }
  void OnMessage(ReplicaId from, const SnapshotOffer& message) {
    host_.OnOffered(from, message.meta.last, message.size_bytes);
    receiver_.OnMessage(from, message);
  }
  void OnMessage(ReplicaId from, const SnapshotData& message) {
    received_bytes_ += message.bytes.size();
    receiver_.OnMessage(from, message);
  }
  void OnMessage(ReplicaId from, const SnapshotStopped& message) { receiver_.OnMessage(from, message); }

  // ---- SnapshotSenderHost
  Result<std::shared_ptr<SnapshotStream>> OpenSnapshotStream() override {
    const std::optional<consensus::SnapshotMeta> meta = host_.MetaNow();
    if (!meta) return Status::Unavailable("this member is loading a snapshot itself");
    return replica::OpenSnapshotStream(maker_, ++made_, *meta, machine_, executor_, clock_.WallNs());
  }
  bool SnapshotIsUseful(const consensus::SnapshotMeta& meta) const override { return host_.LogFollows(meta.last); }
  void SendSnapshotMessage(ReplicaId to, const SnapshotMessage& message) override {
    host_.SendFrame(to, EncodeSnapshotMessage(message));
  }
  bool IsCongested(ReplicaId to) const override { return host_.IsCongested(to); }
  void OnSnapshotSent(ReplicaId to, const consensus::SnapshotMeta& meta, bool delivered) override {
    Later([this, to, meta, delivered] { host_.OnSent(to, meta, delivered); });
  }

  // ---- SnapshotReceiverHost
  std::string WhyNotSnapshot(const SnapshotOffer& offer) const override {
    return host_.WhyNot(offer.meta.last, offer.wanted);
  }
  Status CheckSnapshot(const SnapshotHeader& header) override {
    if (!maker_.check_feature_level) return Status::Ok();
    Status checked = maker_.check_feature_level(header.feature_level);
    if (!checked.ok()) Later([this, checked] { host_.OnFailure(checked); });
    return checked;
  }
  void OnSnapshotReceived(ReplicaId from, const SnapshotHeader& header, bool) override {
    files_[header.meta.id] = header.meta;
    last_received_id_ = header.meta.id;
    receiver_.StopWanting();
    Later([this, from, meta = header.meta] { host_.OnArrived(from, meta); });
  }

  // A full disk must not stop the member. The engine has logged the error. The delay grows, because each attempt may
  // use up the space that the log and the other groups need.
  void LoadLater(const consensus::SnapshotMeta& meta, const std::function<void(Status)>& done) {
    retry_delay_ns_ = std::clamp(2 * retry_delay_ns_, kSecond, kMinute);
    executor_.After(retry_delay_ns_, [this, meta, done, alive = std::weak_ptr<const bool>(alive_)] {
      if (!alive.expired()) Load(meta, done);
    });
  }
  void OnLoaded(std::uint64_t id, const Status& status) {
    failed_loads_ = status.ok() ? 0 : failed_loads_ + 1;
    if (status.code() != StatusCode::kDataLoss && status.code() != StatusCode::kNotFound) return;
    files_.erase(id);
    if (disk_.Exists(SnapshotPath(id, maker_.group))) Remove(id);
  }
  bool Remove(std::uint64_t id) {
    Status removed = RemoveSnapshotFile(disk_, SnapshotPath(id, maker_.group));
    if (removed.ok()) removed = disk_.SyncDirectory(kSnapshotDirectory);
    if (!removed.ok()) LogWarn("a snapshot that is not needed any more stays: " + removed.message());
    return removed.ok();
  }

  const SnapshotMaker maker_;
  env::Disk& disk_;
  env::Executor& executor_;
  const env::Clock& clock_;
  SnapshotHost& host_;
  StateMachine& machine_;
  std::map<std::uint64_t, consensus::SnapshotMeta> files_;  // whole ones, by id
  std::optional<std::uint64_t> last_received_id_;           // The receiver has verified its SHA-256.
  std::uint64_t made_ = 0;
  std::uint64_t ballot_ = 0;
  bool leads_ = false;
  std::uint64_t received_bytes_ = 0;
  std::unique_ptr<SnapshotLoad> load_;
  std::unique_ptr<SnapshotLoad> finished_load_;  // It refers to the machine, so it must not outlive this object.
  std::uint64_t retry_delay_ns_ = 0;
  int failed_loads_ = 0;  // Since the last successful load.
  std::shared_ptr<const bool> alive_;
  SnapshotSender sender_;
  SnapshotReceiver receiver_;
};

}  // namespace

std::unique_ptr<Snapshots> MakeMemberSnapshots(const MemberSnapshotsOptions& options, env::Disk& disk,
                                               env::Executor& executor, const env::Clock& clock, SnapshotHost& host,
                                               StateMachine& machine) {
  return std::make_unique<MemberSnapshots>(options, disk, executor, clock, host, machine);
}

Result<std::shared_ptr<SnapshotStream>> OpenSnapshotStream(const SnapshotMaker& maker, std::uint64_t number,
                                                           consensus::SnapshotMeta meta, StateMachine& machine,
                                                           env::Executor& executor, std::int64_t wall_ns) {
  std::shared_ptr<SnapshotSource> source = machine.OpenSnapshot();
  if (source == nullptr) return Status::Unavailable("the state cannot be copied now");
  CHECK(source->applied() == meta.last) << "a snapshot of entry " << source->applied().value << " under the name of "
                                        << meta.last.value;
  SnapshotHeader header;
  header.cluster = maker.cluster;
  header.group = maker.group;
  header.meta = std::move(meta);
  header.meta.id = MakeSnapshotId(maker.cluster, maker.self, maker.incarnation, number);
  header.revision = source->revision();
  header.feature_level = maker.feature_level ? maker.feature_level() : 0;
  header.history = maker.history ? maker.history() : 0;
  header.state_hash = source->state_hash();
  header.created_wall_ns = wall_ns;
  return std::make_shared<SnapshotStream>(std::move(header), std::move(source), executor, maker.disk);
}

}  // namespace quorate::replica
