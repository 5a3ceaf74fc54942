// Grant::Impl manages one ticket, which is one request for a lock, from queueing through the grant to its release or
// loss. Once the lock is granted, the user's Grant shares ownership of this object.
//
// The public methods may be called from any thread. Everything else runs on the client's thread.
//
// Invariants:
// 1. Every call identifies the ticket, either by its id or by session and call number, so it can be retried on any
//    member.
// 2. The TTL is counted from the time at which the last successful renewal was sent. A Grant is never handed out while
//    it is in doubt.
// 3. No renewal is sent after the operation ends. A lost lock is not released, because its holder may still be
//    stopping.
#pragma once

#include <quorate/locks.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <stop_token>

#include "client/library/core.h"
#include "client/library/lock_wire.h"

namespace quorate {

class Grant::Impl final : public Client::Core::Operation {
 public:
  // With `on_partitions`, the ticket is a worker of a partitioned lock.
  Impl(Client::Core& core, TakeLock request, client::PartitionListener on_partitions, Callback<Grant> then);

  const FencingToken& token() const { return token_; }
  State state() const;
  std::chrono::nanoseconds left() const;
  std::stop_token lost() const { return loss_->source.get_token(); }
  Reply<Done> Release();

 private:
  void OnBegin() override;
  void OnEnd(const Error* error) override;
  void OpenSession();
  void ReturnSession();
  void StartWithSession(const client::LockSession& session);
  void StartLongPoll();  // Waits for the grant or, once granted, for the end of the ticket.
  void FollowPartitions(const std::stop_token& replaced);  // The long poll of a worker.
  void OnAcquireReply(const Reply<client::TicketInfo>& reply);
  void Tick();  // Runs the work that is due, and rearms the timer.
  bool EndIfExpired();
  void Renew();
  void OnRenewal(std::chrono::nanoseconds sent_at, const Error* failure);
  void NotifyHolder(bool in_doubt);
  void SendRelease(Callback<Done> then);
  bool granted() const { return ticket_ != 0; }
  client::TicketRef ticket_ref() const { return {request_.name, ticket_, session_.lease, session_.call_number}; }

  const TakeLock request_;
  const client::PartitionListener on_partitions_;
  std::int64_t newest_partition_token_ = 0;
  Callback<Grant> then_;  // Empty once it has been called.
  client::LockSession session_;
  std::uint64_t ticket_ = 0;
  FencingToken token_;
  bool counted_ = false;   // Included in LockSessionPool::active_tickets.
  bool reopened_ = false;  // OpenSession has already been retried once.
  bool in_doubt_ = false;
  boost::asio::steady_timer timer_;
  std::chrono::nanoseconds renew_at_{0};
  std::optional<std::uint64_t> renewal_connection_id_;  // The connection of the unanswered renewal, if any.
  std::chrono::nanoseconds long_poll_at_{0};
  std::uint64_t long_poll_connection_id_ = 0;
  std::stop_source cancel_long_poll_;

  // Other threads read the following members.
  std::atomic<std::chrono::nanoseconds> doubt_at_{};
  std::atomic<bool> released_ = false;          // The holder called Release.
  std::atomic<bool> session_returned_ = false;  // The ticket has ended, and its session is back in the pool.
  Error lost_error_;                            // Written before LossSignal::handled is set.
  const std::shared_ptr<client::LossSignal> loss_ = std::make_shared<client::LossSignal>();
};

}  // namespace quorate
