// FollowPartitionsCall handles one Locks.FollowPartitions RPC. It sends a worker each change of its assignment, until
// the worker's ticket ends. The call only reads, so its end changes nothing for the worker.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <string_view>

#include "frontend/etcd/locks/ticket_call.h"

namespace quorate::frontend::etcd {

class FollowPartitionsCall final : public TicketCall {
 public:
  using TicketCall::TicketCall;

 private:
  void OnRequest(std::string_view message) override;
  void OnBarrier(const Status& status);
  void OnTicketUpdate(const coord::TicketState& state, Revision revision) override;

  coord::TicketRef worker_;
  coord::AssignmentCursor cursor_;
};

}  // namespace quorate::frontend::etcd
