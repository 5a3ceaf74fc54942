#include "client/etcd_client.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <deque>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/time_units.h"
#include "client/cluster_call.h"
#include "client/error_reasons.h"
#include "client/outcome.h"
#include "net/reactor.h"

namespace quorate::client {
namespace {

using net::Reactor;

constexpr std::uint64_t kLimitPauseNs = 100 * kMillisecond;
constexpr std::uint64_t kLoopWakeIntervalNs = 100 * kMillisecond;  // A watch asks this often whether it is to stop.
constexpr std::uint64_t kLeaderSearchNsMax = 5 * kSecond;

// A call whose owner runs the event loop until `end` is set.
struct BlockingCall final : ClusterCall {
  BlockingCall(ClusterConnection& connection, std::string_view path, const CallPolicy& policy,
               net::CallMetadata headers, const google::protobuf::MessageLite& message)
      : ClusterCall(connection, path, policy, std::move(headers)), request(message) {}

  std::string MakeRequest() override { return request.SerializeAsString(); }
  void OnStreamMessage(std::string_view message) override { on_message(message); }
  void OnResult(const net::CallEnd& result, std::optional<std::string> bytes) override {
    end = result;
    response = std::move(bytes);
  }
  void Stop(Status status) {
    Cancel();
    end = {std::move(status)};
  }

  const google::protobuf::MessageLite& request;
  std::function<void(std::string_view)> on_message;
  std::uint64_t deadline_ns = 0;  // When the call stops waiting for a connection.
  std::optional<net::CallEnd> end;
  std::optional<std::string> response;
};

Status CheckRequestSize(const google::protobuf::MessageLite& request, std::size_t bytes_max) {
  const std::size_t bytes = bytes_max == 0 ? 0 : request.ByteSizeLong();
  if (bytes <= bytes_max) return Status::Ok();
  return {
      StatusCode::kResourceExhausted,
      "trying to send message larger than max (" + std::to_string(bytes) + " vs. " + std::to_string(bytes_max) + ")",
      Reason::kMessageTooLarge};
}

// Scripts compare the texts of deadlines and of etcd's refusals, so these get no suffix while the connection works.
bool KeepsItsText(const net::CallEnd& end) {
  const bool refusal = HasEtcdText(end.status) ? end.status.reason() != Reason::kTimedOut
                                               : end.has_grpc_status && end.status.code() == StatusCode::kUnknown;
  return !end.told && (refusal || end.status.code() == StatusCode::kDeadlineExceeded);
}

// Sets the revision at which a watch resumes. A response in fragments counts only with its last fragment.
void AdvanceStartRevision(const etcdserverpb::WatchResponse& response, etcdserverpb::WatchCreateRequest* create) {
  std::int64_t seen = 0;
  if (response.events_size() > 0) {
    seen = response.events(response.events_size() - 1).kv().mod_revision();
  } else if (create->start_revision() == 0 && response.created()) {
    seen = response.header().revision();
  }
  if (seen != 0 && !response.fragment()) create->set_start_revision(seen + 1);
}

// Returns the result of the watch if this response ends it.
std::optional<Status> DeliverWatchResponse(std::string_view message, const Endpoint& sender,
                                           const std::function<bool(const etcdserverpb::WatchResponse&)>& on_response,
                                           etcdserverpb::WatchCreateRequest* create) {
  etcdserverpb::WatchResponse response;
  if (!response.ParseFromArray(message.data(), static_cast<int>(message.size())))
    return Status::Internal(sender.ToString() + " sent a watch response that cannot be read");

  AdvanceStartRevision(response, create);
  if (!on_response(response)) return Status::Ok();
  if (!response.canceled()) return std::nullopt;
  if (response.compact_revision() == 0) return WithReason(Status(StatusCode::kCancelled, response.cancel_reason()));
  return Status(StatusCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted", Reason::kCompacted);
}

// Returns false for the requests that a member may be able to serve alone, such as those of `status` and `doctor`.
bool NeedsLeader(std::string_view method, const google::protobuf::MessageLite& request, EtcdClient::Effect effect) {
  if (const auto* range = dynamic_cast<const etcdserverpb::RangeRequest*>(&request)) return !range->serializable();
  const auto is_in = [method](std::initializer_list<std::string_view> services) {
    return std::ranges::any_of(services, [method](auto name) { return method.find(name) != std::string_view::npos; });
  };
  if (is_in({"/PromoteStandby", "/ListHeld"})) return false;
  if (is_in({".Cluster/", ".Spaces/"})) return effect == EtcdClient::Effect::kWrite;
  return is_in({".KV/", ".Keys/", ".Lease/", ".Auth/", ".Locks/", ".Transactions/"});
}

}  // namespace

class EtcdClient::Impl {
 public:
  Impl(std::vector<Endpoint> endpoints, ClientOptions client_options)
      : options(std::move(client_options)),
        connection(reactor, std::move(endpoints),
                   {.user = options.user,
                    .password = options.password,
                    .connect_timeout_ns = options.connect_timeout_ns,
                    .login_timeout_ns = options.timeout_ns,
                    .max_response_bytes = options.max_response_bytes}) {
    CHECK(connection.member_count() > 0);
  }

  // Handles what has happened since the last call, such as the loss of the connection, and sends cancellations.
  void Poll() {
    context.restart();
    context.poll();
    connection.ForgetFailures();
  }

  void RunOnce(std::uint64_t wait_ns) {
    context.restart();
    context.run_one_for(std::chrono::nanoseconds(std::min(wait_ns, kLoopWakeIntervalNs)));
  }

  void RestartTimeout(BlockingCall& call) {
    call.deadline_ns = Reactor::NowNs() + options.timeout_ns;
    connection.LimitLeaderSearch(std::min(options.timeout_ns / 5 * 4, kLeaderSearchNsMax));
  }

  void Start(BlockingCall& call) {
    call.end.reset();
    RestartTimeout(call);
    call.Start(call.on_message ? 0 : call.deadline_ns);  // A stream lasts as long as it is served.
  }

  // Runs the event loop until the call has ended, and calls `on_turn` after each event.
  void Await(BlockingCall& call, const std::function<void()>& on_turn = nullptr) {
    while (!call.end) {
      const std::uint64_t now = Reactor::NowNs();
      if (call.is_waiting() && now >= call.deadline_ns) {
        call.Stop(call.wait_error().ok() ? TimeoutError() : call.wait_error());
        if (!connection.usable()) connection.CloseAndFailOver();
        return;
      }
      RunOnce(call.is_waiting() ? call.deadline_ns - now : kLoopWakeIntervalNs);
      if (on_turn) on_turn();
    }
  }

  // If a rate limit has refused the call, and it may go on waiting, this starts it again after `pause_ns`.
  bool RestartIfLimited(BlockingCall& call, std::uint64_t since_ns, std::uint64_t pause_ns = kLimitPauseNs) {
    const std::uint64_t until = Reactor::NowNs() + pause_ns;
    if (call.end->status.reason() != Reason::kTooManyRequests || until >= since_ns + options.limit_wait_ns)
      return false;
    for (std::uint64_t now = Reactor::NowNs(); now < until; now = Reactor::NowNs()) RunOnce(until - now);
    if (options.on_limit_wait && !options.on_limit_wait()) return false;
    Start(call);
    return true;
  }

  Status TimeoutError() const {
    if (connection.connected()) return net::DeadlineError();  // The login has not been answered.
    return net::ConnectError(connection.member().ToString() + ": timed out");
  }

  ClientOptions options;
  boost::asio::io_context context{1};
  Reactor reactor{context};
  ClusterConnection connection;
};

EtcdClient::EtcdClient(std::vector<Endpoint> endpoints, ClientOptions options)
    : impl_(std::make_unique<Impl>(std::move(endpoints), std::move(options))) {}
EtcdClient::~EtcdClient() = default;

const Endpoint& EtcdClient::current() const {
  return impl_->connection.member();
}

void EtcdClient::FailOver() {
  impl_->connection.CloseAndFailOver();
}

void EtcdClient::set_timeout_ns(std::uint64_t timeout_ns) {
  impl_->options.timeout_ns = timeout_ns;
}

Status EtcdClient::Invoke(std::string_view path, const google::protobuf::MessageLite& request,
                          google::protobuf::MessageLite* response, Effect effect) {
  Exchange exchange{&request, response};
  InvokeAll(path, {&exchange, 1}, effect);
  return exchange.status;
}

void EtcdClient::InvokeAll(std::string_view path, std::span<Exchange> exchanges, Effect effect) {
  const ClientOptions& options = impl_->options;
  const std::uint64_t began_ns = Reactor::NowNs();
  if (exchanges.empty()) return;
  impl_->Poll();
  std::deque<BlockingCall> calls;
  for (const Exchange& exchange : exchanges) {
    const CallPolicy policy{.idempotent = effect == Effect::kRead,
                            .needs_leader = NeedsLeader(path, *exchange.request, effect),
                            .rounds_max = 1,
                            .patient = options.patient};
    BlockingCall& call = calls.emplace_back(impl_->connection, path, policy, options.metadata, *exchange.request);
    const Status size = CheckRequestSize(call.request, options.max_request_bytes);
    if (size.ok()) {
      impl_->Start(call);
    } else {
      call.Stop(size);
    }
  }

  for (Exchange& exchange : exchanges) {
    BlockingCall& call = calls.front();
    if (call.end) impl_->RestartIfLimited(call, began_ns, 0);  // The pause of an earlier call counts for this one.
    do {
      impl_->Await(call);
    } while (impl_->RestartIfLimited(call, began_ns));

    const net::CallEnd& end = *call.end;
    effect_unknown_ =
        effect == Effect::kWrite && call.outcome_unknown() && !(impl_->connection.connected() && KeepsItsText(end));
    exchange.status = effect_unknown_ ? Annotate("", end.status, kEffectUnknown) : end.status;
    if (end.status.ok() && !(call.response && exchange.response->ParseFromString(*call.response)))
      exchange.status = Status::Internal(current().ToString() + " sent an answer that cannot be read");
    calls.pop_front();
  }
}

Result<etcdserverpb::LeaseKeepAliveResponse> EtcdClient::LeaseKeepAliveOnce(std::int64_t lease) {
  // The method is a stream; one request and the end of the stream make it a single renewal. To repeat one is harmless.
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  return Call<etcdserverpb::LeaseKeepAliveResponse>(path::kLeaseKeepAlive, request, Effect::kRead);
}

Result<etcdserverpb::AlarmResponse> EtcdClient::Alarm(const etcdserverpb::AlarmRequest& request) {
  const bool read = request.action() == etcdserverpb::AlarmRequest::GET;
  return Call<etcdserverpb::AlarmResponse>(path::kAlarm, request, read ? Effect::kRead : Effect::kWrite);
}

Status EtcdClient::Auth(std::string_view method, const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite* response, bool reads) {
  return Invoke("/etcdserverpb.Auth/" + std::string(method), request, response, reads ? Effect::kRead : Effect::kWrite);
}

Status EtcdClient::Watch(const etcdserverpb::WatchCreateRequest& create,
                         const std::function<bool(const etcdserverpb::WatchResponse&)>& on_response,
                         const std::function<bool()>& stop) {
  etcdserverpb::WatchRequest request, progress_request;
  *request.mutable_create_request() = create;
  progress_request.mutable_progress_request();
  ClusterConnection& connection = impl_->connection;
  BlockingCall call(connection, path::kWatch,
                    {.kind = CallPolicy::Kind::kStream, .idempotent = true, .needs_leader = true, .patient = true},
                    impl_->options.metadata, request);

  bool is_served = false;
  std::uint64_t served_ns = Reactor::NowNs();
  std::optional<Status> verdict;
  call.on_message = [&](std::string_view message) {
    is_served = true;
    verdict = DeliverWatchResponse(message, current(), on_response, request.mutable_create_request());
    if (verdict) call.Stop(*verdict);
  };
  const auto on_turn = [&] {
    // The timeout counts from the loss of the member. A watch also outlasts a pause of its only member.
    if (is_served || connection.waits_for_frozen_member()) impl_->RestartTimeout(call);
    if (is_served) served_ns = Reactor::NowNs();
    is_served = is_served && call.is_open();
    if (is_served && progress_wanted_.exchange(false)) call.Send(progress_request.SerializeAsString());
    const bool may_stop = stop && (call.is_open() || connection.waits_for_frozen_member());
    if (may_stop && stop()) call.Stop(Status::Ok());
  };

  impl_->Poll();
  connection.set_probe(ClusterConnection::Probe{path::kMemberList});
  impl_->Start(call);
  do {
    impl_->Await(call, on_turn);
  } while (!verdict && impl_->RestartIfLimited(call, served_ns));
  connection.set_probe(std::nullopt);
  impl_->Poll();
  return call.end->status;
}

Status EtcdClient::Snapshot(const std::function<Status(const etcdserverpb::SnapshotResponse&)>& on_piece, bool etcds) {
  net::CallMetadata metadata = impl_->options.metadata;
  if (!etcds) metadata.emplace_back("quorate-snapshot", "1");  // frontend/etcd/cluster/snapshot_call.h
  const etcdserverpb::SnapshotRequest request;
  BlockingCall call(impl_->connection, path::kSnapshot,
                    {.kind = CallPolicy::Kind::kDownload, .idempotent = true, .rounds_max = 1}, metadata, request);
  call.on_message = [&](std::string_view message) {
    etcdserverpb::SnapshotResponse piece;
    const bool is_readable = piece.ParseFromArray(message.data(), static_cast<int>(message.size()));
    const Status taken =
        is_readable ? on_piece(piece) : Status::Internal(current().ToString() + " sent a piece that cannot be read");
    if (!taken.ok()) call.Stop(taken);
    impl_->RestartTimeout(call);  // Starts now, because on_piece may wait for a pipe.
  };

  impl_->Poll();
  impl_->Start(call);
  impl_->Await(call, [&] {
    if (call.is_open() && Reactor::NowNs() >= call.deadline_ns)
      call.Stop({StatusCode::kDeadlineExceeded, current().ToString() + " sends nothing any more"});
  });
  impl_->Poll();
  return call.end->status;
}

}  // namespace quorate::client
