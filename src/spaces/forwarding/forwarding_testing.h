// ForwardingTest is a test fixture that runs one SpaceBackend on a node of a ClusterTest, with that node's real replica
// and space table. The test plays the other nodes and delivers the ticks. The backend has its own links, so a test can
// break them without disturbing consensus.
//
// Sent messages and completed callbacks go to one trace. For example, "n1 read#2" is a kRead with the id 2 to n1, and
// "put: no leader" is the result of Record("put"). Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time_units.h"
#include "coord/space/errors.h"
#include "spaces/cluster_testing.h"
#include "spaces/forwarding/space_backend.h"

namespace quorate::spaces::forwarding {

// Keeps the frames that a PeerRouter sends, and stands in for the system group.
struct CapturedLinks final : env::Transport, env::TransportListener {
  void Start(env::TransportListener*) override {}
  void Send(ReplicaId peer, Bytes frame) override {
    if (!IsHeartbeat(frame)) frames.emplace_back(peer, std::move(frame));
  }
  void OnLinkUp(ReplicaId, LinkId, Incarnation) override {}
  void OnLinkDown(ReplicaId, LinkId) override {}
  void OnLinkRefused(ReplicaId) override {}
  void OnFrame(ReplicaId, LinkId, Bytes) override {}

  std::vector<std::pair<ReplicaId, Bytes>> frames;
  bool stalled = false;
};

class ForwardingTest : public ClusterTest, private FairMux::Receiver {
 protected:
  using Type = MessageType;
  using Ids = std::vector<std::uint64_t>;
  static constexpr std::uint64_t kResponseFollows = 0;

  ForwardingTest() : ClusterTest([](SpaceManagerOptions& options) { options.has_workers = true; }) {}
  ~ForwardingTest() override {
    if (space_) space_->strand().Reclaim();
  }

  // ---- The backend

  void OpenWithoutRoute(std::uint64_t n) {
    space_.reset();
    context_.reset();
    SpaceContext& real = node(n).manager->context();
    space_context_.reset();
    peers_.emplace(ReplicaId(n), /*silent_after_ticks=*/1);
    space_context_.emplace(
        SpaceContext{real.options, real.self, real.node, real.store, world_, real.system_group, {links_, *peers_}});
    space_context_->strands = real.strands;
    router().Start(links_);
    for (std::uint64_t peer = 1; peer <= TestWorld::kNodes; ++peer) {
      if (peer != n) router().OnLinkUp(ReplicaId(peer), LinkId(1), {});
    }
    std::unique_ptr<ForwardingContext> context(
        new ForwardingContext{*space_context_, node(n).manager->replicas(), *this});
    context_ = std::move(context);
    space_.emplace(*context_, a_);
  }
  // The route leads to the local replica, or to n1 if there is none.
  void Open(std::uint64_t n) {
    OpenWithoutRoute(n);
    route().Refresh();
    if (!route().node()) Accept(1);
    Trace();
  }
  PeerRouter& router() { return space_context_->router; }
  SpaceRoute& route() { return space_->route(); }
  ForwardingServer& server() { return space_->server(); }
  // Changes to this row stay on the backend's node, and no replica follows them.
  coord::Space& local_row() { return const_cast<coord::Space&>(*space_context_->table().Find(a_)); }
  void ForceDelete() {
    local_row().phase = coord::Space::Phase::kForceDeleting;
    route().OnTableChanged();
  }
  void StopServing() { server().replica()->Withdraw(Replica::Withdrawal::kDeleted); }
  void Offload() {
    server().replica()->Offload(world_.worker, [] {});
  }
  void OnStrand(const std::function<void()>& task) {
    space_->strand().RunOnStrand(task);
    world_.worker.RunDue();
  }
  // While the result exists, each space has only its guaranteed share of the pool.
  static std::unique_ptr<QuotaShare> Exhaust(QuotaPool& pool) {
    auto share = std::make_unique<QuotaShare>(pool);
    share->Acquire(pool.size);
    return share;
  }

  // ---- The other nodes

  coord::Machine& machine(std::uint64_t n) { return replica(n, a_)->host().machine(); }
  coord::CommandOutcome Commit(coord::CommandBody body) {
    const Reply<Result<coord::CommandOutcome>> reply;
    replica(1, a_)->host().backend().Propose({}, {{}, std::move(body)}, reply);
    RunFor(20 * kMillisecond);
    return *Wait(reply);
  }
  void EnableAuth() {
    Commit(coord::AddUser{"root", "", true});
    Commit(coord::AddRole{"root"});
    Commit(coord::GrantRole{"root", "root"});
    Commit(coord::AuthEnable{});
  }
  static coord::ClusterView ViewOf(std::uint64_t leader, std::uint64_t applied = 0, Revision revision = 0) {
    coord::ClusterView view;
    view.leader = ReplicaId(leader);
    view.term = 1;
    view.applied = LogIndex(applied);
    view.revision = revision;
    return view;
  }
  template <class... Field>
  void Receive(std::uint64_t from, Type type, std::uint64_t id = kNoId, const Field&... fields) {
    space_->channel().Deliver(NodeId(from), Bytes(Encode(type, id, fields...)));
  }
  template <class... Field>
  void ReceiveReply(std::uint64_t from, std::uint64_t id, const Status& status = {}, const Field&... fields) {
    Receive(from, Type::kReply, id, ViewOf(1), status, fields...);
  }
  void Accept(std::uint64_t from, std::uint64_t leader = 1) { Receive(from, Type::kView, kNoId, ViewOf(leader)); }
  // Makes the current replica end the subscription and `to`, which must be the next choice, accept one.
  std::string MoveRoute(std::uint64_t to) {
    route().OnRefused(route().node());
    Trace(0);
    Accept(to, to);
    return Trace();
  }
  // Fills the window and the queue to `peer`, until `links_.stalled` is reset.
  void Congest(std::uint64_t peer) {
    links_.stalled = true;
    context_->mux.Send(NodeId(peer), a_, std::string(2 * FairMux::kWindowBytes, '\0'));
  }

  // ---- The trace

  // Lets `ns` pass, and returns what has happened since the last call. Callbacks precede messages.
  std::string Trace(std::uint64_t ns = 20 * kMillisecond) {
    RunFor(ns);
    for (world_.executor.RunDue(); !links_.stalled && !links_.frames.empty(); world_.executor.RunDue()) {
      // The FairMux reassembles and acknowledges its own frames.
      for (const auto& [peer, frame] : std::exchange(links_.frames, {})) router().OnFrame(peer, LinkId(1), frame);
    }
    return std::exchange(trace_, {});
  }
  std::string Tick(int count = 1) {  // No time passes.
    for (int i = 0; i < count; ++i) space_->Tick();
    return Trace(0);
  }
  void Note(const std::string& text) { trace_.append(trace_.empty() ? "" : ", ").append(text); }
  struct Recorder {
    void operator()(const Status& status) const { test->Note(name + ": " + ShortName(status)); }
    template <class T>
    void operator()(const Result<T>& result) const {
      (*this)(result.status());
    }
    template <class T, class Request>
    void operator()(const std::variant<T, worker::TooLarge<Request>>& result) const {
      result.index() == 0 ? (*this)(std::get<0>(result)) : test->Note(name + ": too large");
    }
    ForwardingTest* test;
    std::string name;
  };
  Recorder Record(std::string name) { return {this, std::move(name)}; }
  void StartPut(const coord::RequestContext& context = {}) {
    space_->Propose(context, {{}, PutOf("k", "v")}, Record("put"));
  }
  void StartGet(const coord::RequestContext& context = {}) { space_->Read(context, RangeOf("k"), Record("get")); }

  CapturedLinks links_;
  std::optional<host::PeerTable> peers_;
  std::string trace_;
  std::string last_body_;  // The fields of the last message that the trace does not show.
  std::optional<SpaceContext> space_context_;
  std::unique_ptr<ForwardingContext> context_;
  std::optional<SpaceBackend> space_;

 private:
  static std::string ShortName(const Status& status) {
    const std::pair<Status, const char*> names[] = {{coord::errors::TooManyRequests(), "too many"},
                                                    {coord::errors::SpaceDeleted(), "deleted"},
                                                    {coord::errors::NoLeader(), "no leader"},
                                                    {coord::errors::NotLeader(), "not leader"},
                                                    {coord::errors::LeaderLost(), "leader lost"},
                                                    {coord::errors::TimedOut(), "timed out"},
                                                    {coord::errors::AnotherExecuted(), "unknown outcome"},
                                                    {coord::errors::InvalidAuthToken(), "bad token"},
                                                    {MalformedMessageError(), "malformed"},
                                                    {SnapshotInterruptedError(), "interrupted"}};
    for (const auto& [known, name] : names) {
      if (known.message() == status.message() && known.reason() == status.reason()) return name;
    }
    return status.code() == StatusCode::kCancelled ? "cancelled" : TextOf(status);
  }
  static std::string Details(Type type, WireCodec& in) {
    coord::ClusterView view;
    coord::RequestContext context;
    coord::WatchRequest request;
    Status status;
    Revision revision = 0;
    if (type == Type::kReply) in(view);
    if (type == Type::kReply || type == Type::kWatchStarted) in(status);
    if (!status.ok() || type == Type::kReply) return " " + ShortName(status);
    if (type >= Type::kWatchStarted && in.Get(&revision)) return " at " + std::to_string(revision);
    if (type != Type::kWatch || !in.Get(&context, &request)) return "";
    const auto* user = std::get_if<coord::UserCredential>(&context.who);
    return " from " + std::to_string(request.start_revision) + (user != nullptr ? " as " + user->name : "");
  }
  void OnMessage(NodeId to, GroupId, const Bytes& message) override {
    static const std::map<int, const char*> kNames = {
        {1, "subscribe"}, {2, "unsubscribe"}, {3, "watch"},    {4, "ack"},        {5, "cancel"},
        {16, "propose"},  {17, "read"},       {18, "barrier"}, {19, "admit"},     {20, "move"},
        {21, "progress"}, {22, "chunk"},      {64, "view"},    {65, "not-here"},  {66, "reply"},
        {67, "waiting"},  {68, "started"},    {69, "events"},  {70, "compacted"}, {71, "synced"}};
    WireCodec in(message);
    Type type{};
    std::uint64_t id = kNoId;
    if (!in.Get(&type, &id) || type == Type()) return;  // Sent by Congest.
    Note("n" + std::to_string(to.value) + " " + kNames.at(static_cast<int>(type)) +
         (id == kNoId ? "" : "#" + std::to_string(id)) + Details(type, in));
    last_body_ = in.in()->rest();
  }
  void OnNodeLost(NodeId) override {}
};

}  // namespace quorate::spaces::forwarding
