// Fuzzes an honest member with a hostile peer that has passed the handshake. Both run the production group, log and
// snapshot code. The honest member has the real state machine. The hostile member has a no-op one, so that its commands
// enter the log unchecked. The input also makes it inject frames, corrupt frames, and send snapshots with arbitrary
// rows and a valid hash.
//
// The honest member may halt only on an entry that requires a newer version. It must answer its own clients, and must
// be able to restart from its disk.
#include <map>
#include <optional>
#include <utility>

#include "base/codec.h"
#include "base/time_units.h"
#include "coord/command.h"
#include "coord/machine.h"
#include "env/memory_disk.h"
#include "fuzz/target.h"
#include "replica/group.h"
#include "replica/member_snapshots.h"
#include "replica/peer_message.h"
#include "replica/snapshot_directory.h"
#include "replica/snapshot_message.h"
#include "replica/snapshot_testing.h"
#include "store/engine_memory/memory_engine.h"
#include "store/state_hash.h"
#include "wal/log.h"

namespace quorate::fuzz {
namespace {

constexpr ReplicaId kHonest(1), kHostile(2);
constexpr ClusterId kCluster(7);
constexpr GroupId kGroup(1);
constexpr std::uint64_t kTickNs = 10 * kMillisecond;
constexpr std::uint64_t kTimeoutNs = 30 * kTickNs;
constexpr std::size_t kStepsMax = 40;
constexpr std::uint8_t kPeerMessageVersion = 1;

enum Step : std::uint8_t {
  kAdvanceTime,       // Advance the clock by some ticks.
  kInjectFrame,       // Deliver a frame as if the hostile member had sent it.
  kCorruptNextFrame,  // Overwrite bytes in the hostile member's next frame.
  kPropose,           // Propose a command through the hostile member's group.
  kChangeMembers,     // Propose a membership change.
  kSendSnapshot,      // Send rows as a snapshot, at some distance past the commit index.
  kClientRequests,    // Send a put and a read to the honest member.
  kReconnect,
  kStepCount,
};

// Accepts every entry without decoding it.
class NoOpStateMachine final : public replica::StateMachine {
 public:
  explicit NoOpStateMachine(replica::VirtualLoop& loop) : loop_(loop) {}
  bool Prepare(const consensus::Entry&, const std::function<void()>&) override { return true; }
  std::unique_ptr<replica::Outcome> Apply(const consensus::Entry& entry) override {
    applied_ = entry.index;
    return std::make_unique<replica::Outcome>();
  }
  LogIndex applied() const override { return applied_; }
  LogIndex flushed() const override { return LogIndex(); }
  std::shared_ptr<replica::SnapshotSource> OpenSnapshot() override { return nullptr; }
  std::unique_ptr<replica::SnapshotSink> BeginInstall(LogIndex last) override {
    return std::make_unique<Sink>(*this, last);
  }
  void Stamp(std::string&, std::uint64_t, std::int64_t) override {}
  void OnLeadership(const consensus::Leadership&, std::uint64_t) override {}
  std::uint64_t StateHash() const override { return 0; }

 private:
  struct Sink final : replica::SnapshotSink {
    Sink(NoOpStateMachine& state_machine, LogIndex last_index) : machine(state_machine), last(last_index) {}
    void Add(std::vector<replica::SnapshotRow>, std::function<void(Status)> done) override {
      machine.loop_.Post([done = std::move(done)] { done({}); });
    }
    void Finish(std::uint64_t, std::function<void(Status)> done) override {
      machine.applied_ = last;
      machine.loop_.Post([done = std::move(done)] { done({}); });
    }
    NoOpStateMachine& machine;
    const LogIndex last;
  };
  replica::VirtualLoop& loop_;
  LogIndex applied_;
};

// One end of the link between the two members.
class FakeTransport final : public env::Transport {
 public:
  FakeTransport(replica::VirtualLoop& loop, ReplicaId self) : loop_(loop), self_(self) {}
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes frame) override {
    if (corrupt_offset) {
      std::string changed = frame.ToString();
      const std::size_t at = *std::exchange(corrupt_offset, std::nullopt) % (changed.size() + 1);
      changed.replace(at, corrupt_bytes.size(), corrupt_bytes);
      frame = Bytes(std::move(changed));
    }
    loop_.After(kTickNs / 10, [this, frame = std::move(frame), sent_on_link = link] {
      if (peer != nullptr && sent_on_link == link) peer->OnFrame(self_, link, frame);
    });
  }
  env::TransportListener* peer = nullptr;
  LinkId link;
  std::optional<std::size_t> corrupt_offset;
  std::string corrupt_bytes;

 private:
  replica::VirtualLoop& loop_;
  const ReplicaId self_;
};

// One incarnation of a member. Destroying it discards the member's in-memory log and group state.
class Node {
 public:
  Node(replica::VirtualLoop& loop, env::MemoryDisk& disk, FakeTransport& transport, ReplicaId self,
       consensus::Protocol protocol, bool campaigns_first, replica::StateMachine& machine) {
    wal::LogOptions log;
    log.identity = {kCluster, self, protocol};
    log.segment_bytes = 16 << 10;
    log.on_failure = [](const Status& status) { CHECK(false) << status.message(); };
    Result<std::unique_ptr<wal::Log>> opened = wal::Log::Open(disk, loop, std::move(log));
    CHECK(opened.ok()) << opened.status().message();
    log_ = *std::move(opened);
    CHECK(replica::PrepareSnapshotDirectory(disk).ok());
    replica::GroupOptions options;
    options.protocol = protocol;
    options.core.self = self;
    options.core.initial.voters = {kHonest, kHostile};
    options.core.heartbeat_ticks = 1;
    options.core.election_ticks = campaigns_first ? 3 : 9;
    options.core.jitter = false;
    options.core.log_cache_bytes = 1 << 10;
    options.tick_ns = kTickNs;
    options.request_timeout_ns = kTimeoutNs;
    options.make_snapshots = [&loop, &disk, this, self](replica::SnapshotHost& host,
                                                        replica::StateMachine& state_machine) {
      replica::MemberSnapshotsOptions snapshots;
      snapshots.maker = {kCluster, kGroup, self, log_->incarnation(), {}};
      return replica::MakeMemberSnapshots(snapshots, disk, loop, loop, host, state_machine);
    };
    options.on_failure = [this](const Status& status) {
      CHECK(status.code() == StatusCode::kUnimplemented) << status.message();
      failed = true;
    };
    Result<std::unique_ptr<replica::Group>> started =
        replica::Group::Start(std::move(options), *log_, transport, loop, loop, machine);
    CHECK(started.ok()) << started.status().message();
    group_ = *std::move(started);
  }
  replica::Group& group() { return *group_; }
  Incarnation incarnation() const { return log_->incarnation(); }
  bool failed = false;

 private:
  std::unique_ptr<wal::Log> log_;
  std::unique_ptr<replica::Group> group_;
};

class Cluster {
 public:
  Cluster(consensus::Protocol protocol, bool hostile_leads) : protocol_(protocol), hostile_leads_(hostile_leads) {
    hostile_node_.emplace(loop_, hostile_disk_, hostile_transport_, kHostile, protocol, hostile_leads,
                          hostile_machine_);
    StartHonest();
    for (int tick = 0; tick < 100 && !Established(); ++tick) loop_.RunFor(kTickNs);
    CHECK(Established()) << "nobody leads";
    const coord::RaiseFeatureLevel raise{coord::kFeatureLevelMax, {{kHonest, "n1", {"http://n1"}}}};
    honest().Propose(coord::EncodeCommand({{}, raise}), 0, [](const replica::ProposeResult&) {});
    loop_.RunFor(3 * kTickNs);
  }

  void RunStep(Step step, Reader* r) {
    switch (step) {
      case kAdvanceTime:
        return loop_.RunFor((r->Get8() % 32) * kTickNs);
      case kInjectFrame:
        return InjectFrame(std::string(r->GetBytes()));
      case kCorruptNextFrame:
        hostile_transport_.corrupt_offset = r->GetVarint();
        hostile_transport_.corrupt_bytes = r->GetBytes();
        return;
      case kPropose:
        return hostile_node_->group().Propose(std::string(r->GetBytes()), 0, [](const replica::ProposeResult&) {});
      case kChangeMembers: {
        consensus::Membership target;
        for (std::size_t i = r->GetCount(); i > 0 && r->ok(); --i) target.voters.push_back(r->GetId<ReplicaId>());
        for (std::size_t i = r->GetCount(); i > 0 && r->ok(); --i) target.learners.push_back(r->GetId<ReplicaId>());
        return hostile_node_->group().ChangeMembers(std::move(target), 0, [](replica::Fate) {});
      }
      case kSendSnapshot:
        return SendSnapshot(r);
      case kClientRequests:
        return SendClientRequests();
      default:
        return Reconnect();
    }
  }

  // Checks that all client requests were answered, and that the honest member has the same state after a restart.
  void CheckAndRestart() {
    loop_.RunFor(2 * kTimeoutNs);
    CHECK(pending_requests_ == 0 || honest_node_->failed) << pending_requests_ << " calls without an answer";
    const bool failed = honest_node_->failed;
    const LogIndex applied = machine_->applied();
    const std::uint64_t hash = machine_->StateHash();
    machine_->FlushAll([](const Status&) {});
    loop_.RunFor(kTickNs);
    const bool flushed = machine_->flushed() == applied;
    Stop();
    disk_.Crash(env::Survival::kEverything);
    StartHonest();
    CHECK(failed || keyspace_lost_ || !flushed || (machine_->applied() == applied && machine_->StateHash() == hash))
        << applied.value;
    loop_.RunFor(10 * kTickNs);
  }
  ~Cluster() { Stop(); }

 private:
  replica::Group& honest() { return honest_node_->group(); }
  bool Established() {
    return honest_node_->group().status().leadership.established &&
           hostile_node_->group().status().leadership.established;
  }
  void StartHonest() {
    engine_.emplace(storage_, loop_);
    Result<std::unique_ptr<coord::Machine>> machine = coord::Machine::Open({}, *engine_);
    if (machine.status().code() == StatusCode::kDataLoss) {  // Discard and rebuild it, like node/directory/keyspace.h.
      keyspace_lost_ = true;
      engine_.reset();
      storage_.Replace({});
      engine_.emplace(storage_, loop_);
      machine = coord::Machine::Open({}, *engine_);
    }
    CHECK(machine.ok()) << machine.status().message();
    machine_ = *std::move(machine);
    honest_node_.emplace(loop_, disk_, transport_, kHonest, protocol_, !hostile_leads_, *machine_);
    Reconnect();
  }
  void Stop() {
    transport_.peer = hostile_transport_.peer = nullptr;
    if (link_) hostile_node_->group().OnLinkDown(kHonest, std::exchange(link_, {}));
    honest_node_.reset();
    machine_.reset();
    engine_.reset();
  }
  void Reconnect() {
    if (link_) {
      honest().OnLinkDown(kHostile, link_);
      hostile_node_->group().OnLinkDown(kHonest, link_);
    }
    transport_.link = hostile_transport_.link = link_ = LinkId(++links_);
    transport_.peer = &hostile_node_->group();
    hostile_transport_.peer = &honest();
    honest().OnLinkUp(kHostile, link_, hostile_node_->incarnation());
    hostile_node_->group().OnLinkUp(kHonest, link_, honest_node_->incarnation());
  }

  void InjectFrame(const std::string& message) {
    Writer w;
    w.Put8(kPeerMessageVersion);
    w.PutId(kGroup);
    w.PutRaw(message);
    honest().OnFrame(kHostile, link_, Bytes(std::move(w).Take()));
  }
  void InjectSnapshotMessage(const replica::SnapshotMessage& message) {
    honest().OnFrame(kHostile, link_,
                     EncodePeerMessage(kGroup, replica::SnapshotFrame{replica::EncodeSnapshotMessage(message)}));
  }
  void SendSnapshot(Reader* r) {
    const replica::GroupStatus status = honest().status();
    replica::SnapshotHeader header;
    header.cluster = kCluster;
    header.meta.id = ++snapshots_;
    header.meta.last = LogIndex(status.commit.value + r->GetVarint());
    header.meta.ballot = status.leadership.ballot;
    header.meta.members = honest().membership();
    store::LocalState local;
    std::map<std::pair<std::uint8_t, std::string>, Bytes> rows;
    for (std::size_t i = r->GetCount(3); i > 0 && r->ok(); --i) {
      const std::uint8_t table = r->Get8();
      const std::string key(r->GetBytes());
      rows[{table, key}] = Bytes::Copy(r->GetBytes());
    }
    std::vector<replica::SnapshotRow> sent{{0, std::string(store::LocalState::kKey), {}}};
    for (const auto& [table_and_key, value] : rows) {
      const auto table = static_cast<store::Table>(table_and_key.first);
      if (table == store::Table::kLocal) continue;
      if (table != store::Table::kValue)
        header.state_hash += store::RecordHash(table, table_and_key.second, value.view());
      if (table == store::Table::kKv) ++local.records;
      sent.push_back({table_and_key.first, table_and_key.second, value});
    }
    local.hash = header.state_hash;
    sent[0].value = Bytes(local.Encode());
    replica::SnapshotWriter writer;
    std::string file = writer.Header(header);
    file += writer.Rows(sent);
    file += writer.End();
    InjectSnapshotMessage(replica::SnapshotOffer{header.meta, status.leadership.ballot.number, file.size(), false});
    // Send all data immediately. If the honest member requested more, the hostile group would deny sending a snapshot.
    InjectSnapshotMessage(replica::SnapshotData{header.meta.id, 0, true, Bytes(file)});
    loop_.RunFor(3 * kTickNs);
  }

  void SendClientRequests() {
    coord::PutRequest put;
    put.key = "key";
    ++pending_requests_;
    honest().Propose(coord::EncodeCommand({{}, put}), 0,
                     [this](const replica::ProposeResult&) { --pending_requests_; });
    ++pending_requests_;
    honest().ReadBarrier(0, [this](replica::Fate) { --pending_requests_; });
  }

  const consensus::Protocol protocol_;
  const bool hostile_leads_;
  replica::VirtualLoop loop_;
  env::MemoryDisk disk_{loop_, 1}, hostile_disk_{loop_, 2};
  FakeTransport transport_{loop_, kHonest}, hostile_transport_{loop_, kHostile};
  NoOpStateMachine hostile_machine_{loop_};
  std::optional<Node> hostile_node_;
  store::MemoryStorage storage_;
  std::optional<store::MemoryEngine> engine_;
  std::unique_ptr<coord::Machine> machine_;
  std::optional<Node> honest_node_;
  LinkId link_;
  std::uint64_t links_ = 0, snapshots_ = 0;
  int pending_requests_ = 0;
  bool keyspace_lost_ = false;  // A snapshot with damaged rows made the keyspace unreadable.
};

}  // namespace

// The first byte of an input selects the protocol and the leader. A series of steps follows.
std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  const auto add_seeds = [&seeds](auto write) {
    for (char setup = 0; setup < 6; ++setup) {
      Writer w;
      w.Put8(static_cast<std::uint8_t>(setup));
      write(w);
      w.Put8(kAdvanceTime);
      w.Put8(5);
      seeds.push_back(std::move(w).Take());
    }
  };
  coord::PutRequest put;
  put.key = "key";
  put.value = Bytes(std::string("value"));
  const std::string command = coord::EncodeCommand({{}, put});
  add_seeds([&](Writer& w) {
    for (const std::string& payload : {command, command.substr(0, 20), std::string("\x63") + command, std::string()}) {
      w.Put8(kPropose);
      w.PutBytes(payload);
    }
    w.Put8(kClientRequests);
  });
  add_seeds([&](Writer& w) {
    const consensus::Origin origin{kHostile, Incarnation(1), ProposalId(77)};
    const Bytes frame = replica::EncodePeerMessage(kGroup, replica::ForwardedProposal{origin, Bytes(command)});
    w.Put8(kInjectFrame);
    w.PutBytes(frame.view().substr(2));
    w.Put8(kChangeMembers);
    w.Put8(1);
    w.PutId(kHonest);
    w.Put8(0);
    w.Put8(kReconnect);
  });
  add_seeds([&](Writer& w) {
    w.Put8(kClientRequests);
    w.Put8(kCorruptNextFrame);
    w.PutVarint(6);
    w.PutBytes("\x7f");
    w.Put8(kAdvanceTime);
    w.Put8(1);
  });
  add_seeds([&](Writer& w) {
    w.Put8(kSendSnapshot);
    w.PutVarint(5);
    w.PutVarint(1);
    w.Put8(static_cast<std::uint8_t>(store::Table::kMeta));
    w.PutBytes("feature_level");
    w.PutBytes(std::string("\1\4\0\0\0", 5));
  });
  return seeds;
}

void Run(std::string_view input) {
  Reader r(input);
  const std::uint8_t setup = r.Get8();
  if (!r.ok()) return;
  Cluster cluster(consensus::kProtocols[setup % std::size(consensus::kProtocols)], setup / 3 % 2 != 0);
  for (std::size_t step = 0; step < kStepsMax && !r.AtEnd(); ++step) {
    const auto next = static_cast<Step>(r.Get8() % kStepCount);
    if (r.ok()) cluster.RunStep(next, &r);
  }
  cluster.CheckAndRestart();
}

}  // namespace quorate::fuzz
