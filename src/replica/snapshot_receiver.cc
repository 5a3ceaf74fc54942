#include "replica/snapshot_receiver.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/probe.h"
#include "replica/snapshot_directory.h"
#include "replica/snapshot_hasher.h"

namespace quorate::replica {
namespace {

constexpr std::uint64_t kTickNs = 200'000'000;

Status RemoveIfThere(env::Disk& disk, const std::string& path) {
  return disk.Exists(path) ? RemoveSnapshotFile(disk, path) : Status::Ok();
}

}  // namespace

struct SnapshotReceiver::Incoming {
  Incoming(ReplicaId sender, const SnapshotOffer& what, SnapshotExpectation expected, env::Disk& disk,
           env::Executor& executor)
      : from(sender), offer(what), reader(expected, false), hasher(&disk, executor) {}

  ReplicaId from;
  SnapshotOffer offer;
  SnapshotReader reader;
  std::unique_ptr<env::File> file;
  SnapshotHasher hasher;
  std::string unwritten;   // The last bytes that the reader has checked.
  std::string unhashed;    // The last bytes that were written, which may turn out to be the digest.
  std::uint64_t kept = 0;  // The number of bytes that were reported to the sender.
  bool syncing = false;
  bool hashing = false;   // The write is done, and waits for the hasher.
  bool complete = false;  // durable, and under its final name
  std::uint64_t heard_at_ns = 0;
};

SnapshotReceiver::SnapshotReceiver(SnapshotReceiverOptions options, env::Disk& disk, env::Executor& executor,
                                   const env::Clock& clock, SnapshotReceiverHost& host)
    : options_(options),
      disk_(disk),
      executor_(executor),
      clock_(clock),
      host_(host),
      alive_(std::make_shared<const bool>(true)) {}

SnapshotReceiver::~SnapshotReceiver() {
  if (timer_ != 0) executor_.Cancel(timer_);
}

void SnapshotReceiver::Want(std::uint64_t delay_ns) {
  // The host cannot use the last snapshot, and may have deleted its file. Forget it, so that it can be sent again.
  if (incoming_ != nullptr && incoming_->complete) Drop();
  wanted_ = true;
  first_request_ns_ = clock_.MonotonicNs() + delay_ns;
  ScheduleTick();
  AskIfWanted();
}

void SnapshotReceiver::StopWanting() {
  wanted_ = false;
}

void SnapshotReceiver::SetLeader(ReplicaId leader) {
  leader_ = leader;
  AskIfWanted();
}

void SnapshotReceiver::AskIfWanted() {
  if (!wanted_ || !leader_) return;
  const std::uint64_t now = clock_.MonotonicNs();
  if (now < first_request_ns_) return;
  if (incoming_ != nullptr && now - incoming_->heard_at_ns < options_.ask_again_ns) return;
  if (incoming_ != nullptr && (incoming_->syncing || incoming_->hashing || incoming_->complete)) return;
  host_.SendSnapshotMessage(leader_, SnapshotWanted{});
}

void SnapshotReceiver::OnMessage(ReplicaId from, const SnapshotOffer& message) {
  std::string why_not;
  if (message.ballot < ballot_) {
    why_not = "another member leads by now";
  } else if (message.wanted && !wanted_) {
    why_not = "it is not wanted any more";
  } else {
    why_not = host_.WhyNotSnapshot(message);
  }
  if (!why_not.empty()) {
    QUORATE_PROBE(replica_snapshot_refused);
    return host_.SendSnapshotMessage(from, SnapshotRefused{message.meta.id, why_not});
  }
  ballot_ = message.ballot;
  const bool same = incoming_ != nullptr && incoming_->from == from && incoming_->offer.meta == message.meta;
  if (!same) {
    const Status opened = Open(from, message);
    if (!opened.ok()) {
      Drop();
      return host_.SendSnapshotMessage(from, SnapshotRefused{message.meta.id, opened.message()});
    }
  }
  incoming_->offer = message;
  incoming_->heard_at_ns = clock_.MonotonicNs();
  ScheduleTick();
  if (incoming_->complete) return SayDone();
  host_.SendSnapshotMessage(from, SnapshotAccept{message.meta.id, incoming_->reader.offset()});
}

Status SnapshotReceiver::Open(ReplicaId from, const SnapshotOffer& offer) {
  Drop();
  incoming_ = std::make_unique<Incoming>(
      from, offer,
      SnapshotExpectation{options_.cluster, options_.group, options_.content_check, /*verify_digest=*/false}, disk_,
      executor_);
  const std::string path = SnapshotPartPath(offer.meta.id, options_.group);
  RETURN_IF_ERROR(RemoveIfThere(disk_, path));
  Result<std::unique_ptr<env::File>> file = disk_.CreateBulk(path);
  if (!file.ok()) return file.status();
  incoming_->file = *std::move(file);
  LogInfo("receiving a snapshot of about " + std::to_string(offer.size_bytes >> 20) + " MiB from member " +
          std::to_string(from.value));
  return Status::Ok();
}

void SnapshotReceiver::OnMessage(ReplicaId from, const SnapshotData& message) {
  if (incoming_ == nullptr || incoming_->from != from || incoming_->offer.meta.id != message.id) return;
  Incoming& incoming = *incoming_;
  incoming.heard_at_ns = clock_.MonotonicNs();
  if (incoming.complete) return SayDone();
  if (message.offset > incoming.reader.offset()) {
    QUORATE_PROBE(replica_snapshot_frame_missing);
    return host_.SendSnapshotMessage(from, SnapshotAccept{message.id, incoming.reader.offset()});
  }
  if (message.offset + message.bytes.size() <= incoming.reader.offset()) return;  // known
  const Bytes news = message.bytes.Slice(incoming.reader.offset() - message.offset);
  if (incoming.reader.offset() - incoming.kept + news.size() > options_.buffer_bytes_max) {
    return Fail(Status::ResourceExhausted("the sender does not wait for what it sent to be kept"));
  }
  const bool begun = incoming.reader.header().has_value();
  Status status = incoming.reader.Add(news.view());
  if (status.ok() && !begun && incoming.reader.header()) status = host_.CheckSnapshot(*incoming.reader.header());
  if (status.ok() && message.last) status = incoming.reader.Finish();
  if (status.ok() && incoming.reader.header() && incoming.reader.header()->meta != incoming.offer.meta) {
    status = Status::DataLoss("the snapshot is not the one that was offered");
  }
  if (!status.ok()) return Fail(status);
  incoming.unwritten.append(news.view());
  Write();
}

void SnapshotReceiver::OnMessage(ReplicaId from, const SnapshotStopped& message) {
  if (incoming_ == nullptr || incoming_->from != from || incoming_->offer.meta.id != message.id) return;
  if (incoming_->complete) return;
  LogInfo("member " + std::to_string(from.value) + " stopped sending its snapshot: " + message.why);
  Drop();
}

void SnapshotReceiver::Write() {
  Incoming& incoming = *incoming_;
  const bool last = incoming.reader.complete();
  const auto is_full = [&] { return last || incoming.unwritten.size() >= options_.sync_bytes; };
  if (is_full() && !incoming.syncing && !incoming.hashing) WriteWithSync(last);
  if (is_full() || incoming.kept == incoming.reader.offset()) return;
  incoming.kept = incoming.reader.offset();
  host_.SendSnapshotMessage(incoming.from, SnapshotProgress{incoming.offer.meta.id, incoming.kept, false});
}

void SnapshotReceiver::WriteWithSync(bool last) {
  Incoming& incoming = *incoming_;
  incoming.syncing = true;
  std::string bytes = std::exchange(incoming.unwritten, {});
  if (!last) incoming.unwritten.reserve(bytes.size() + kSnapshotChunkBytes);
  const std::uint64_t offset = incoming.reader.offset() - bytes.size();
  const Bytes unhashed(incoming.unhashed + bytes);
  const std::size_t before_digest = unhashed.size() - std::min(unhashed.size(), kSnapshotDigestBytes);
  incoming.hasher.Add(unhashed.Slice(0, before_digest));
  incoming.unhashed = unhashed.view().substr(before_digest);
  const std::weak_ptr<const bool> alive = alive_;
  const auto synced = [this, number = ++writes_, id = incoming.offer.meta.id, last, alive](const Status& status) {
    if (alive.expired()) return;
    if (number == writes_) {
      OnSynced(status, last);
    } else if (incoming_ == nullptr || incoming_->offer.meta.id != id) {
      RemovePart(id);
    }
  };
  incoming.file->WriteAndSync(offset, std::move(bytes),
                              [&executor = executor_, alive, synced](const Status& status, const std::string&) {
                                if (!alive.expired()) executor.Dispatch([synced, status] { synced(status); });
                              });
}

void SnapshotReceiver::OnSynced(const Status& status, bool last) {
  if (incoming_ == nullptr) return;
  Incoming& incoming = *incoming_;
  incoming.syncing = false;
  if (!status.ok()) return Fail(status);
  incoming.hashing = true;
  incoming.hasher.WhenBacklogIsAtMost(0, [this, last] { OnHashed(last); });
}

void SnapshotReceiver::OnHashed(bool last) {
  Incoming& incoming = *incoming_;
  incoming.hashing = false;
  if (!last) {
    Write();
  } else if (incoming.hasher.Digest() == incoming.reader.digest()) {
    incoming.kept = incoming.reader.offset();
    Complete();
  } else {
    Fail(WrongSnapshotDigest(incoming.reader.offset() - kSnapshotDigestBytes));
  }
}

void SnapshotReceiver::Complete() {
  Incoming& incoming = *incoming_;
  incoming.file = nullptr;
  const std::uint64_t id = incoming.offer.meta.id;
  const std::string part = SnapshotPartPath(id, options_.group), whole = SnapshotPath(id, options_.group);
  const bool known = disk_.Exists(whole);  // The host has received this snapshot before, and still needs the file.
  if (const Status renamed = disk_.Rename(part, whole); !renamed.ok()) return Fail(renamed);
  if (const Status synced = disk_.SyncDirectory(kSnapshotDirectory); !synced.ok()) {
    // A file that the host does not know would keep its space until the next start.
    const Status removed = known ? Status::Ok() : RemoveSnapshotFile(disk_, whole);
    if (!removed.ok()) LogWarn(removed.message());
    return Fail(synced);
  }
  incoming.complete = true;
  ++status_.received;
  LogInfo("received a snapshot of " + std::to_string(incoming.kept) + " bytes, up to entry " +
          std::to_string(incoming.offer.meta.last.value));
  SayDone();
  const bool wanted = incoming.offer.wanted;
  if (wanted) wanted_ = false;
  host_.OnSnapshotReceived(incoming.from, *incoming.reader.header(), wanted);
}

void SnapshotReceiver::SayDone() {
  host_.SendSnapshotMessage(incoming_->from, SnapshotProgress{incoming_->offer.meta.id, incoming_->kept, true});
}

void SnapshotReceiver::Fail(const Status& why) {
  LogWarn("a snapshot could not be received: " + why.message());
  ++status_.failed;
  host_.SendSnapshotMessage(incoming_->from, SnapshotRefused{incoming_->offer.meta.id, why.message()});
  Drop();
}

void SnapshotReceiver::Drop() {
  if (incoming_ == nullptr) return;
  ++writes_;  // a write under way is nobody's any more
  // That write may hang, and a removal would then block this thread. Its completion removes the file.
  const bool removes_part = !incoming_->complete && !incoming_->syncing;
  const std::uint64_t id = incoming_->offer.meta.id;
  incoming_ = nullptr;
  if (removes_part) RemovePart(id);
}

void SnapshotReceiver::RemovePart(std::uint64_t id) {
  const Status removed = RemoveIfThere(disk_, SnapshotPartPath(id, options_.group));
  if (!removed.ok()) LogWarn(removed.message());
}

void SnapshotReceiver::ScheduleTick() {
  if (timer_ != 0) return;
  timer_ = executor_.After(kTickNs, [this] {
    timer_ = 0;
    OnTick();
  });
}

void SnapshotReceiver::OnTick() {
  if (incoming_ != nullptr && !incoming_->syncing &&
      clock_.MonotonicNs() - incoming_->heard_at_ns >= options_.keep_ns) {
    Drop();
  }
  AskIfWanted();
  if (wanted_ || incoming_ != nullptr) ScheduleTick();
}

SnapshotReceiverStatus SnapshotReceiver::status() const {
  SnapshotReceiverStatus status = status_;
  if (incoming_ == nullptr || incoming_->complete) return status;
  status.receiving = true;
  status.bytes = incoming_->kept;
  status.bytes_total = incoming_->offer.size_bytes;
  return status;
}

}  // namespace quorate::replica
