#include "requests/request.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "base/hex.h"
#include "base/limits/log_topics.h"
#include "base/limits/refusals.h"
#include "base/log_setup.h"
#include "requests/request_gate.h"

namespace quorate::requests {
namespace {

// Each connection may have this much in flight beside the write window, so a quiet client never waits for its turn.
constexpr std::uint64_t kBytesBesideWindowMax = 8 << 10;
constexpr std::uint64_t kSmallResponseBytes = 64 << 10;
constexpr double kUnreportedBytesMax = 1 << 20;

}  // namespace

std::string HostOf(std::string_view address) {
  std::string_view host = address.substr(0, address.rfind(':'));
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  if (host.find('.') != std::string_view::npos) host.remove_prefix(host.rfind(':') + 1);
  return std::string(host);
}

Client::Client(RequestGate* gate, std::string peer, std::function<void()> close)
    : address(std::move(peer)), host(HostOf(address)), gate_(gate), close_(std::move(close)), caller_(kAnonymous) {
  if (gate_ == nullptr) return;
  id_ = ++gate_->node_.last_client_id;
  gate_->clients_.emplace(id_, this);
}

void Client::Detach() {
  if (gate_ != nullptr) std::exchange(gate_, nullptr)->clients_.erase(id_);
}

void Client::CountEvent(std::string_view key, std::size_t bytes) {
  if (gate_ == nullptr) return;
  for (Usage* row : gate_->RowsFor(*this, space_, protocol_, caller_, key)) {
    if (row != nullptr) row->Add({.bytes_out = static_cast<double>(bytes), .watch_events = 1});
  }
}

// ---- The steps of a request

Request::Request() = default;

Request::~Request() {
  End();
}

void Request::Begin(Client& client) {
  if (!client.has_gate()) return;
  client_ = &client;
  begin_ns_ = client.gate_->now_ns();
  admitted_ns_ = begin_ns_;
  unreported_.requests = 1;
}

void Request::Describe(Protocol source, std::string_view name, unsigned trait_bits,
                       const std::shared_ptr<RequestCounters>& counters) {
  protocol = source;
  operation = name;
  traits = trait_bits;
  counters_ = counters;
  if (counters_ != nullptr) space = counters_->space;
}

bool Request::Admit() {
  if (!active() || responded_) return true;
  CHECK(ticket_ == nullptr);
  Client& client = *client_;
  RequestGate& gate = *client.gate_;
  UpdateClient();
  client.is_disconnecting_others_ = Has(kDisconnect);
  if (Has(kWaits)) Report();
  if (Has(kUnlimited) && !Has(kWrite)) return true;

  if (client.queue_ == nullptr) client.queue_ = gate.node_.queue.SpaceNamed(space);
  const bool needs_window = NeedsWindow();
  const bool may_be_limited = !Has(kUnlimited) && client.queue_->has_limits;
  const bool follows_queued_write =
      Has(kWrite) && client.queued_writes_ > 0 && !(Has(kUnlimited) && QUORATE_BUG(admission_release_overtakes));
  if (!needs_window && !may_be_limited && !follows_queued_write) return true;

  ticket_ = std::make_unique<Ticket>();
  ticket_->request = this;
  ticket_->inbox = &gate.inbox_;
  ticket_->space = client.queue_;
  ticket_->lane = 2 * client.id_ + (Has(kWrite) ? 1 : 0);
  ticket_->bytes = bytes_in_;
  ticket_->is_limitable = !Has(kUnlimited);
  ticket_->is_write = Has(kWrite);
  ticket_->is_probe = Has(kProbe);
  ticket_->needs_window = needs_window;
  ticket_->start_anyway_after_ns = start_anyway_after_ns;
  admitted_ns_ = gate.now_ns();
  if (gate.node_.queue.Enter(*ticket_, caller_name(), client.host, follows_queued_write, admitted_ns_)) {
    if (Has(kStream)) LeaveQueue(admitted_ns_);
    return true;
  }

  is_queued_ = true;
  held_bytes_ = cost();
  client.queued_bytes_ += held_bytes_;
  if (Has(kWrite)) ++client.queued_writes_;
  gate.OnRequestQueued();
  return false;
}

std::uint64_t Request::cost() const {
  return kRequestOverheadBytes + bytes_in_;
}

// If a write needs no place in the window because it fits beside it, this counts it there.
bool Request::NeedsWindow() {
  // A wait for a lock would fill the window for long. A release is usually tiny, and must not be refused.
  const bool is_small_release = Has(kUnlimited) && cost() <= kBytesBesideWindowMax;
  if (!Has(kWrite) || Has(kWaits) || is_small_release) return false;
  if (client_->bytes_beside_window_ + cost() > kBytesBesideWindowMax) return true;

  bytes_beside_window_ = cost();
  client_->bytes_beside_window_ += bytes_beside_window_;
  return false;
}

void Request::Respond(StatusCode code) {
  if (!active() || std::exchange(responded_, true)) return;
  // A small response is complete with its first output, which saves a reading of the clock.
  const bool is_fresh = first_output_ns_ != 0 && bytes_out_ <= kSmallResponseBytes && !Has(kWaits);
  const std::uint64_t now_ns = is_fresh ? first_output_ns_ : client_->gate_->now_ns();
  if (first_output_ns_ == 0) first_output_ns_ = now_ns;
  code = outcome.value_or(code);
  outcome = code;
  client_->bytes_beside_window_ -= bytes_beside_window_;
  if (ticket_ != nullptr) LeaveQueue(now_ns);
  if (place_) OnProposed();
  if (counter_ != nullptr) counter_->CountEnd(code, Has(kWaits) ? std::nullopt : std::optional(now_ns - begin_ns_));
  const bool failed = code != StatusCode::kOk && !(Has(kWaits) && code == StatusCode::kCancelled);
  if (failed) ++unreported_.errors;
  if (failed || denied || Has(kAdminChange)) LogOutcome();
}

void Request::End() {
  if (!active()) return;
  Respond(StatusCode::kCancelled);
  Report();
  const RequestGate& gate = *client_->gate_;
  const std::uint64_t now_ns = gate.now_ns();
  const std::uint64_t unintended_ns = Has(kWaits) ? 0 : now_ns - (over_limit_ ? admitted_ns_ : begin_ns_);
  const bool is_slow =
      unintended_ns > gate.node_.slow_request_ns || work_.apply_ns + work_.disk_ns > gate.node_.slow_apply_ns;
  if (is_slow) LogTimes(LogTopic::kSlowRequest, now_ns);
  if (over_limit_) LogTimes(LogTopic::kOverLimit, now_ns);
  if (CurrentLogLevel() == LogLevel::kDebug) LogTimes(LogTopic::kRequest, now_ns);
  client_ = nullptr;
}

// ---- Waiting for admission

bool Request::is_queued_under_limit() const {
  return is_queued_ && ticket_->is_under_limit;
}

void Request::OnAdmission() {
  const bool refused = ticket_->refused;
  if (refused) CountRefusal(ticket_->over_limit ? Limit::kRate : Limit::kPendingRequests, client_->address);
  StopWaiting(client_->gate_->now_ns());
  if (refused || Has(kStream)) LeaveQueue(admitted_ns_);
  std::exchange(on_admission, nullptr)(!refused);  // This may destroy the request.
}

void Request::StopWaiting(std::uint64_t now_ns) {
  is_queued_ = false;
  admitted_ns_ = now_ns;
  client_->queued_bytes_ -= std::exchange(held_bytes_, 0);
  if (ticket_->is_write) --client_->queued_writes_;
  --client_->gate_->queued_requests_;
}

void Request::LeaveQueue(std::uint64_t now_ns) {
  if (is_queued_) StopWaiting(now_ns);
  using enum AdmissionQueue::Outcome;
  const bool is_denied = outcome == StatusCode::kUnauthenticated || outcome == StatusCode::kPermissionDenied;
  const auto failure = is_denied && caller.empty() ? kNoCredentials : kFailed;
  client_->gate_->node_.queue.Leave(*ticket_, outcome == StatusCode::kOk ? kSucceeded : failure, bytes_out_, now_ns);
  over_limit_ = ticket_->over_limit;
  if (over_limit_) ++unreported_.limited;
  ticket_.reset();
}

// ---- The order of proposals

bool Request::has_turn() const {
  const std::list<Request*>& unproposed = client_->unproposed_writes_;
  return unproposed.empty() || unproposed.front() == this;
}

void Request::KeepPlace() {
  if (place_ || responded_) return;
  std::list<Request*>& unproposed = client_->unproposed_writes_;
  place_ = unproposed.insert(unproposed.end(), this);
  if (has_turn()) return;

  client_->pipelines_writes_ = true;
  held_bytes_ = cost();
  client_->queued_bytes_ += held_bytes_;
  if (unproposed.front()->waits_for_client_) LeaveWindow();
}

void Request::AwaitTurn(std::function<void()> proceed) {
  CHECK(!has_turn());
  KeepPlace();
  if (place_) on_turn_ = std::move(proceed);
}

void Request::OnProposed() {
  if (!place_) return;
  std::list<Request*>& unproposed = client_->unproposed_writes_;
  const bool had_turn = has_turn();
  unproposed.erase(*std::exchange(place_, std::nullopt));
  client_->queued_bytes_ -= std::exchange(held_bytes_, 0);
  on_turn_ = nullptr;
  if (had_turn && !unproposed.empty() && unproposed.front()->on_turn_) client_->gate_->ResumeWritesSoon(client_->id_);
}

void Request::OnWaitingForClient() {
  if (!active() || std::exchange(waits_for_client_, true) || QUORATE_BUG(admission_frozen_client_fills_window)) return;
  LeaveWindow();
  if (!place_) return;
  for (Request* later : client_->unproposed_writes_) later->LeaveWindow();
}

void Request::LeaveWindow() {
  RequestGate& gate = *client_->gate_;
  if (ticket_ != nullptr && !is_queued_) gate.node_.queue.LeaveWindow(*ticket_, gate.now_ns());
}

// ---- Accounting

std::string_view Request::caller_name() const {
  const std::string_view name = caller.empty() ? client_->certificate_name : caller;
  return name.empty() ? kAnonymous : name.substr(0, kKeyBytesMax);
}

bool Request::journals_all_writes() const {
  return active() && client_->gate_->node_.journals_all_writes;
}

// An anonymous request, such as a health check, does not make the connection forget its caller.
void Request::UpdateClient() {
  Client& client = *client_;
  client_updated_ = true;
  client.protocol_ = protocol;
  if (client.space_ != space) {
    client.space_ = space;
    client.caller_ = caller_name();
    client.queue_ = nullptr;
  } else if (!caller.empty() && client.caller_ != caller) {
    client.caller_ = caller_name();
  }
}

void Request::Report() {
  if (!client_updated_ && !space.empty()) UpdateClient();
  for (Usage* row : client_->gate_->RowsFor(*client_, space, protocol, caller_name(), key())) {
    if (row == nullptr) continue;
    row->Add(unreported_);
    // The example changes whenever the row's bytes have grown eightfold, so it is cheap and probably typical.
    if (row->bytes_in + row->bytes_out < row->next_example_bytes) continue;
    row->next_example_bytes = 8 * (row->bytes_in + row->bytes_out + kRequestOverheadBytes);
    row->example = {std::string(caller_name()), client_->address,   client_->user_agent, OperationText(),
                    std::string(key()),         client_->is_relayed};
  }
  unreported_ = {};
}

void Request::CountAs(std::size_t type) {
  if (counters_ == nullptr || counter_ != nullptr || !active()) return;
  counter_ = &counters_->Get(type);
  counter_->CountStart();
}

LogDetails& Request::log_details() {
  if (log_details_ == nullptr) log_details_ = std::make_unique<LogDetails>();
  return *log_details_;
}

// The header has the form VERSION-TRACE-PARENT-FLAGS (W3C Trace Context).
void Request::SetTraceParent(std::string_view header) {
  constexpr std::size_t kHeaderBytes = 55, kIdOffset = 3, kIdBytes = 32;
  if (header.size() >= kHeaderBytes && ParseHexBytes(header.substr(kIdOffset, kIdBytes)))
    log_details().trace_id = header.substr(kIdOffset, kIdBytes);
}

void Request::AddInput(std::size_t bytes) {
  bytes_in_ += bytes;
  unreported_.bytes_in += static_cast<double>(bytes);
}

void Request::AddOutput(std::size_t bytes) {
  if (!active()) return;
  if (first_output_ns_ == 0) first_output_ns_ = client_->gate_->now_ns();
  bytes_out_ += bytes;
  unreported_.bytes_out += static_cast<double>(bytes);
  if (Has(kStream) || unreported_.bytes_out > kUnreportedBytesMax) Report();
}

void Request::AddWork(const WorkTimes& times) {
  unreported_.cpu_microseconds += static_cast<double>(times.apply_ns) / kMicrosecond;
  work_.apply_ns += times.apply_ns;
  work_.disk_ns += times.disk_ns;
}

void Request::CountMessage() {
  ++unreported_.requests;
  if (active()) Report();
}

void Request::HoldLease(std::uint64_t id, std::uint64_t ttl_ns) {
  if (!active()) return;
  RequestGate& gate = *client_->gate_;
  LeaseTracker::Key lease(id, space);
  if (ttl_ns == 0) {
    gate.node_.leases.Erase(lease);
  } else {
    gate.node_.leases.Set(std::move(lease),
                          {protocol, std::string(caller_name()), client_->host, gate.now_ns() + ttl_ns});
  }
}

}  // namespace quorate::requests
