#include "frontend/consul/call.h"

#include <algorithm>

#include "base/bug.h"
#include "base/limits/refusals.h"
#include "base/reason.h"
#include "base/sha256.h"
#include "base/time_units.h"
#include "coord/backend.h"
#include "coord/consul/acl_condition.h"
#include "frontend/consul/agent_identity.h"
#include "frontend/consul/description.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::uint64_t kCommandBytesMax = kBodyBytesMax + (64 << 10);
constexpr std::uint64_t kJitterDivisor = 16;  // Waits last up to 1/16 longer than requested, which clients expect.
constexpr std::size_t kSmallBodyBytesMax = 16 << 10;
constexpr std::size_t kLoopBudget = 2 << 20;  // Allows a few milliseconds of rendering.
constexpr std::size_t kSharedListLoopBudget = 512 << 10;

Status ResponseTooLarge() {
  return {StatusCode::kInternal,
          "quorate: the answer has more than 256 MiB: ask with ?limit= or ?filter=", Reason::kAnswerTooLarge};
}

int HttpStatusOf(StatusCode code) {
  switch (code) {
    case StatusCode::kInvalidArgument:
      return 400;
    case StatusCode::kUnauthenticated:
      return 401;
    case StatusCode::kPermissionDenied:
      return 403;
    case StatusCode::kNotFound:
      return 404;
    case StatusCode::kAborted:
      return 409;
    case StatusCode::kOutOfRange:
      return 413;
    case StatusCode::kResourceExhausted:
      return 429;
    case StatusCode::kUnimplemented:
      return 501;
    default:
      return 500;
  }
}

Index IndexOfTopics(const Store& store, const Strings& topics) {
  Index index = 0;
  for (const std::string& topic : topics) index = std::max(index, IndexOf(store, topic));
  return index;
}

void RecordWriteTime(Api& api, const Route& route, std::uint64_t start_ns) {
  const std::uint64_t ns = api.group().clock.MonotonicNs() - start_ns;
  api.telemetry().AddDuration("consul.raft.commitTime", ns);
  if (route.path == "/v1/kv/") api.telemetry().AddDuration("consul.kvs.apply", ns);
  if (route.path == "/v1/txn") api.telemetry().AddDuration("consul.txn.apply", ns);
}

}  // namespace

Call::~Call() {
  if (cancelled_ != nullptr) *cancelled_ = true;
  api.blocking_queries().Remove(this);
  if (timer_ == 0) return;
  api.group().executor.Cancel(timer_);
  CountWatch(-1);
}

// ---- Dispatch

void Call::Start(const Status& parse_status, bool cache_hit) {
  cache_hit_ = cache_hit;
  requests::Request* const described = description();
  if (described != nullptr) {
    described->Describe(requests::Protocol::kConsul, route_.path, RequestTraitsOf(route_, request, store()),
                        api.group().requests);
    described->method = route_.method;
    if (HasPublicName(route_)) described->SetKey(request.name);
    NameCaller();
  }
  if (const Status validation = parse_status.ok() ? Validate() : parse_status; !validation.ok()) {
    if (described != nullptr) described->traits &= ~requests::kAdminChange;  // It was not authorized yet.
    return Finish(validation);
  }
  if (described == nullptr || described->Admit()) return Finish(ServeInTurn());
  described->on_admission = [weak = weak_from_this()](bool admitted) {
    const auto call = weak.lock();
    if (call == nullptr) return;
    if (admitted) return call->Finish(call->ServeInTurn());
    call->SetOutcome(StatusCode::kResourceExhausted);
    call->exchange_.Respond({.status = 429, .body = "Rate limit reached, try again later"});
  };
}

std::string Call::AccessorId() const {
  const Token* token = options().acl.enabled ? api.acl_resolver().TokenOf(store(), request.token) : nullptr;
  return token == nullptr || token->id == kAnonymousToken ? "" : token->id;
}

void Call::NameCaller() const {
  if (description() != nullptr && description()->caller.empty()) description()->caller = AccessorId();
}

std::optional<coord::Origin> Call::origin() const {
  std::string reason = request[kReasonParameter].substr(0, coord::kReasonBytesMax);
  if (request.console)
    return coord::Origin{request.console->user.empty() ? AccessorId() : request.console->user, peer(),
                         std::move(reason)};
  if (description() == nullptr || !description()->active()) return std::nullopt;
  return coord::Origin{std::string(description()->caller_name()), peer(), std::move(reason)};
}

// A write may wait for a barrier or a time slice before it is proposed. Over HTTP/2, later ones must not overtake it.
Status Call::ServeInTurn() {
  requests::Request* const described = description();
  if (described == nullptr || !described->active() || !described->Has(requests::kWrite)) return Serve();
  if (described->has_turn()) {
    described->KeepPlace();
    return Serve();
  }
  described->AwaitTurn([serve = BindCallback(&Call::Serve)] { serve({}); });
  return {};
}

Status Call::Serve() {
  const bool skip_registration = MayBeStale() && (route_.Is(Route::kNoToken) || api.leaderless_ns() != 0);
  if (api.registrar().registered() || skip_registration) return Dispatch();
  api.registrar().WhenRegistered(BindCallback(&Call::Dispatch));
  return {};
}

Status Call::Validate() const {
  // A token that this member does not know may be new. RunHandler checks it again after a read barrier.
  if (!options().acl.enabled || request.token.empty()) RETURN_IF_ERROR(CheckRequiredCredentials());
  if (route_.Is(Route::kNeedsAcls) && !options().acl.enabled)
    return {StatusCode::kUnauthenticated, "ACL support disabled"};
  if (route_.missing_name_error != nullptr && request.name.empty()) return BadRequest(route_.missing_name_error);
  const std::string& datacenter = request["dc"];
  if (!datacenter.empty() && datacenter != options().datacenter && !route_.path.starts_with("/v1/agent/"))
    return Error("No path to datacenter");
  return route_.Is(Route::kLargeBody) ? Status() : CheckBodySize(kJsonBytesMax, nullptr);
}

// Enforces --require-auth.
Status Call::CheckRequiredCredentials() const {
  if (!options().acl.required || request.from_administrator || IsFromRoot()) return {};
  if (!options().acl.enabled)
    return Denied("ACLs are disabled, so this server admits only the certificate of root (--require-auth)");
  if (route_.Is(Route::kLogin)) return {};
  if (!request.token.empty()) {
    const Token* token = api.acl_resolver().TokenOf(store(), request.token);
    if (token == nullptr) return AclNotFound();
    if (token->id != kAnonymousToken) return {};
  }
  return Denied("this server requires a token or the certificate of root (--require-auth)");
}

Status Call::CheckBodySize(std::uint64_t bytes_max, const char* setting) const {
  if (request.body.size() <= bytes_max) return {};
  return Status::OutOfRange("Request body(" + std::to_string(request.body.size()) +
                            " bytes) too large, max size: " + std::to_string(bytes_max) + " bytes." +
                            (setting == nullptr ? "" : std::string(" See --consul ") + setting + "."));
}

bool Call::MayBeStale() const {
  if (route_.Is(Route::kLocal) || QUORATE_BUG(consul_consistent_read_is_local)) return true;
  const bool accepts_stale = cache_hit_ || (request.stale && route_.method == "GET");
  return accepts_stale && api.serving_rules().stale_reads;
}

Status Call::Dispatch() {
  if (MayBeStale()) return RunWhenFresh();
  if (!route_.Is(Route::kBlindWrite)) return RunAfterBarrier();
  if (!options().acl.enabled) return Run();
  const bool uses_node_secret = route_.Is(Route::kOwnNode) && !request.node_secret.empty();  // No condition covers it.
  tentative_ = !uses_node_secret;
  return tentative_ ? Run() : RunAfterBarrier();
}

std::uint64_t Call::StalenessBoundNs() const {
  return route_.Is(Route::kLocal) ? 0 : coord::TighterBound(request.stale_ns_max, options().max_staleness_ns);
}

Status Call::RunWhenFresh() {
  if (StalenessBoundNs() == 0) return Run();
  freshness_requested_ = true;
  api.group().Barrier(BindCallback(&Call::Run), StalenessBoundNs());
  return {};
}

bool Call::WaitUntilFresh() {
  tentative_ = false;  // As for any stale read, the ACLs may be as old as the data.
  return StalenessBoundNs() != 0 && !freshness_requested_ && RunWhenFresh().ok();
}

Status Call::RunAfterBarrier() {
  barrier_requested_ = true;
  tentative_ = false;
  api.group().Barrier(BindCallback(&Call::Run));
  return {};
}

bool Call::WaitForBarrier() {
  return !barrier_requested_ && RunAfterBarrier().ok();
}

// Returns true if the handler is known to be cheap, regardless of the size of the state.
bool Call::IsSmall() const {
  if (request.body.size() > kSmallBodyBytesMax) return false;
  if (route_.method != "GET") return route_.path != "/v1/txn";
  return route_.path == "/v1/kv/" && !request.Has("keys") && !request.Has("recurse");
}

Status Call::Run() {
  const bool small = IsSmall();
  if (small && route_.method == "GET") return RunHandler();  // The read of one key is too short to need a time slice.
  api.pacer(small).Run([weak = weak_from_this()] {
    if (const auto call = weak.lock()) call->Finish(call->RunHandler());
  });
  return {};
}

Status Call::RunHandler() {
  headers_.clear();
  NameCaller();  // The token may have been too new when the request arrived.
  // The token may just have been created through another member, so retry after a read barrier.
  const auto refuse = [this](const Status& error) {
    return barrier_requested_ || api.leaderless_ns() != 0 ? error : RunAfterBarrier();
  };
  if (const Status admitted = CheckRequiredCredentials(); !admitted.ok()) return refuse(admitted);
  // `consul prepare` fills the member in its own process. A stored token for that would outlive the switch.
  const bool is_own_import = route_.path == "/v1/quorate/import" && !options().own_agent_secret.empty() &&
                             Sha256::Of(request.token) == Sha256::Of(options().own_agent_secret);
  if (IsFromRoot() || is_own_import) {
    rights_ = api.acl_resolver().full_rights();
  } else if (route_.Is(Route::kOwnNode) && !options().acl.required &&
             HoldsNode(store(), options(), request.node, request.node_secret)) {
    const auto own_node = std::make_shared<Rights>(/*default_allow=*/false);
    own_node->Add({Resource::kNode, request.node, /*prefix=*/false, AccessLevel::kWrite});
    rights_ = own_node;
  } else if (route_.Is(Route::kRecovery) && !options().acl.required &&
             HoldsNode(store(), options(), request.node, request.node_secret)) {
    rights_ = std::make_shared<Rights>(RecoveryRights(request.node));
  } else if (!route_.Is(Route::kNoToken)) {
    auto found = api.acl_resolver().RightsOf(store(), request.token);
    if (!found.ok()) return refuse(found.status());
    rights_ = *std::move(found);
  }
  if (description() == nullptr) return route_.handler(*this);
  const std::uint64_t start_ns = api.group().clock.MonotonicNs();
  Status status = route_.handler(*this);
  if (timer_ == 0) description()->AddWork({.apply_ns = api.group().clock.MonotonicNs() - start_ns});
  return status;
}

std::function<void(const Status&)> Call::BindCallback(std::function<Status(Call&)> then) {
  return [weak = weak_from_this(), then = std::move(then)](const Status& status) {
    if (const auto call = weak.lock()) call->Finish(status.ok() ? then(*call) : status);
  };
}

Status Call::Authorize(AccessLevel level, Resource resource, std::string_view name) const {
  return rights().Allows(level, resource, name) ? Status() : Denied();
}

// ---- Blocking queries

bool Call::BlockIfUnchanged(const Strings& topics) {
  return BlockIfUnchanged(IndexOfTopics(store(), topics), topics, false);
}

bool Call::BlockIfUnchanged(Index index, const Strings& topics, bool as_prefixes) {
  if (index <= request.index && WaitForChange(topics, as_prefixes)) return true;
  AddIndexHeaders(index);
  return false;
}

// When the wait time expires, the call is dispatched again. Unless stale reads are allowed, it therefore passes a new
// read barrier before it reports that nothing has changed.
bool Call::WaitForChange(const Strings& topics, bool as_prefixes) {
  if (wait_expired_ || !exchange_.WhenDraining([this] { ExpireWait(); })) return false;
  api.blocking_queries().Add(this, topics, as_prefixes);
  rights_.reset();  // Rights can be large, and the next run of the handler resolves them again.
  if (timer_ != 0) return true;
  CountWatch(1);
  timer_ = api.group().executor.After(request.wait_ns + api.group().random.Below(request.wait_ns / kJitterDivisor),
                                      [this] { ExpireWait(); });
  return true;
}

void Call::CountWatch(int change) const {
  if (description() == nullptr || !description()->active()) return;
  description()->traits |= requests::kWaits;
  description()->client().watches += change;
}

void Call::ExpireWait() {
  wait_expired_ = true;
  if (api.blocking_queries().Remove(this)) Finish(Dispatch());
}

void Call::OnWoken() {
  // After a barrier, the handler no longer runs within the time slice of the waker, so it needs one of its own.
  if (MayBeStale()) return Finish(StalenessBoundNs() == 0 ? RunHandler() : RunWhenFresh());
  Finish(api.isolated() ? NoClusterLeader() : RunHandler());
}

// ---- Writes

bool Call::ReserveResponse(std::uint64_t bytes) {
  if (bytes <= net::kLargeAnswerBytes) return true;
  if (tentative_) return !WaitForBarrier();  // A second run of the handler would reserve again.
  if (!HasCapacity()) {
    exchange_.WhenRoom(net::AnswerSize::kLarge, [retry = BindCallback(&Call::Run)] { retry({}); });
    return false;
  }
  exchange_.Reserve(bytes);
  return reserved_ = true;
}

Status Call::Propose(Operations operations, OutcomeHandler then) {
  std::vector<Revision> fences;
  for (const std::string& text : request.All("fence")) {
    const Result<std::uint64_t> token = ParseUnsigned(text);
    if (!token.ok() || *token == 0 || *token > INT64_MAX)
      return BadRequest("quorate: ?fence= takes the token of a lock");
    fences.push_back(static_cast<Revision>(*token));
  }
  const int retries = operations.size() == 1 && operations[0].verb == Verb::kRenew ? 2 : 0;
  if (std::exchange(tentative_, false)) AppendAclCondition(store(), &operations);
  coord::ChangeConsul change = EncodeOperations(operations);
  if (change.operations.size() > kCommandBytesMax)
    return Status::OutOfRange("quorate: one request writes at most 16 MiB");
  proposed_ = true;
  if (description() != nullptr) {
    DescribeWrite(operations, description());
    description()->OnProposed();
  }
  const bool is_put = route_.path == "/v1/kv/" && route_.method == "PUT";
  const bool needs_origin =
      !is_put || description() == nullptr || description()->journals_all_writes() || request.Has(kReasonParameter);
  const std::uint64_t start_ns = api.group().clock.MonotonicNs();
  api.group().Write(
      std::move(change), fences, retries,
      [weak = weak_from_this(), then = std::move(then), start_ns](const Result<Outcome>& outcome) {
        const auto call = weak.lock();
        if (call == nullptr) return;
        RecordWriteTime(call->api, call->route_, start_ns);
        if (outcome.ok() && call->description() != nullptr) call->description()->AddWork(outcome->times);
        call->Finish(outcome.ok() ? then(*call, *outcome) : outcome.status());
      },
      needs_origin ? origin() : std::nullopt);
  return {};
}

Status Call::Write(Operations operations, OutcomeHandler then) {
  return Propose(std::move(operations), [then = std::move(then)](Call& call, const Outcome& outcome) {
    return outcome.failures.empty() ? then(call, outcome) : Error(outcome.failures[0].message);
  });
}

bool Call::RenewInBatch(const Check& check, std::function<Status(Call&)> then) {
  const bool is_conditional = std::exchange(tentative_, false);
  RenewalBatcher& batcher = is_conditional ? api.conditional_renewals() : api.renewals();
  return batcher.Add(check, BindCallback(std::move(then)), is_conditional);
}

// ---- Transfers

Status Call::StartTransfer(std::unique_ptr<Transfer> transfer) {
  transfer_ = std::move(transfer);
  return ContinueTransfer();
}

Status Call::ContinueTransfer() {
  const auto step = BindCallback([](Call& call) { return call.transfer_->Step(call); });
  api.group().After(0, [&pacer = api.pacer(/*small=*/false), step] { pacer.Run([step] { step({}); }); });
  return {};
}

Status Call::ReadPiece(net::BodyCallback take) {
  net::BodyCallback then = [weak = weak_from_this(), take = std::move(take)](std::string piece) {
    const auto call = weak.lock();
    if (call == nullptr) return;
    take(std::move(piece));
    call->Finish(call->ContinueTransfer());
  };
  if (request.body_is_streamed) {
    exchange_.ReadBody(std::move(then));
  } else {
    then(std::exchange(request.body, {}));
  }
  return {};
}

void Call::BeginResponse(const char* type) {
  exchange_.Begin({200, type, "", std::exchange(headers_, {})});
}

Status Call::SendPiece(std::string piece, bool is_last) {
  exchange_.Write(std::move(piece));
  if (is_last) {
    SetOutcome(StatusCode::kOk);
    exchange_.End();
    return {};
  }
  awaits_writable_ = exchange_.queued_bytes() > net::kCallQueueCapBytes;
  return awaits_writable_ ? Status() : ContinueTransfer();
}

void Call::OnWritable() {
  if (std::exchange(awaits_writable_, false)) Finish(ContinueTransfer());
}

// ---- Responses

Call::OutcomeHandler Call::RespondWithId(std::string id) {
  return [id = std::move(id)](Call& call, const Outcome&) { return call.SendJson(Output().Object().Text("ID", id)); };
}

void Call::AddHeader(const char* name, std::string value) {
  if (headers_.empty()) headers_.reserve(4);
  headers_.emplace_back(name, std::move(value));
}

void Call::AddLeaderHeaders() {
  const std::uint64_t leaderless_ns = api.leaderless_ns();
  AddHeader("X-Consul-Knownleader", leaderless_ns == 0 ? "true" : "false");
  AddHeader("X-Consul-Lastcontact", std::to_string(NsToMs(leaderless_ns)));
}

void Call::AddIndexHeaders(Index index) {
  if (route_.Is(Route::kDiscovery)) AddHeader("X-Consul-Effective-Consistency", request.consistency());
  AddHeader("X-Consul-Index", std::to_string(index));
  AddLeaderHeaders();
  if (request.cached) AddHeader("X-Cache", cache_hit_ ? "HIT" : "MISS");
  // An agent's cache would exceed the bound.
  if (request.cached && StalenessBoundNs() != 0) AddHeader("Cache-Control", "no-store");
  if (cache_hit_) AddHeader("Age", std::to_string(api.leaderless_ns() / kSecond));
}

Status Call::SendJson(std::string json, int status) {
  return request.Has("pretty") ? SendJson(Output().Raw({}, json), status) : Send(status, kJsonType, std::move(json));
}

Status Call::SendJson(Output& out, int status) {
  if (request.Has("pretty")) out.Indent();
  return out.full() ? ResponseTooLarge() : Send(status, kJsonType, out.Take());
}

Status Call::RenderJson(Renderer render, RenderQueue queue, OutputHandler then) {
  if (!request.Has("pretty")) return Render(std::move(render), queue, std::move(then));
  const auto indented = [render = std::make_shared<Renderer>(std::move(render))](Output& out) {
    RETURN_IF_ERROR((*render)(out));
    out.Indent();
    return Status();
  };
  return Render(indented, queue, std::move(then));
}

Status Call::WalkInSlices(std::function<void(const Store&)> walk, std::function<Status(Call&)> then) {
  if (!std::exchange(has_turn_, false)) {
    AwaitTurn(RenderQueue::kPlain, &Call::RunHandler);
    return {};
  }

  const Index acl_index = IndexOf(store(), TopicOf(TopicKind::kAcls));
  api.long_reads().Walk(std::move(walk), BindCallback([acl_index, then = std::move(then)](Call& call) {
                          // The walk may have had to wait, and the rights must not be older than what it has read.
                          const bool has_current_rights = IndexOf(call.store(), TopicOf(TopicKind::kAcls)) == acl_index;
                          call.has_turn_ = true;
                          Status status = has_current_rights ? then(call) : call.RunHandler();
                          call.has_turn_ = false;
                          return status;
                        }));
  return {};
}

Status Call::Render(Renderer render, RenderQueue queue, OutputHandler then) {
  if (!std::exchange(has_turn_, false)) {
    Output out(kLoopBudget);
    RETURN_IF_ERROR(render(out));
    if (!out.full()) return then(*this, out);
    if (!MayRenderInBackground(queue)) {
      if (!proposed_) {
        AwaitTurn(queue, &Call::RunHandler);
      } else {  // The write must not be repeated. The renderer owns the outcome and points to no stored record.
        AwaitTurn(queue, [render = std::make_shared<Renderer>(std::move(render)), queue, then](Call& resumed) {
          return resumed.Render(std::move(*render), queue, then);
        });
      }
      return {};
    }
  }
  return RenderInBackground(std::move(render), queue, std::move(then));
}

Status Call::RespondWithSharedList(const Strings& topics, RenderQueue queue, const Gather& gather) {
  const Index index = IndexOfTopics(store(), topics);
  if (index <= request.index && WaitForChange(topics)) return {};
  const Index version = request["near"].empty() ? index : std::max(index, IndexOf(store(), TopicOf(TopicKind::kNotes)));
  if (oldest_version_ == 0) oldest_version_ = version;

  SharedAnswers& shared = api.shared_answers();
  const std::string key = SharedAnswers::KeyOf(route_.path, request, node());
  if (const SharedAnswer* answer = shared.Find(key, oldest_version_, version, rights())) return SendShared(*answer);
  const bool is_large = shared.IsLarge(key);
  if (is_large && !MayRenderInBackground(queue)) {
    AwaitTurn(queue, &Call::RunHandler);
    return {};
  }

  VisibilityRecorder recorder(rights());
  Renderer render = [list = gather(recorder), pretty = request.Has("pretty"),
                     gzip = request.accepts_gzip](Output& out) {
    RETURN_IF_ERROR(list(out));
    if (pretty) out.Indent();
    if (gzip) out.Compress();
    return Status();
  };
  OutputHandler share = [key, answer = SharedAnswer{version, index, recorder.Take()}](Call& call, Output& out) mutable {
    auto body = std::make_shared<net::SharedBody>(out.Take());
    body->bytes.shrink_to_fit();
    answer.body = std::move(body);
    answer.compressed = out.compressed();
    Status sent = call.SendShared(answer);
    call.api.shared_answers().Add(key, std::move(answer), call.rights());
    return sent;
  };

  if (!is_large) {
    Output out(kSharedListLoopBudget);
    RETURN_IF_ERROR(render(out));
    if (!out.full()) return share(*this, out);
    shared.MarkLarge(key);
  }
  if (MayRenderInBackground(queue)) return RenderInBackground(std::move(render), queue, std::move(share));
  AwaitTurn(queue, &Call::RunHandler);
  return {};
}

bool Call::MayRenderInBackground(RenderQueue queue) const {
  return has_turn_ || (api.long_reads().IsIdle(queue) && HasCapacity());
}

Status Call::RenderInBackground(Renderer render, RenderQueue queue, OutputHandler then) {
  cancelled_ = std::make_shared<std::atomic<bool>>(false);
  api.long_reads().Start(queue, std::move(render), cancelled_,
                         [weak = weak_from_this(), then = std::move(then)](const Status& status, Output& out) {
                           const auto call = weak.lock();
                           if (call == nullptr) return;
                           call->capacity_checked_ = true;
                           call->Finish(!status.ok() ? status : out.full() ? ResponseTooLarge() : then(*call, out));
                           call->capacity_checked_ = false;
                         });
  return {};
}

// If the port holds too many unsent responses, the call gives up its turn and queues again when capacity is free.
void Call::AwaitTurn(RenderQueue queue, std::function<Status(Call&)> resume) {
  api.long_reads().Enqueue(queue, [weak = weak_from_this(), queue, resume = std::move(resume)] {
    const auto call = weak.lock();
    if (call == nullptr) return;
    if (!call->HasCapacity()) {
      return call->exchange_.WhenRoom(net::AnswerSize::kLarge, [weak, queue, resume] {
        if (const auto requeued = weak.lock()) requeued->AwaitTurn(queue, resume);
      });
    }
    call->has_turn_ = true;
    call->Finish(resume(*call));
    call->has_turn_ = false;
  });
}

// If the port has no capacity for the response to a read, returns true. The response must then be discarded, and the
// handler runs again later.
bool Call::WaitForRoom(std::size_t body_bytes) {
  constexpr std::size_t kAlwaysSentBytes = 4096;
  const auto size = body_bytes > net::kLargeAnswerBytes ? net::AnswerSize::kLarge : net::AnswerSize::kSmall;
  if (proposed_ || capacity_checked_ || body_bytes <= kAlwaysSentBytes || exchange_.HasRoom(size)) return false;
  exchange_.WhenRoom(size, [retry = BindCallback(&Call::Run)] { retry({}); });
  return true;
}

Status Call::Send(int status, const char* type, std::string body) {
  if (tentative_) return RunAfterBarrier();
  if (WaitForRoom(body.size())) return {};
  if (status == 409 && description() != nullptr)
    description()->denied = body.find(Denied().message()) != std::string::npos;
  SetOutcome(StatusCode::kOk);
  exchange_.Respond({status, type, std::move(body), std::exchange(headers_, {})});
  return {};
}

Status Call::SendShared(const SharedAnswer& answer) {
  if (WaitForRoom(answer.body->bytes.size())) return {};
  AddIndexHeaders(answer.index);
  AddHeader("Vary", "Accept-Encoding");
  if (answer.compressed) AddHeader("Content-Encoding", "gzip");
  SetOutcome(StatusCode::kOk);
  exchange_.RespondWithShared({200, kJsonType, "", std::exchange(headers_, {})}, answer.body);
  return {};
}

// A request counts in the metrics only from here, so a blocking query whose client leaves is no failure.
void Call::SetOutcome(StatusCode code) const {
  if (description() == nullptr) return;
  const bool write = !route_.method.empty() && route_.method != "GET";
  description()->CountAs(write ? RequestCounters::kWrite : RequestCounters::kRead);
  description()->outcome = code;
  if (timer_ != 0 && !wait_expired_) description()->CountEvents(1);
}

void Call::Finish(const Status& status) {
  if (status.ok()) return;
  if (tentative_) {
    Finish(RunAfterBarrier());
    return;
  }
  if (status.reason() == Reason::kAclsChanged && !std::exchange(condition_failed_, true)) {
    barrier_requested_ = true;  // The refused command has served as the barrier.
    proposed_ = false;
    Finish(Run());
    return;
  }
  if (transfer_ != nullptr && transfer_->ShouldRetry(status)) {
    api.group().After(kSecond, [retry = BindCallback(&Call::ContinueTransfer)] { retry({}); });
    return;
  }
  const int code = HttpStatusOf(status.code());
  SetOutcome(code == 404 ? StatusCode::kOk : status.code());
  if (code == 413) CountRefusal(Limit::kRequestSize, exchange_.peer());
  if (code == 429) CountRefusal(Limit::kPendingRequests, exchange_.peer());
  if (status.reason() == Reason::kAnswerTooLarge) CountRefusal(Limit::kResponseSize, exchange_.peer());
  api.counts().denied += code == 403 ? 1 : 0;
  api.counts().failed += code == 500 ? 1 : 0;
  AddHeader("X-Content-Type-Options", "nosniff");
  exchange_.Respond({.status = code, .body = status.message(), .headers = std::exchange(headers_, {})});
}

}  // namespace quorate::frontend::consul
