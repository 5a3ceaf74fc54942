#include "client/etcd_client.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <optional>
#include <utility>

#include "base/check.h"
#include "client/error_reasons.h"
#include "client/outcome.h"
#include "net/client/grpc_client.h"
#include "net/reactor.h"

namespace quorate::client {
namespace {

using net::ChannelState;
using net::Reactor;

constexpr std::uint64_t kPauseBetweenRoundsNs = 100'000'000;  // when no member answers
constexpr std::uint64_t kLongestWaitNs = 1'000'000'000;       // a wait without limit must not overflow the clock
constexpr std::uint64_t kBetweenAskedToStopNs = 100'000'000;
constexpr std::uint64_t kNoLimit = UINT64_MAX;
constexpr std::uint64_t kLeaderSearchNsMax = 5'000'000'000;

// One call's collected answer.
struct Collector : net::ClientCallHandler {
  void OnMessage(std::string_view message) override {
    answer.assign(message);
    ++messages;
  }
  void OnDone(const net::CallEnd& ended) override {
    end = WithReason(ended);
    done = true;
  }
  std::string answer;
  int messages = 0;
  net::CallEnd end;
  bool done = false;
};

struct WatchCollector : net::ClientCallHandler {
  explicit WatchCollector(std::function<void(std::string_view)> message) : on_message(std::move(message)) {}
  void OnMessage(std::string_view message) override {
    ++messages;
    on_message(message);
  }
  void OnDone(const net::CallEnd& ended) override {
    end = WithReason(ended);
    done = true;
  }
  std::function<void(std::string_view)> on_message;
  std::uint64_t messages = 0;
  net::CallEnd end;
  bool done = false;
};

std::string ProgressRequest() {
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  return request.SerializeAsString();
}

Status Unknown(const Status& status) {
  return Annotate("", status, kEffectUnknown);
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
  return is_in({".KV/", ".Lease/", ".Auth/", ".Locks/", ".Transactions/"});
}

}  // namespace

class EtcdClient::Impl {
 public:
  Impl(std::vector<Endpoint> endpoints, ClientOptions options)
      : endpoints_(std::move(endpoints)), options_(std::move(options)), reactor_(context_) {
    CHECK(!endpoints_.empty());
  }

  const Endpoint& current() const { return endpoints_[current_]; }
  const ClientOptions& options() const { return options_; }
  net::GrpcChannel& channel() { return *channel_; }

  // The condition is looked at after each event, and once in every `longest_wait_ns`.
  template <class Condition>
  bool RunUntil(std::uint64_t limit_ns, Condition condition, std::uint64_t longest_wait_ns = kLongestWaitNs) {
    while (!condition()) {
      const std::uint64_t now = Reactor::NowNs();
      if (now >= limit_ns) return false;
      context_.restart();
      context_.run_one_for(std::chrono::nanoseconds(std::min(limit_ns - now, longest_wait_ns)));
    }
    return true;
  }

  void NextEndpoint() {
    channel_ = nullptr;
    current_ = (current_ + 1) % endpoints_.size();
  }

  // Leaves a member that answers but cannot serve. Returns false, and stays, if the call has tried every member.
  bool TryAnotherMember(std::size_t* refusals) {
    if (++*refusals % endpoints_.size() == 0) return false;
    NextEndpoint();
    return true;
  }

  // A member that is cut off from its peers would hold a request until the timeout. So a request first searches the
  // endpoints for a member with a leader. After the search it waits at any member, which also explains a failure best.
  void StartSearch() {
    search_until_ns_ = Reactor::NowNs() + std::min(options_.timeout_ns / 5 * 4, kLeaderSearchNsMax);
  }
  bool searching() const { return Reactor::NowNs() < search_until_ns_; }
  bool ShouldRequireLeader() const { return endpoints_.size() > 1 && searching(); }
  void ContinueSearch() {
    NextEndpoint();
    if (current_ == 0)
      RunUntil(std::min(Reactor::NowNs() + kPauseBetweenRoundsNs, search_until_ns_), [] { return false; });
  }

  // Whether a connection timed out in the last Connect. Behind a load balancer, the next may reach another member.
  bool met_silent_member() const { return met_silent_member_; }

  // Runs until `ended` is true, and probes the member whenever it is silent. Returns false if the member has frozen.
  template <class Condition>
  bool RunWhileResponsive(Condition ended, std::uint64_t longest_wait_ns) {
    for (;;) {
      const std::uint64_t received = channel_->metrics().bytes.received;
      const auto silent = [&] { return channel_->metrics().bytes.received == received; };
      if (RunUntil(Reactor::NowNs() + options_.connect_timeout_ns, ended, longest_wait_ns)) return true;
      if (!silent()) continue;
      Collector probe;
      net::ClientCall* const call =
          channel_->Unary(path::kMemberList, {}, &probe, options_.connect_timeout_ns, &metadata_);
      if (call == nullptr) continue;
      RunUntil(
          kNoLimit, [&] { return probe.done || ended(); }, longest_wait_ns);
      if (!probe.done) call->Cancel();
      RunUntil(kNoLimit, [&] { return probe.done; });
      if (silent() && probe.end.status.code() == StatusCode::kDeadlineExceeded) return false;
    }
  }

  // A ready channel to some member, each tried at most once; the last failure otherwise.
  Status Connect(std::uint64_t limit_ns) {
    Status last;
    met_silent_member_ = false;
    for (std::size_t tried = 0; tried < endpoints_.size(); ++tried) {
      if (channel_ != nullptr && channel_->state() == ChannelState::kReady) return Status::Ok();
      last = ConnectOne(limit_ns);
      if (last.ok()) return last;
      NextEndpoint();
    }
    return last;
  }

  // After it, calls are made as the user of the options, if there is one.
  Status SignIn(std::uint64_t limit_ns) {
    for (std::size_t refusals = 0;;) {
      const bool require_leader = ShouldRequireLeader();
      Status status = SignInHere(limit_ns, require_leader);
      if (status.code() != StatusCode::kUnavailable) return status;
      if (require_leader) {
        ContinueSearch();
      } else if (!TryAnotherMember(&refusals)) {
        return status;
      }
      RETURN_IF_ERROR(Connect(limit_ns));
    }
  }
  Status SignInHere(std::uint64_t limit_ns, bool require_leader) {
    if (options_.user.empty() || signed_in_) return Status::Ok();
    const std::uint64_t now = Reactor::NowNs();
    if (now >= limit_ns) return net::DeadlineError();
    etcdserverpb::AuthenticateRequest request;
    request.set_name(options_.user);
    request.set_password(options_.password);
    Collector call;
    net::CallMetadata headers;
    if (require_leader) headers.emplace_back(kRequireLeaderMetadata, "true");
    if (channel_->Unary(path::kAuthenticate, request.SerializeAsString(), &call, limit_ns - now, &headers) == nullptr) {
      return net::ConnectError(current().ToString() + ": lost");
    }
    RunUntil(kNoLimit, [&] { return call.done; });
    metadata_ = options_.metadata;
    const bool off = call.end.status.reason() == Reason::kAuthNotEnabled;
    if (!off && !call.end.status.ok()) return call.end.status;
    if (!off) {
      etcdserverpb::AuthenticateResponse answer;
      if (!answer.ParseFromString(call.answer)) {
        return Status::Internal(current().ToString() + " sent an answer that cannot be read");
      }
      metadata_.emplace_back("token", answer.token());
    }
    signed_in_ = true;
    return Status::Ok();
  }
  // Whether `refusal` is of the token, so that another may help; once in a call.
  bool SignInAgain(const Status& refusal, bool* again) {
    const bool old = refusal.reason() == Reason::kInvalidAuthToken || refusal.reason() == Reason::kAuthRevisionOld;
    if (!old || options_.user.empty() || *again) return false;
    *again = true;
    signed_in_ = false;
    return true;
  }
  net::CallMetadata metadata(bool require_leader) const {
    net::CallMetadata headers = metadata_;
    if (require_leader) headers.emplace_back(kRequireLeaderMetadata, "true");
    return headers;
  }

  // Returns true, after a pause, if `status` is the refusal by a limit and the call may go on waiting.
  bool WaitForLimit(const Status& status, std::uint64_t began_ns) {
    if (status.reason() != Reason::kTooManyRequests || !Pause(began_ns + options_.limit_wait_ns)) return false;
    return !options_.on_limit_wait || options_.on_limit_wait();
  }

  // Waits a little before every member is tried again.
  bool Pause(std::uint64_t limit_ns) {
    const std::uint64_t until = Reactor::NowNs() + kPauseBetweenRoundsNs;
    if (until >= limit_ns) return false;
    RunUntil(until, [] { return false; });
    return true;
  }

 private:
  Status ConnectOne(std::uint64_t limit_ns) {
    const std::uint64_t now = Reactor::NowNs();
    if (now >= limit_ns) return net::ConnectError(current().ToString() + ": timed out");
    net::ChannelOptions options;
    options.connect_timeout_ns = std::min(options_.connect_timeout_ns, limit_ns - now);
    if (options_.max_response_bytes != 0) options.max_message_bytes = options_.max_response_bytes;
    Status failure;
    channel_ = std::make_unique<net::GrpcChannel>(reactor_, options, [this](ChannelState state, const Status& why) {
      if (state == ChannelState::kClosed) closed_because_ = why;
    });
    channel_->Connect(current().host, current().port, current().tls, current().space, current().token);
    const bool settled = RunUntil(limit_ns, [&] { return channel_->state() != ChannelState::kConnecting; });
    if (channel_->state() == ChannelState::kReady) return Status::Ok();
    if (Reactor::NowNs() - now >= options.connect_timeout_ns) met_silent_member_ = true;
    return settled && !closed_because_.ok() ? closed_because_ : net::ConnectError(current().ToString() + ": timed out");
  }

  const std::vector<Endpoint> endpoints_;
  const ClientOptions options_;
  boost::asio::io_context context_{1};
  Reactor reactor_;
  std::size_t current_ = 0;
  std::uint64_t search_until_ns_ = 0;
  bool met_silent_member_ = false;
  Status closed_because_;
  std::unique_ptr<net::GrpcChannel> channel_;
  bool signed_in_ = false;
  net::CallMetadata metadata_ = options_.metadata;
};

EtcdClient::EtcdClient(std::vector<Endpoint> endpoints, ClientOptions options)
    : impl_(std::make_unique<Impl>(std::move(endpoints), std::move(options))) {}
EtcdClient::~EtcdClient() = default;

const Endpoint& EtcdClient::current() const {
  return impl_->current();
}

Status EtcdClient::Invoke(std::string_view path, const google::protobuf::MessageLite& request,
                          google::protobuf::MessageLite* response, Effect effect) {
  effect_unknown_ = false;
  const std::uint64_t began_ns = Reactor::NowNs();
  std::uint64_t limit = began_ns + impl_->options().timeout_ns;
  const std::string bytes = request.SerializeAsString();
  if (const std::size_t max = impl_->options().max_request_bytes; max != 0 && bytes.size() > max) {
    return {
        StatusCode::kResourceExhausted,
        "trying to send message larger than max (" + std::to_string(bytes.size()) + " vs. " + std::to_string(max) + ")",
        Reason::kMessageTooLarge};
  }
  const bool needs_leader = NeedsLeader(path, request, effect);
  impl_->StartSearch();
  bool again = false;
  std::size_t refusals = 0;
  Status refusal;  // The answer of a member says more than a later failure to reach another one.
  for (;;) {
    if (Status connected = impl_->Connect(limit); !connected.ok()) {
      if (impl_->options().patient && impl_->Pause(limit)) continue;
      if (needs_leader && impl_->searching() && impl_->met_silent_member()) continue;
      return refusal.ok() ? connected : refusal;
    }
    RETURN_IF_ERROR(impl_->SignIn(limit));
    Collector call;
    const std::uint64_t now = Reactor::NowNs();
    if (now >= limit) return net::DeadlineError();
    const bool require_leader = needs_leader && impl_->ShouldRequireLeader();
    const net::CallMetadata metadata = impl_->metadata(require_leader);
    if (impl_->channel().Unary(path, bytes, &call, limit - now, &metadata) == nullptr) {
      impl_->NextEndpoint();
      continue;
    }
    // The call's own deadline ends it; there is no other way out, so that `call` outlives it.
    impl_->RunUntil(kNoLimit, [&] { return call.done; });
    if (call.end.status.ok()) {
      if (call.messages != 1 || !response->ParseFromString(call.answer)) {
        return Status::Internal(impl_->current().ToString() + " sent an answer that cannot be read");
      }
      return Status::Ok();
    }
    if (impl_->SignInAgain(call.end.status, &again)) continue;
    if (impl_->WaitForLimit(call.end.status, began_ns)) {
      limit = Reactor::NowNs() + impl_->options().timeout_ns;
      continue;
    }
    if (require_leader && IsRefusedWithoutLeader(path, call.end)) {
      refusal = call.end.status;
      impl_->ContinueSearch();
      continue;
    }
    const bool lost = impl_->channel().state() != ChannelState::kReady;
    if (!lost) {
      const bool unavailable = call.end.status.code() == StatusCode::kUnavailable;
      const bool not_run = effect == Effect::kRead || call.end.status.reason() == Reason::kNotReady;
      const bool had_no_effect = not_run || (call.end.told && !call.end.may_have_run);
      if (unavailable && had_no_effect) refusal = call.end.status;
      if (unavailable && had_no_effect && impl_->TryAnotherMember(&refusals)) continue;
      if (impl_->options().patient && unavailable && not_run && impl_->Pause(limit)) continue;
      effect_unknown_ = effect == Effect::kWrite && IsOutcomeUnknown(call.end) && !KeepsItsText(call.end);
      return effect_unknown_ ? Unknown(call.end.status) : call.end.status;
    }
    impl_->NextEndpoint();
    if (!call.end.may_have_run || effect == Effect::kRead) continue;
    effect_unknown_ = IsOutcomeUnknown(call.end);
    return effect_unknown_ ? Unknown(call.end.status) : call.end.status;
  }
}

Result<etcdserverpb::RangeResponse> EtcdClient::Range(const etcdserverpb::RangeRequest& request) {
  etcdserverpb::RangeResponse response;
  RETURN_IF_ERROR(Invoke(path::kRange, request, &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::PutResponse> EtcdClient::Put(const etcdserverpb::PutRequest& request) {
  etcdserverpb::PutResponse response;
  RETURN_IF_ERROR(Invoke(path::kPut, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::DeleteRangeResponse> EtcdClient::DeleteRange(const etcdserverpb::DeleteRangeRequest& request) {
  etcdserverpb::DeleteRangeResponse response;
  RETURN_IF_ERROR(Invoke(path::kDeleteRange, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::TxnResponse> EtcdClient::Txn(const etcdserverpb::TxnRequest& request) {
  etcdserverpb::TxnResponse response;
  RETURN_IF_ERROR(Invoke(path::kTxn, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::CompactionResponse> EtcdClient::Compact(const etcdserverpb::CompactionRequest& request) {
  etcdserverpb::CompactionResponse response;
  RETURN_IF_ERROR(Invoke(path::kCompact, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::LeaseGrantResponse> EtcdClient::LeaseGrant(const etcdserverpb::LeaseGrantRequest& request) {
  etcdserverpb::LeaseGrantResponse response;
  RETURN_IF_ERROR(Invoke(path::kLeaseGrant, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::LeaseRevokeResponse> EtcdClient::LeaseRevoke(const etcdserverpb::LeaseRevokeRequest& request) {
  etcdserverpb::LeaseRevokeResponse response;
  RETURN_IF_ERROR(Invoke(path::kLeaseRevoke, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::LeaseKeepAliveResponse> EtcdClient::LeaseKeepAliveOnce(std::int64_t lease) {
  // The method is a stream; one request and the end of the stream make it a single renewal. To repeat one is harmless.
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease);
  etcdserverpb::LeaseKeepAliveResponse response;
  RETURN_IF_ERROR(Invoke(path::kLeaseKeepAlive, request, &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::LeaseTimeToLiveResponse> EtcdClient::LeaseTimeToLive(
    const etcdserverpb::LeaseTimeToLiveRequest& request) {
  etcdserverpb::LeaseTimeToLiveResponse response;
  RETURN_IF_ERROR(Invoke(path::kLeaseTimeToLive, request, &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::LeaseLeasesResponse> EtcdClient::LeaseLeases() {
  etcdserverpb::LeaseLeasesResponse response;
  RETURN_IF_ERROR(Invoke(path::kLeaseLeases, etcdserverpb::LeaseLeasesRequest(), &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::MemberListResponse> EtcdClient::MemberList(const etcdserverpb::MemberListRequest& request) {
  etcdserverpb::MemberListResponse response;
  RETURN_IF_ERROR(Invoke(path::kMemberList, request, &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::StatusResponse> EtcdClient::MemberStatus() {
  etcdserverpb::StatusResponse response;
  RETURN_IF_ERROR(Invoke(path::kStatus, etcdserverpb::StatusRequest(), &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::HashKVResponse> EtcdClient::HashKv(const etcdserverpb::HashKVRequest& request) {
  etcdserverpb::HashKVResponse response;
  RETURN_IF_ERROR(Invoke(path::kHashKv, request, &response, Effect::kRead));
  return response;
}

Result<etcdserverpb::AlarmResponse> EtcdClient::Alarm(const etcdserverpb::AlarmRequest& request) {
  const bool read = request.action() == etcdserverpb::AlarmRequest::GET;
  etcdserverpb::AlarmResponse response;
  RETURN_IF_ERROR(Invoke(path::kAlarm, request, &response, read ? Effect::kRead : Effect::kWrite));
  return response;
}

Result<etcdserverpb::MemberAddResponse> EtcdClient::MemberAdd(const etcdserverpb::MemberAddRequest& request) {
  etcdserverpb::MemberAddResponse response;
  RETURN_IF_ERROR(Invoke(path::kMemberAdd, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::MemberRemoveResponse> EtcdClient::MemberRemove(const etcdserverpb::MemberRemoveRequest& request) {
  etcdserverpb::MemberRemoveResponse response;
  RETURN_IF_ERROR(Invoke(path::kMemberRemove, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::MemberUpdateResponse> EtcdClient::MemberUpdate(const etcdserverpb::MemberUpdateRequest& request) {
  etcdserverpb::MemberUpdateResponse response;
  RETURN_IF_ERROR(Invoke(path::kMemberUpdate, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::MemberPromoteResponse> EtcdClient::MemberPromote(
    const etcdserverpb::MemberPromoteRequest& request) {
  etcdserverpb::MemberPromoteResponse response;
  RETURN_IF_ERROR(Invoke(path::kMemberPromote, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::MemberAddResponse> EtcdClient::MemberReplace(const quoratepb::MemberReplaceRequest& request) {
  etcdserverpb::MemberAddResponse response;
  RETURN_IF_ERROR(Invoke(path::kMemberReplace, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::MoveLeaderResponse> EtcdClient::MoveLeader(const etcdserverpb::MoveLeaderRequest& request) {
  etcdserverpb::MoveLeaderResponse response;
  RETURN_IF_ERROR(Invoke(path::kMoveLeader, request, &response, Effect::kWrite));
  return response;
}

Result<etcdserverpb::DefragmentResponse> EtcdClient::Defragment() {
  etcdserverpb::DefragmentResponse response;
  RETURN_IF_ERROR(Invoke(path::kDefragment, etcdserverpb::DefragmentRequest(), &response, Effect::kRead));
  return response;
}

Status EtcdClient::Auth(std::string_view method, const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite* response, bool reads) {
  return Invoke("/etcdserverpb.Auth/" + std::string(method), request, response, reads ? Effect::kRead : Effect::kWrite);
}

Status EtcdClient::Watch(const etcdserverpb::WatchCreateRequest& create,
                         const std::function<bool(const etcdserverpb::WatchResponse&)>& on_response,
                         const std::function<bool()>& stop) {
  etcdserverpb::WatchRequest request;
  *request.mutable_create_request() = create;
  std::optional<Status> verdict;
  std::uint64_t limit = Reactor::NowNs() + impl_->options().timeout_ns;
  auto on_message = [&](std::string_view message) {
    if (verdict) return;
    limit = Reactor::NowNs() + impl_->options().timeout_ns;
    verdict = DeliverWatchResponse(message, impl_->current(), on_response, request.mutable_create_request());
  };
  const auto restart_timeout = [&] {
    limit = Reactor::NowNs() + impl_->options().timeout_ns;
    impl_->StartSearch();
  };
  impl_->StartSearch();
  std::uint64_t served_ns = Reactor::NowNs();
  for (bool frozen = false;;) {
    Status connected = impl_->Connect(limit);
    if (!connected.ok()) {
      if (frozen && stop && stop()) return Status::Ok();
      if (frozen && impl_->met_silent_member()) restart_timeout();  // A watch outlasts a pause of its only member.
      if (!impl_->Pause(limit)) return connected;
      continue;
    }
    RETURN_IF_ERROR(impl_->SignIn(limit));
    WatchCollector watch(on_message);
    const bool require_leader = impl_->ShouldRequireLeader();
    const net::CallMetadata metadata = impl_->metadata(require_leader);
    net::ClientCall* call = impl_->channel().Start(path::kWatch, &watch, 0, &metadata);
    if (call == nullptr) {
      impl_->NextEndpoint();
      continue;
    }
    call->Send(request.SerializeAsString());
    bool stopped = false;
    const auto ended = [&] {
      stopped = stopped || (stop && stop());
      if (watch.messages > 0 && !watch.done && progress_wanted_.exchange(false)) call->Send(ProgressRequest());
      return stopped || watch.done || verdict.has_value();
    };
    frozen = !impl_->RunWhileResponsive(ended, stop ? kBetweenAskedToStopNs : kLongestWaitNs);
    // It was served until now, however long nothing had happened: others are tried for the whole time.
    if (watch.messages > 0 || frozen) restart_timeout();
    if (!watch.done) {
      call->Cancel();
      impl_->RunUntil(kNoLimit, [&] { return watch.done; });
    }
    if (verdict) return *verdict;
    if (stopped) return Status::Ok();
    if (frozen || (require_leader && IsRefusedWithoutLeader(path::kWatch, watch.end))) {
      impl_->ContinueSearch();
      continue;
    }
    if (watch.messages > 0) served_ns = Reactor::NowNs();
    if (impl_->WaitForLimit(watch.end.status, served_ns)) {
      restart_timeout();
      continue;
    }
    if (watch.end.status.code() != StatusCode::kUnavailable) return watch.end.status;
    impl_->NextEndpoint();
    if (!impl_->Pause(limit)) return watch.end.status;
  }
}

Status EtcdClient::Snapshot(const std::function<Status(const etcdserverpb::SnapshotResponse&)>& on_piece, bool etcds) {
  std::uint64_t limit = Reactor::NowNs() + impl_->options().timeout_ns;
  bool begun = false;
  Status verdict;
  auto on_message = [&](std::string_view message) {
    if (!verdict.ok()) return;
    begun = true;
    etcdserverpb::SnapshotResponse response;
    if (response.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
      verdict = on_piece(response);
    } else {
      verdict = Status::Internal(impl_->current().ToString() + " sent a piece that cannot be read");
    }
    limit = Reactor::NowNs() + impl_->options().timeout_ns;  // Starts now, because on_piece may wait for a pipe.
  };
  for (std::size_t refusals = 0;;) {
    RETURN_IF_ERROR(impl_->Connect(limit));
    RETURN_IF_ERROR(impl_->SignIn(limit));
    WatchCollector stream(on_message);
    net::CallMetadata metadata = impl_->metadata(false);
    if (!etcds) metadata.emplace_back("quorate-snapshot", "1");  // frontend/etcd/cluster/snapshot_call.h
    net::ClientCall* call = impl_->channel().Unary(path::kSnapshot, {}, &stream, 0, &metadata);
    if (call == nullptr) {
      impl_->NextEndpoint();
      continue;
    }
    while (!stream.done && verdict.ok()) {
      if (!impl_->RunUntil(limit, [&] { return stream.done || !verdict.ok(); }) && Reactor::NowNs() >= limit) {
        verdict = {StatusCode::kDeadlineExceeded, impl_->current().ToString() + " sends nothing any more"};
      }
    }
    if (!stream.done) {
      call->Cancel();
      impl_->RunUntil(kNoLimit, [&] { return stream.done; });
    }
    if (!verdict.ok()) return verdict;
    const bool refused = !begun && stream.end.status.code() == StatusCode::kUnavailable && stream.end.has_grpc_status;
    if (refused && impl_->TryAnotherMember(&refusals)) continue;
    if (stream.end.status.ok() || begun || impl_->channel().state() == ChannelState::kReady) return stream.end.status;
    impl_->NextEndpoint();
    if (!impl_->Pause(limit)) return stream.end.status;
  }
}

}  // namespace quorate::client
