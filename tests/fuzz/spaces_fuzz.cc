// Fuzzes the peer messages that concern spaces. Forwarded requests and raw frames go to a complete node with one space,
// and can reach the space's state machine. Replies to forwarded requests go only to their decoders.
#include <algorithm>
#include <memory>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/txn/messages.h"
#include "env/memory_disk.h"
#include "fuzz/parsers.h"
#include "replica/snapshot_directory.h"
#include "replica/snapshot_testing.h"
#include "spaces/forwarding/wire_codec.h"
#include "spaces/manager/space_manager.h"
#include "spaces/space_backends.h"
#include "store/engine_memory/memory_store.h"
#include "wal/log.h"

namespace quorate::fuzz {
namespace {

using spaces::forwarding::Encode;
using spaces::forwarding::MessageType;
using Inputs = std::vector<std::string>;

constexpr ReplicaId kSelf(1), kPeer(2);
constexpr ClusterId kCluster(7);
constexpr std::uint64_t kTickNs = 100 * kMillisecond;
constexpr std::size_t kStepsMax = 16;

// An input is a list of steps. Each step is a Step value followed by a byte string.
enum Step : std::uint8_t { kMessage, kReplicasFrame, kStatusFrame, kForwardingFrame, kReconnect, kStepCount };

std::string EncodeStep(Step step, std::string_view bytes) {
  Writer out;
  out.Put8(step);
  out.PutBytes(bytes);
  return std::move(out).Take();
}

// A cluster of one node with one space, on virtual time. The input plays the peer.
class Node final : private env::Transport, private env::Random {
 public:
  Node() {
    SetLogLevel(LogLevel::kError);
    wal::LogOptions log;
    log.identity = {kCluster, kSelf, consensus::Protocol::kRaft};
    log.segment_bytes = 16 << 10;
    log.on_failure = [](const Status& status) { CHECK(false) << status.message(); };
    log_ = wal::Log::Open(disk_, loop_, std::move(log)).value();
    CHECK(replica::PrepareSnapshotDirectory(disk_).ok());

    const host::NodeServices services{*log_, *this, disk_, loop_, loop_};
    system_ =
        host::GroupHost::Start(Options(), services.ForSystemGroup(), Hooks(), coord::Machine::Make({}, system_engine_))
            .value();
    spaces::SpaceManagerOptions options = spaces::OptionsForSpaces(Options());
    options.open_etcd_file = [](auto, auto, env::Executor&) { return std::make_unique<NoDownload>(); };
    manager_.emplace(options, services, store_, static_cast<env::Random&>(*this), *system_);
    backends_.emplace(*manager_);
    CHECK(manager_->replicas().Open().ok());
    router().Start(system_->group());
    CHECK(loop_.RunUntil([this] { return system_->machine().feature_level() == coord::kFeatureLevelMax; }));

    coord::Space space;
    space.name = "a";
    manager_->admin().Create(std::move(space), [this](const Result<GroupId>& created) { space_ = created.value(); });
    CHECK(loop_.RunUntil(
        [this] { return machine() != nullptr && machine()->feature_level() == coord::kFeatureLevelMax; }));
    router().OnLinkUp(kPeer, link_, Incarnation(1));
    RunStep(kMessage, Encode(MessageType::kSubscribe, spaces::forwarding::kNoId));
  }

  void Run(std::string_view input) {
    Reader in(input);
    for (std::size_t steps = 0; steps < kStepsMax && !in.AtEnd() && !halted_; ++steps) {
      const auto step = static_cast<Step>(in.Get8() % kStepCount);
      RunStep(step, in.GetBytes());
    }
  }

  // CHECKs that nothing is held for the peer once its link is down.
  void DisconnectPeer() {
    router().OnLinkDown(kPeer, link_);
    const auto released = [this] {
      return std::ranges::all_of(backends_->accounts(), [](const auto& account) { return account.second == 0; });
    };
    CHECK(loop_.RunUntil([&] { return halted_ || released(); })) << "something is still held for the peer";
  }

  GroupId space() const { return space_; }
  coord::Machine* machine() {
    spaces::Replica* const replica = manager_->replicas().Find(space_);
    return replica == nullptr ? nullptr : &replica->host().machine();
  }

 private:
  struct NoDownload final : coord::SnapshotDownload {  // The etcd file format is not needed here.
    std::uint64_t size_estimate_bytes() const override { return 0; }
    void Next(std::function<void(Result<Piece>)> done) override { done(Status::Unavailable("there is no file")); }
  };

  host::HostOptions Options() {
    host::HostOptions options;
    options.cluster = kCluster;
    options.self = {kSelf, "n1", {"http://n1:2380"}, {"http://n1:2379"}};
    options.startup_members = {{kSelf, "n1", {"http://n1:2380"}, {}, false}};
    options.group.core.self = kSelf;
    options.group.core.initial.voters = {kSelf};
    options.group.on_failure = [this](const Status& status) {  // Allowed only for an entry that needs a newer version.
      CHECK(status.code() == StatusCode::kUnimplemented) << status.message();
      halted_ = true;
    };
    return options;
  }

  host::HostHooks Hooks() {
    host::HostHooks hooks;
    hooks.peers = &peers_;
    hooks.max_feature_level = [](ReplicaId) { return coord::kFeatureLevelMax; };
    hooks.on_applied = hooks.on_caught_up = [this] {
      if (manager_) manager_->OnApplied();
    };
    hooks.periodic_tasks = [this] { manager_->Tick(); };
    return hooks;
  }

  void RunStep(Step step, std::string_view bytes) {
    if (step == kReconnect) {
      router().OnLinkDown(kPeer, link_);
      router().OnLinkUp(kPeer, link_ = link_.Next(), Incarnation(1));
    } else {
      Writer frame = spaces::PeerRouter::NewFrame(step == kReplicasFrame ? spaces::Channel::kReplicas
                                                  : step == kStatusFrame ? spaces::Channel::kStatus
                                                                         : spaces::Channel::kForwarding);
      if (step == kMessage)
        frame.PutRaw(Encode(spaces::forwarding::kNoId, space_, true));  // A header for an unfragmented message.
      step == kMessage ? frame.PutBytes(bytes) : frame.PutRaw(bytes);
      router().OnFrame(kPeer, link_, Bytes(std::move(frame).Take()));
    }
    loop_.RunFor(kTickNs);
  }

  spaces::PeerRouter& router() { return manager_->context().router; }
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId, Bytes) override {}
  std::uint64_t Next() override { return ++draws_ * 0x9e3779b97f4a7c15; }

  replica::VirtualLoop loop_;
  env::MemoryDisk disk_{loop_, 1};
  store::MemoryStorage system_storage_;
  store::MemoryEngine system_engine_{system_storage_, loop_};
  store::MemoryStorages storages_;
  store::MemoryStore store_{storages_, loop_};
  std::unique_ptr<wal::Log> log_;
  host::PeerTable peers_{Options().self.id, Options().group};
  std::unique_ptr<host::GroupHost> system_;
  std::optional<spaces::SpaceManager> manager_;
  std::optional<spaces::SpaceBackends> backends_;
  GroupId space_;
  LinkId link_{1};
  std::uint64_t draws_ = 0;
  bool halted_ = false;
};

template <class... Field>
std::string EncodeCall(MessageType type, std::uint64_t id, const Field&... fields) {
  const std::uint64_t time_left_ns = 10 * kTickNs;
  return EncodeStep(kMessage, Encode(type, id, LogIndex(1), time_left_ns, coord::RequestContext(), fields...));
}

std::string EncodePropose(coord::CommandBody body) {
  if (auto* part = std::get_if<coord::PreparePart>(&body); part != nullptr && part->request == nullptr) {
    part->request = std::make_shared<const coord::TxnRequest>();
  }
  return EncodeCall(MessageType::kPropose, 1, true, coord::Command{{}, std::move(body)});
}

// One value of each alternative, with default members.
template <class Variant>
std::vector<Variant> OneOfEach() {
  return []<std::size_t... kIndex>(std::index_sequence<kIndex...>) {
    return std::vector{Variant(std::in_place_index<kIndex>)...};
  }(std::make_index_sequence<std::variant_size_v<Variant>>());
}

// Returns the steps of a cross-space transaction: a read, a prepare, a listing of the locked keys, and the finish.
std::string CrossSpaceSeed(GroupId space, const coord::TxnRequest& txn) {
  namespace cross_space = coord::cross_space;
  const cross_space::AttemptSpec terms{
      {NodeIdOf(kPeer), Incarnation(1), 1}, cross_space::CommitMode::kByVotes, {coord::kSystemGroup, space}};
  const coord::PreparePart part{cross_space::Encode(terms), std::make_shared<const coord::TxnRequest>(txn)};
  const auto encode_query = [](std::string encoded_part) {
    const coord::PartQuery query{cross_space::Encode(cross_space::PartReadRequest{std::move(encoded_part)})};
    return EncodeCall(MessageType::kRead, 2, false, false, coord::Query(query));
  };
  Writer encoded;
  coord::EncodeBody(part, &encoded);
  const std::vector<cross_space::PartAction> steps = {{terms.attempt, {.type = cross_space::Action::Type::kFinish}}};
  return encode_query(encoded.str()) + EncodePropose(part) + encode_query("") +
         EncodePropose(coord::ApplyPartActions{cross_space::Encode(steps)});
}

// Returns the steps in which two workers join a partitioned lock, and the first releases a partition and leaves.
std::string PartitionsSeed() {
  const auto join = [](std::int64_t session) {
    return EncodePropose(coord::AcquireLock{.lock = "p",
                                            .owner = "worker",
                                            .session = session,
                                            .ttl_ms = 1000,
                                            .call = 1,
                                            .mode = coord::LockMode::kPartitioned,
                                            .places = 4});
  };
  const coord::TicketRef first{.lock = "p", .session = 1, .call = 1};
  return join(1) + join(2) + EncodePropose(coord::ReleasePartitions{first, {6}, /*leaving=*/true, /*after_token=*/6});
}

// Each seed begins with a put, so that the other steps find a key.
Inputs RequestSeeds() {
  const coord::RangeQuery range{{"a", "z", 1}, {1, 100}};
  const coord::Compare compare{.target = coord::Compare::Target::kValue, .key = "k", .end = "", .value = ""};
  const coord::TxnRequest txn{{compare}, {range.range}, {}};
  const std::uint64_t id = 5, none = 0;
  const GroupId space = Node().space();
  Inputs seeds = {EncodeCall(MessageType::kRead, 2, true, true, coord::Query(range)) +
                      EncodeCall(MessageType::kRead, 3, false, true, coord::Query(coord::TxnQuery{txn})),
                  EncodeCall(MessageType::kRead, 2, false, false,
                             coord::Query(coord::SizeQuery{std::make_shared<const coord::CommandBody>(txn)})),
                  EncodeStep(kMessage, Encode(MessageType::kWatch, id, coord::RequestContext(),
                                              coord::WatchRequest{"a", "z", 1}, Revision(1))) +
                      EncodePropose(coord::DeleteRangeRequest{"a", "z", true}) +
                      EncodeStep(kMessage, Encode(MessageType::kWatchAck, id, id)) +
                      EncodeCall(MessageType::kProgress, 2, std::vector{id}) +
                      EncodeStep(kMessage, Encode(MessageType::kCancel, id)),
                  EncodeCall(MessageType::kBarrier, 2) + EncodeCall(MessageType::kAdmit, 3, coord::Privilege::kUser) +
                      EncodeCall(MessageType::kMoveLeader, 4, kPeer) +
                      EncodeStep(kMessage, Encode(MessageType::kUnsubscribe, none)),
                  EncodeCall(MessageType::kSnapshotChunk, 2, id, std::optional(coord::SnapshotFormat::kOurs)) +
                      EncodeCall(MessageType::kSnapshotChunk, 3, id, false) + EncodeStep(kReconnect, "") +
                      EncodeStep(kMessage, Encode(MessageType::kView, none, coord::ClusterView())),
                  EncodeStep(kForwardingFrame,
                             Encode(none, space, false, Encode(MessageType::kSubscribe), space, true, Encode(none))) +
                      EncodeStep(kStatusFrame, "\1" + Encode(space, id)) +
                      EncodeStep(kStatusFrame, "\2" + Encode(space, id, none)) +
                      EncodeStep(kStatusFrame, "\3" + Encode(space, kPeer)) +
                      EncodeStep(kReplicasFrame, "\1\1\1" + Encode(space, id))};
  seeds.push_back(CrossSpaceSeed(space, txn));
  seeds.push_back(PartitionsSeed());
  seeds.push_back(EncodePropose(coord::IncrementRequest{"n", INT64_MAX}) +
                  EncodePropose(coord::IncrementRequest{"n", 1}));
  for (const coord::Query& query : OneOfEach<coord::Query>())
    seeds.push_back(EncodeCall(MessageType::kRead, 2, true, false, query));
  for (const coord::CommandBody& body : OneOfEach<coord::CommandBody>()) seeds.push_back(EncodePropose(body));
  coord::PutRequest put;
  put.key = "k";
  put.value = Bytes("v");
  for (std::string& seed : seeds) seed.insert(0, EncodePropose(put));
  return seeds;
}

// Returns whether a forwarded write reached the space.
bool RunRequests(std::string_view input) {
  Node node;
  const Revision before = node.machine()->revision();
  node.Run(input);
  node.DisconnectPeer();
  return node.machine() == nullptr || node.machine()->revision() > before;
}

// A reply does not encode its type, so the input's first byte selects the query or command that it answers.
constexpr std::size_t kQueries = std::variant_size_v<coord::Query>;
constexpr std::size_t kCommands = std::variant_size_v<coord::CommandBody>;

Inputs ReplySeeds() {
  const store::KeyValue kv{Bytes("k"), Bytes("v"), 1, 2, 3, 4};
  Inputs seeds = {'\0' + Encode(coord::Answer{3, coord::RangeAnswer{{{kv}, true, 2}, "r"}})};
  for (std::size_t query = 0; query < kQueries; ++query) {
    seeds.push_back(static_cast<char>(query) + Encode(spaces::forwarding::EmptyAnswerFor(query)));
  }
  coord::CommandOutcome outcome;
  outcome.kind = coord::CommandBody(coord::TxnRequest()).index();
  outcome.body = coord::TxnResponse{true, {coord::PutResponse{kv}, std::make_shared<const coord::TxnResponse>()}};
  seeds.push_back(static_cast<char>(kQueries + outcome.kind) + Encode(outcome));
  return seeds;
}

template <class Reply>
bool DecodesStably(std::string_view input, const Reply& blank) {
  const auto decode = [&blank](const Bytes& bytes) {
    Reply reply = blank;
    return spaces::forwarding::WireCodec(bytes).Get(&reply) ? std::optional(std::move(reply)) : std::nullopt;
  };
  CheckStable(Bytes::Copy(input), decode, [](const Reply& reply) { return Bytes(Encode(reply)); });
  return decode(Bytes::Copy(input)).has_value();
}

bool RunReply(std::string_view input) {
  if (input.empty()) return false;
  const std::size_t kind = static_cast<unsigned char>(input[0]) % (kQueries + kCommands);
  if (kind < kQueries) return DecodesStably(input.substr(1), spaces::forwarding::EmptyAnswerFor(kind));
  coord::CommandOutcome blank;
  blank.kind = kind - kQueries;
  return DecodesStably(input.substr(1), blank);
}

constexpr Parser kParsers[] = {{RequestSeeds, RunRequests}, {ReplySeeds, RunReply}};

}  // namespace

std::vector<std::string> Seeds() {
  return SeedsOf(kParsers);
}

void Run(std::string_view input) {
  RunSelected(kParsers, input);
}

}  // namespace quorate::fuzz
