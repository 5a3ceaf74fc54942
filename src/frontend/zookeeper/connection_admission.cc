// The part of Connection that passes its requests through the request path (requests/request.h).
//
// A request that must wait stays in the input, and so do all later ones. A client reconnects if it gets no response for
// a part of its session timeout T, so a request waits for at most T/4.
//
// Problem: under a rate limit, such a backlog can last for many timeouts, and each request that starts renews the
// session. A client that has frozen would keep its locks for all that time. Its silence proves nothing, because some
// clients send no ping while they receive responses.
//
// Rule: the connection goes on reading behind the backlog, and answers pings at once. New bytes are a sign of life.
//  - After T without a sign of life, the connection stops serving the backlog. A live client pings within T/3.
//  - After another T/2, the connection closes, and the session gets one more timeout in which to reconnect.
// A frozen client therefore loses its session within 3 T.
//
// Once the backlog has exceeded kBacklogBytesMax, the bytes that arrive may have waited in the kernel for long, so they
// do not count. A live client then loses its connection too, but can resume its session.
#include <algorithm>
#include <array>
#include <utility>

#include "base/bug.h"
#include "base/time_units.h"
#include "frontend/zookeeper/connection.h"
#include "frontend/zookeeper/service.h"
#include "frontend/zookeeper/writes.h"

namespace quorate::frontend::zookeeper {
namespace {

constexpr std::size_t kBacklogBytesMax = 2 << 20;

struct OpTraits {
  Op op;
  std::string_view name;
  unsigned traits = 0;
};

OpTraits TraitsOf(Op op) {
  using enum requests::Trait;
  static constexpr auto kOps = std::to_array<OpTraits>({
      {Op::kGetData, "getData"},
      {Op::kSetData, "setData", kWrite},
      {Op::kPing, "ping", kUnlimited},
      {Op::kExists, "exists"},
      {Op::kCloseSession, "closeSession", kUnlimited},
      {Op::kCreateSession, "createSession", kUnlimited},
      {Op::kCreate, "create", kWrite},
      {Op::kDelete, "delete", kWrite},
      {Op::kGetAcl, "getACL"},
      {Op::kSetAcl, "setACL", kWrite | kAdminChange},
      {Op::kGetChildren, "getChildren"},
      {Op::kSync, "sync"},
      {Op::kGetChildren2, "getChildren2"},
      {Op::kCheck, "check"},
      {Op::kMulti, "multi", kWrite},
      {Op::kCreate2, "create2", kWrite},
      {Op::kReconfig, "reconfig", kAdminChange | kUnlimited},
      {Op::kCheckWatches, "checkWatches"},
      {Op::kRemoveWatches, "removeWatches"},
      {Op::kCreateContainer, "createContainer", kWrite},
      {Op::kCreateTtl, "createTTL", kWrite},
      {Op::kMultiRead, "multiRead"},
      {Op::kAuth, "auth", kLogin | kUnlimited},
      {Op::kSetWatches, "setWatches", kUnlimited},
      {Op::kSasl, "sasl", kLogin | kUnlimited},
      {Op::kGetEphemerals, "getEphemerals"},
      {Op::kGetAllChildrenNumber, "getAllChildrenNumber"},
      {Op::kSetWatches2, "setWatches2", kUnlimited},
      {Op::kAddWatch, "addWatch"},
      {Op::kWhoAmI, "whoAmI"},
      {Op::kFilteredList, "filteredList"},
      {Op::kCheckNotExists, "checkNotExists"},
      {Op::kCreateIfNotExists, "createIfNotExists", kWrite},
      {Op::kRemoveRecursive, "removeRecursive", kWrite},
  });
  const auto* const found = std::ranges::find(kOps, op, &OpTraits::op);
  return found != kOps.end() ? *found : OpTraits{op, "unknown", kUnlimited};
}

std::string_view FirstPathOf(Op op, JuteReader in) {
  if (op == Op::kMulti || op == Op::kMultiRead) {  // Skips the header of the first operation.
    in.Int();
    in.Bool();
    in.Int();
  }
  return in.Buffer().value_or("");
}

// An error that only describes the data is an ordinary answer.
StatusCode OutcomeOf(Code code) {
  constexpr std::array kAnswers{Code::kOk, Code::kNoNode, Code::kNodeExists, Code::kBadVersion, Code::kNotEmpty};
  if (std::ranges::find(kAnswers, code) != kAnswers.end()) return StatusCode::kOk;
  if (code == Code::kNoAuth) return StatusCode::kPermissionDenied;
  return code == Code::kAuthFailed || code == Code::kAuthRequired ? StatusCode::kUnauthenticated : StatusCode::kUnknown;
}

}  // namespace

Connection::Description Connection::Describe(Op op, std::string_view body) {
  auto description = std::make_shared<requests::Request>();
  const OpTraits traits = TraitsOf(op);
  description->Begin(client_);
  description->Describe(requests::Protocol::kZooKeeper, traits.name, traits.traits, service_.context_.requests);
  description->AddInput(body.size());
  description->caller = identity_.name();
  // The unlimited requests have no path, and the upkeep of a session is neither a read nor a write.
  if (description->Has(requests::kUnlimited)) return description;
  description->SetKey(FirstPathOf(op, JuteReader(body)));
  description->CountAs(IsWrite(op) ? RequestCounters::kWrite : RequestCounters::kRead);
  return description;
}

bool Connection::AdmitNextFrame(Op op, std::string_view body) {
  if (!described_input_.empty()) return !described_input_.back()->is_queued();
  requests::Request& description = *described_input_.emplace_back(Describe(op, body));
  description.start_anyway_after_ns = timeout_ms_ * kMillisecond / 4;
  if (description.Admit()) return true;

  if (description.is_queued_under_limit() && !std::exchange(has_backlog_, true)) {
    sign_of_life_ns_ = service_.context_.clock.MonotonicNs();
    has_exceeded_backlog_bound_ = false;
  }
  description.on_admission = [this](bool) { wake_(); };
  return false;
}

bool Connection::ReadsBehindBacklog() const {
  return has_backlog_ && input_.size() < kBacklogBytesMax;
}

void Connection::OnBytesBehindBacklog(std::size_t bytes) {
  if (input_.size() + bytes >= kBacklogBytesMax) has_exceeded_backlog_bound_ = true;
  if (has_exceeded_backlog_bound_) return;
  KeepAlive();
  sign_of_life_ns_ = last_activity_ns_;
}

bool Connection::AwaitsSignOfLife(std::uint64_t now_ns) const {
  return has_backlog_ && now_ns >= sign_of_life_ns_ + timeout_ms_ * kMillisecond &&
         !QUORATE_BUG(zk_backlog_keeps_frozen_session);
}

bool Connection::CloseIfSilentBehindBacklog(std::uint64_t now_ns) {
  const std::uint64_t pause_ns = timeout_ms_ * kMillisecond / 2;
  if (now_ns < pause_ns || !AwaitsSignOfLife(now_ns - pause_ns)) return false;
  KeepAlive();
  CloseForLimit(Limit::kRate, "it has shown no sign of life behind its requests that wait for a rate limit");
  return true;
}

// Removes the pings from the input. The first frames stay in any case, because they have their descriptions.
void Connection::AnswerPingsBehindBacklog() {
  const std::uint64_t now_ns = service_.context_.clock.MonotonicNs();
  if (state_ != State::kOpen || described_input_.size() > 1 || CloseIfPastDeadline(now_ns)) return;

  std::size_t next = scanned_bytes_;
  while (!IsOutputFull()) {
    JuteReader frames(std::string_view(input_).substr(next));
    const std::string_view frame = frames.String();
    if (!frames.ok()) break;

    JuteReader header(frame);
    const std::int32_t xid = header.Int();
    const auto op = static_cast<Op>(header.Int());
    const std::size_t frame_bytes = kLengthBytes + frame.size();
    if (header.ok() && op == Op::kPing && next != 0) {
      ++traffic_.received;
      ++service_.traffic_.received;
      Reply({xid, op, now_ns, Describe(op, {})}, Code::kOk);
    } else {
      std::string::traits_type::move(&input_[scanned_bytes_], &input_[next], frame_bytes);
      scanned_bytes_ += frame_bytes;
    }
    next += frame_bytes;
  }
  input_.erase(scanned_bytes_, next - scanned_bytes_);
}

void Connection::Account(requests::Request& description, Code code, std::size_t response_bytes) {
  if (code == Code::kQuotaExceeded) CountRefusal(Limit::kStorage, peer_);
  if (!description.active()) return;
  const bool may_have_taken_effect = code == Code::kOk || code == Code::kSystemError;
  if (!may_have_taken_effect) description.traits &= ~requests::kAdminChange;
  description.AddOutput(response_bytes);
  description.Respond(OutcomeOf(code));
  // A successful write ends in Propose, once the time of applying it is known.
  if (code != Code::kOk || !description.Has(requests::kWrite)) description.End();
}

void Connection::UpdateOpenCounts() {
  const Watches& watches = service_.watches_;
  client_.watches = std::ssize(watches.data.WatchesOf(id_).paths) + std::ssize(watches.children.WatchesOf(id_).paths);
  client_.sessions = attached_ ? 1 : 0;
}

}  // namespace quorate::frontend::zookeeper
