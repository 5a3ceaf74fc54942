// Grant::Impl: one ticket, from its request through the queue to its release or loss.
//
// Begun by TakeLock; the user's Grant shares it from the grant on. Thread rule: the public methods from any thread, the
// rest on the loop. Invariants:
//  1. Every call names session and number, or the ticket, so each may be repeated at any member.
//  2. Time counts from when the last renewal that succeeded was sent. No Grant is handed out that is in doubt already.
//  3. Nothing is renewed after the end. A lock that is lost is not released: its holder may still be stopping.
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
  Impl(Client::Core& core, TakeLock request, Callback<Grant> then);

  const FencingToken& token() const { return token_; }
  State state() const;
  std::chrono::nanoseconds left() const;
  std::stop_token lost() const { return lost_.get_token(); }
  Reply<Done> Release();

 private:
  void OnBegin() override;
  void OnEnd(const Error* error) override;
  void OpenSession();
  void ReturnSession();
  void StartWithSession(const client::LockSession& session);
  void StartLongPoll();  // for the grant, then for the end
  void OnAcquireReply(const Reply<client::TicketInfo>& reply);
  void Tick();  // does what is due, and sets the timer
  bool EndIfExpired();
  void Renew();
  void OnRenewal(std::chrono::nanoseconds sent_at, const Error* failure);
  void NotifyHolder(bool in_doubt);
  void SendRelease(Callback<Done> then);
  bool granted() const { return ticket_ != 0; }
  client::TicketRef ticket_ref() const { return {request_.name, ticket_, session_.lease, session_.call_number}; }

  const TakeLock request_;
  Callback<Grant> then_;  // empty once it is told
  client::LockSession session_;
  std::uint64_t ticket_ = 0;
  FencingToken token_;
  bool counted_ = false;  // in LockSessions::tickets
  bool reopened_ = false;
  bool in_doubt_ = false;
  boost::asio::steady_timer timer_;
  std::chrono::nanoseconds renew_at_{0};
  std::optional<std::uint64_t> renewal_connection_id_;  // where a renewal is unanswered
  std::chrono::nanoseconds long_poll_at_{0};
  std::uint64_t long_poll_connection_id_ = 0;
  std::stop_source cancel_long_poll_;

  // For other threads.
  std::atomic<std::chrono::nanoseconds> doubt_at_{};
  std::atomic<std::chrono::nanoseconds> lost_at_{};
  std::atomic<bool> released_ = false;          // by its holder
  std::atomic<bool> session_returned_ = false;  // the cluster has said so, and the session is another's
  Error lost_error_;                            // written before lost_ is told
  std::stop_source lost_;
};

}  // namespace quorate
