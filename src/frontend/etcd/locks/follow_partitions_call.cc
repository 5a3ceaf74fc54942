#include "frontend/etcd/locks/follow_partitions_call.h"

#include "coord/lock/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/locks/messages.h"

namespace quorate::frontend::etcd {

// Waits for a read barrier first, because on a lagging member a new ticket looks like one that has ended.
void FollowPartitionsCall::OnRequest(std::string_view message) {
  v1::FollowPartitionsRequest wire;
  if (!Parse(message, &wire)) return;
  worker_ = {.lock = wire.name(), .ticket = wire.ticket()};
  cursor_.newest_token = wire.after_token();
  wiring().backend.ReadBarrier(ClientContext(), Bind([this](const Status& status) { OnBarrier(status); }));
}

void FollowPartitionsCall::OnBarrier(const Status& status) {
  if (!open()) return;
  if (!status.ok()) {
    Finish(status);
    return;
  }
  SetRequireLeader(true);
  AwaitUpdate(ClientContext(), worker_, /*or_grant=*/true, cursor_);
}

void FollowPartitionsCall::OnTicketUpdate(const coord::TicketState& state, Revision revision) {
  if (!state.end_status.ok()) {
    Finish(state.end_status);
    return;
  }
  if (state.ticket.mode != coord::LockMode::kPartitioned) {
    Finish(Status::InvalidArgument("quorate: lock " + coord::QuoteName(worker_.lock) + " has no partitions"));
    return;
  }
  if (call().queued_bytes() > net::kCallQueueCapBytes) {
    Finish(Status::Unavailable("quorate: the stream of partitions is not read"));
    return;
  }

  const coord::Assignment& news = state.ticket.assignment;
  v1::PartitionChanges wire;
  for (const coord::Partition& partition : news.partitions) ToWire(partition, wire.add_granted());
  wire.set_stop_from(news.stop_from);
  FillHeader(wiring().backend, revision, wire.mutable_header());
  call().Send(wire.SerializeAsString());

  if (!news.partitions.empty()) cursor_.newest_token = news.partitions.back().token;
  cursor_.stop_from = news.stop_from;
  if (open()) AwaitUpdate(ClientContext(), worker_, /*or_grant=*/false, cursor_);
}

}  // namespace quorate::frontend::etcd
