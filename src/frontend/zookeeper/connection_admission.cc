// The part of Connection that passes its requests through the request path (requests/request.h).
//
// A request that must wait stays in the input, and so do all later ones, including pings. A client reconnects if it
// gets no response for a part of its session timeout, so a request waits for at most a quarter of that timeout.
//
// The connection goes on reading meanwhile, and only new bytes renew the session. A client that has frozen must not
// keep its locks until its backlog is served. If the input is full, the client's bytes cannot arrive, and so each
// request that starts renews the session instead.
#include <algorithm>
#include <array>
#include <utility>

#include "base/time_units.h"
#include "frontend/zookeeper/connection.h"
#include "frontend/zookeeper/service.h"
#include "frontend/zookeeper/writes.h"

namespace quorate::frontend::zookeeper {
namespace {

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
      {Op::kCloseSession, "closeSession", kRelease | kUnlimited},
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
  has_backlog_ = true;
  description.on_admission = [this](bool admitted) {
    if (!admitted) Close("it closed its session while earlier writes of its caller were stuck");
    wake_();
  };
  return false;
}

bool Connection::ReadsBehindBacklog() const {
  constexpr std::size_t kBacklogBytesMax = 256 << 10;
  return has_backlog_ && input_.size() < kBacklogBytesMax;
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
