#include "spaces/forwarding/calls.h"

#include <algorithm>
#include <utility>

#include "coord/space/texts.h"

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kReplyGraceNs = 500'000'000;  // the desk's own word on a call that is late says more

}  // namespace

std::uint64_t Calls::DefaultDue() const {
  return context_.space_context.now_ns() + context_.space_context.options.host.group.request_timeout_ns;
}

std::uint64_t Calls::Add(Call call) {
  Open open{std::move(call)};
  Status refused;
  if (!ShareOf(open).Has(open.weight()) || !route_.HasCapacity()) refused = coord::errors::TooManyRequests();
  if (open.only && !context_.space_context.Hears(open.only)) refused = SnapshotBrokeOff();
  if (route_.deleted()) refused = coord::errors::SpaceDeleted();
  if (!refused.ok()) {
    channel_.Post([callback = std::move(open.callback), refused] {
      Wire nothing;
      callback(refused, nothing, {});
    });
    return kNoId;
  }
  ShareOf(open).Acquire(open.weight());
  open.due_ns = open.context.deadline_ns == 0 ? DefaultDue() : open.context.deadline_ns;
  if (open.waits) open.due_ns = UINT64_MAX;
  next_due_ns_ = std::min(next_due_ns_, open.due_ns);
  const std::uint64_t id = ++context_.last_id;
  Send(id, open_.emplace_hint(open_.end(), id, std::move(open))->second);
  return id;
}

void Calls::Send(std::uint64_t id, Open& call) {
  call.at = call.only ? call.only : route_.node();
  if (!call.at) return;
  const std::uint64_t left_ns = call.due_ns - std::min(call.due_ns, context_.space_context.now_ns());
  route_.Send(call.at, Encode(call.type, id, route_.seen(), left_ns, call.context) + call.body);
}

ReplicaId Calls::Finish(std::uint64_t id, const Status& status, Wire& in) {
  const auto ended = open_.extract(id);
  if (!ended) return {};
  const Open& call = ended.mapped();
  ShareOf(call).Give(call.weight());
  call.callback(status, in, call.at);
  return call.at;
}

ReplicaId Calls::End(std::uint64_t id, const Status& why) {
  Wire nothing;
  return Finish(id, why, nothing);
}

void Calls::OnMessage(ReplicaId from, MessageType type, std::uint64_t id, Wire& in) {
  const auto found = open_.find(id);
  if (found == open_.end() || found->second.at != from) return;
  Open& call = found->second;
  if (type == MessageType::kWaits && call.waits) call.context.who = coord::ServerIdentity();  // rights are judged once
  if (type == MessageType::kNotHere) {
    if (!call.only && !route_.deleted()) return Send(id, call);
    End(id, call.only ? SnapshotBrokeOff() : coord::errors::SpaceDeleted());
  }
  if (Status status; type == MessageType::kReply && in.Get(&status)) Finish(id, status, in);
}

std::vector<std::uint64_t> Calls::Select(const std::function<bool(Open&)>& which) {
  std::vector<std::uint64_t> ids;
  for (auto& [id, call] : open_) {
    if (which(call)) ids.push_back(id);
  }
  return ids;
}

void Calls::OnRoute() {
  for (const std::uint64_t id : Select([](const Open& call) { return !call.at || !call.has_effect(); })) {
    if (route_.deleted()) {
      End(id, coord::errors::SpaceDeleted());
    } else {
      Send(id, open_.at(id));
    }
  }
}

// The others went on with the route.
void Calls::OnLost(ReplicaId node) {
  for (const std::uint64_t id : Select([node](const Open& call) { return call.at == node; })) {
    End(id, coord::errors::LeaderLost());
  }
}

void Calls::Tick() {
  const std::uint64_t now_ns = context_.space_context.now_ns();
  if (now_ns < next_due_ns_) return;
  next_due_ns_ = UINT64_MAX;
  const auto late = [&](Open& call) {
    // Reading takes as long as there is to read.
    const bool reads = call.type == MessageType::kRead || call.type == MessageType::kPiece;
    if (now_ns >= call.due_ns && call.at && reads && call.context.deadline_ns == 0) call.due_ns = DefaultDue();
    next_due_ns_ = std::min(next_due_ns_, call.due_ns);
    return now_ns >= call.due_ns && (!call.at || now_ns - call.due_ns >= kReplyGraceNs);
  };
  for (const std::uint64_t id : Select(late)) {
    const auto found = open_.find(id);
    if (found != open_.end()) End(id, found->second.at ? coord::errors::TimedOut() : coord::errors::NoLeader());
  }
}

void Calls::Forget() {
  std::exchange(open_, {}).clear();
}

}  // namespace quorate::fleet::remote
