#include "sim/workloads/admission/admission_drill.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/znode/feed.h"
#include "coord/znode/tree.h"
#include "frontend/zookeeper/jute.h"

namespace quorate::sim {
namespace {

using frontend::zookeeper::JuteReader;
using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;

constexpr char kSpace[] = "default";
constexpr char kLimitedHost[] = "192.0.2.1";  // Every zookeeper::Socket has this address.
constexpr std::uint64_t kRoundNs = 10 * kMillisecond;

constexpr std::uint64_t kSendingNs = 4 * kSecond;
constexpr std::uint64_t kDrainingNs = 30 * kSecond;
constexpr std::uint64_t kCatchUpMaxNs = 10 * kMinute;  // Some runs send snapshots in very small pieces.
constexpr std::uint64_t kUnexplainedWaitMaxNs = 50 * kMillisecond;
constexpr std::size_t kLargeWriteBytes = 256 << 10, kFrozenWriteBytes = 1 << 20;

constexpr std::int32_t kSessionTimeoutMs = 4'000;
constexpr std::uint64_t kSessionTimeoutNs = kSessionTimeoutMs * kMillisecond;
constexpr std::uint64_t kExpiryDelayMaxNs = 2 * kSecond;  // For the last renewal, and for the expiry to commit.
constexpr std::int32_t kPingXid = -2;
constexpr std::uint64_t kLiveWrites = 300, kFrozenWrites = 1'000;

}  // namespace

AdmissionDrill::AdmissionDrill(std::uint64_t seed, Cluster& cluster)
    : cluster_(cluster),
      random_(SeededRandom::ForPurpose(seed, "admission")),
      member_(*random_.Pick(cluster.WithStanding(Standing::kMember))) {}

void AdmissionDrill::Run() {
  const auto requests_per_second = static_cast<std::uint32_t>(random_.Between(20, 40));
  node_.queue.SetLimits({{.space = kSpace, .host = kLimitedHost, .requests_per_second = requests_per_second}});
  RunCallers();
  if (!cluster_.monitor().violated()) RunZooKeeperClients();
}

// ---- Connections to etcd's port

void AdmissionDrill::RunCallers() {
  for (const char* address : {"192.0.2.1:1", "192.0.2.1:2", "192.0.2.2:1", "192.0.2.2:2", "192.0.2.2:3"})
    callers_.emplace_back(gate_, address);

  const std::uint64_t freeze_ns = now() + random_.Below(kSendingNs / 2), stop_ns = now() + kSendingNs;
  const auto is_busy = [](const Caller& caller) {
    return !caller.is_frozen &&
           std::ranges::any_of(caller.calls, [](const Caller::Call& call) { return call.request.active(); });
  };
  while (now() < stop_ns || (std::ranges::any_of(callers_, is_busy) && now() < stop_ns + kDrainingNs)) {
    // A frozen client's requests still arrive, as they would from its socket's buffers.
    callers_.front().is_frozen = callers_.back().is_frozen = now() >= freeze_ns;
    if (now() < stop_ns && random_.Chance(5)) {
      const std::uint64_t stall_end_ns = now() + random_.Below(kSecond);
      for (Member* member : cluster_.WithStanding(Standing::kMember)) member->HangDiskUntil(stall_end_ns);
    }
    for (Caller& caller : callers_) {
      if (now() < stop_ns && random_.Chance(caller.is_frozen ? 50 : 15))
        member_.executor().Post([this, &caller] { SendBurst(caller); });
      CheckWaits(caller);
    }
    if (!cluster_.RunUntil(now() + kRoundNs)) return;
  }

  if (std::ranges::any_of(callers_, is_busy)) Report("a request of a live client never ends");
  for (const Caller& caller : callers_) CheckCommits(caller);
}

void AdmissionDrill::SendBurst(Caller& caller) {
  using requests::kUnlimited, requests::kWrite;
  for (std::uint64_t left = random_.Between(1, 24); left > 0; --left) {
    const auto traits = random_.Pick<unsigned>({kWrite, kWrite, kWrite, kWrite | kUnlimited, kUnlimited, 0});
    Caller::Call& call = caller.calls.emplace_back();
    call.number = caller.calls.size();
    call.bytes = traits == kWrite && random_.Chance(500) ? kLargeWriteBytes : 10;
    call.has_large_response = traits == kWrite && (caller.is_frozen || random_.Chance(300));
    if (caller.is_frozen && traits == kWrite) call.bytes = kFrozenWriteBytes;  // It is never proposed.

    requests::Request& request = call.request;
    request.Begin(caller.client);
    request.Describe(requests::Protocol::kEtcd, "drill", traits, nullptr);
    request.space = kSpace;
    request.AddInput(call.bytes);
    request.on_admission = [this, &caller, &call](bool is_admitted) {
      if (is_admitted) {
        Start(caller, call);
      } else {
        call.request.End();
      }
    };

    const bool may_wait = request.Has(kWrite) || (!request.Has(kUnlimited) && caller.client.host == kLimitedHost);
    if (request.Admit()) {
      Start(caller, call);
    } else if (!may_wait) {
      Report("a read or a renewal of " + caller.client.address + " waits although no limit covers it");
    }
  }
}

void AdmissionDrill::Start(Caller& caller, Caller::Call& call) {
  if (!call.request.Has(requests::kWrite)) {
    call.request.Respond(StatusCode::kOk);
    call.request.End();
    return;
  }
  if (call.has_large_response) call.request.KeepPlace();
  ProposeInTurn(caller, call);
}

void AdmissionDrill::ProposeInTurn(Caller& caller, Caller::Call& call) {
  if (!call.request.has_turn()) {
    call.request.AwaitTurn([this, &caller, &call] { ProposeInTurn(caller, call); });
    return;
  }
  if (call.has_large_response && caller.is_frozen) {
    call.request.OnWaitingForClient();
    return;
  }

  call.request.OnProposed();
  ++writes_in_log_;
  const coord::PutRequest put{"admission", Bytes(std::string(call.bytes, 'x'))};
  member_.backend().Propose({}, {{}, put}, [this, &caller, &call](const Result<coord::CommandOutcome>& outcome) {
    --writes_in_log_;
    const bool succeeded = outcome.ok() && outcome->status.ok();
    if (succeeded) caller.committed.emplace(outcome->revision, call.number);
    call.request.Respond(succeeded ? StatusCode::kOk : StatusCode::kUnavailable);
    call.request.End();
  });
}

void AdmissionDrill::CheckWaits(Caller& caller) {
  if (caller.is_frozen || caller.client.host == kLimitedHost) return;
  const bool is_unexplained = caller.client.queued_bytes() > 0 && writes_in_log_ == 0;
  caller.unexplained_wait_ns = is_unexplained ? caller.unexplained_wait_ns + kRoundNs : 0;
  if (caller.unexplained_wait_ns > kUnexplainedWaitMaxNs)
    Report("a write of " + caller.client.address + " waits although no write is in the log");
}

void AdmissionDrill::CheckCommits(const Caller& caller) {
  std::uint64_t previous = 0;
  for (const auto& [revision, number] : caller.committed) {
    if (number < previous)
      Report(Numbered("write ", previous) + " of " + caller.client.address + Numbered(" overtook write ", number));
    previous = number;
  }
}

// ---- Connections to ZooKeeper's port

void AdmissionDrill::RunZooKeeperClients() {
  // A leader that has stepped down during a stall, or a flush of seconds, would cost the live client its connection.
  for (Member* member : cluster_.WithStanding(Standing::kMember)) member->set_flush_max_ns(kMillisecond);
  const std::uint64_t entries = cluster_.monitor().entries(), catch_up_end_ns = now() + kCatchUpMaxNs;
  if (!cluster_.RunUntil(now() + 10 * kSecond)) return;

  // After the large writes, the member may need a snapshot. It rightly refuses sessions until it has caught up.
  while (member_.machine().applied().value < entries || member_.group().stepped_aside()) {
    if (now() >= catch_up_end_ns) Report("a member does not catch up after the stalls");
    if (!cluster_.RunUntil(now() + kSecond)) return;
  }

  frontend::zookeeper::Options options;
  options.server_id = member_.id().value;
  service_.emplace(
      std::move(options), frontend::zookeeper::Hooks(),
      frontend::zookeeper::Service::Context{member_.backend(), member_.machine().znodes(), member_.executor(),
                                            member_.clock(), random_, std::make_shared<RequestCounters>(2), &gate_});
  Connect(live_);
  Connect(frozen_);
  if (!cluster_.RunUntil(now() + kSecond)) return;

  for (std::uint64_t i = 0; i < kFrozenWrites; ++i) SendCreate(frozen_, Numbered("/frozen", i));
  for (std::uint64_t i = 0; i < kLiveWrites; ++i) SendCreate(live_, Numbered("/live", i));
  const std::uint64_t expiry_ns = now() + 3 * kSessionTimeoutNs + kExpiryDelayMaxNs;

  // kazoo pings only if it receives nothing, and the Java client if it sends nothing.
  const bool is_like_kazoo = random_.Chance(500);
  const coord::ZnodeTree& tree = member_.machine().znodes().tree();
  const std::uint64_t give_up_ns = now() + kMinute;
  while (live_.responses <= kLiveWrites || now() < expiry_ns) {
    const std::uint64_t idle_since_ns = std::max(live_.last_sent_ns, is_like_kazoo ? live_.last_received_ns : 0);
    if (now() >= idle_since_ns + kSessionTimeoutNs / 3) {
      std::string ping;
      JuteWriter(&ping).Int(kPingXid).Int(Op::kPing);
      Send(live_, ping);
    }
    if (!cluster_.RunUntil(now() + kRoundNs)) return;

    if (live_.is_closed || now() > live_.last_received_ns + kSessionTimeoutNs * 2 / 3)
      Report("a live ZooKeeper client has lost its connection behind its backlog");
    if (now() >= expiry_ns && tree.Find("/frozen0")) Report("a frozen ZooKeeper client keeps its session");
    if (now() >= give_up_ns) Report("the backlog of a live ZooKeeper client does not end");
  }
  if (frozen_.responses < 2) Report("the frozen ZooKeeper client has written nothing");
}

void AdmissionDrill::Connect(ZooKeeperClient& client) {
  const auto on_frame = [this, &client](std::string_view frame) {
    client.last_received_ns = now();
    if (JuteReader(frame).Int() != kPingXid) ++client.responses;
  };
  client.socket = std::make_shared<zookeeper::Socket>(
      cluster_.scheduler(), member_.process(), random_.Next(),
      zookeeper::Socket::Listener{on_frame, [&client] { client.is_closed = true; }});
  client.socket->Open([this]() -> frontend::zookeeper::Service& { return *service_; });

  std::string handshake;
  JuteWriter(&handshake).Int(0).Long(0).Int(kSessionTimeoutMs).Long(0).Buffer("").Bool(false);
  Send(client, handshake);
}

void AdmissionDrill::SendCreate(ZooKeeperClient& client, const std::string& path) {
  constexpr std::int32_t kEphemeral = 1;
  std::string frame;
  JuteWriter(&frame).Int(1).Int(Op::kCreate).Buffer(path).Buffer("").Acl({}).Int(kEphemeral);
  Send(client, frame);
}

void AdmissionDrill::Send(ZooKeeperClient& client, const std::string& frame) {
  client.last_sent_ns = now();
  client.socket->Send(frame);
}

}  // namespace quorate::sim
