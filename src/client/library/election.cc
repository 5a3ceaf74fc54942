// Implements elections. An election is an exclusive lock whose owner text is the leader's value, so the leader and its
// value change atomically.
#include <quorate/locks.h>

#include <utility>

#include "client/library/call.h"

namespace quorate {
namespace {

// The server can report the end of a ticket but not the next grant, so a vacant election is polled.
constexpr auto kVacancyPollInterval = std::chrono::milliseconds(200);
constexpr auto kLeaderPollInterval = std::chrono::seconds(10);  // Bounds the wait if the member stops responding.

class FindElectedOperation final : public Client::Core::Operation {
 public:
  FindElectedOperation(Client::Core& core, FindElected request, Callback<Elected> then, CallOptions options)
      : Operation(core, std::move(options)),
        request_(std::move(request)),
        then_(std::move(then)),
        retry_timer_(core.context()) {}

 private:
  void OnBegin() override {
    if (request_.name.empty()) return End({ErrorCode::kInvalidArgument, "an election needs a name"});
    QueryLeader();
  }

  void QueryLeader() {
    if (ended()) return;
    client::SendWithMethod(core(), {client::path::kLocksList, true}, client::HolderRequest{request_.name},
                           [self = shared_from_this(), this](const Reply<client::FirstHolder>& holder) {
                             if (ended()) return;
                             if (!holder.ok()) return End(holder.error());
                             leader_ = {holder->owner, holder->token};
                             if (holder->ticket != 0 && holder->token > request_.after.value_or(0)) return Finish();
                             if (!request_.after) return End({ErrorCode::kNotFound, "nobody leads " + request_.name});
                             if (holder->ticket == 0) return ScheduleQuery();
                             AwaitTicketEnd(holder->ticket);
                           });
  }

  void ScheduleQuery() {
    retry_timer_.expires_after(kVacancyPollInterval);
    retry_timer_.async_wait([self = shared_from_this(), this](const boost::system::error_code&) { QueryLeader(); });
  }

  void AwaitTicketEnd(std::uint64_t ticket) {
    client::SendWithMethod(core(), {client::path::kLocksAwaitEnd, true}, client::AwaitEndRequest{request_.name, ticket},
                           [self = shared_from_this(), this](const Reply<client::TicketEnd>& end) {
                             if (end.ok()) return QueryLeader();
                             ScheduleQuery();
                           },
                           {kLeaderPollInterval, cancel_calls_.get_token()});
  }

  void OnEnd(const Error* error) override {
    cancel_calls_.request_stop();
    std::exchange(then_, {})(error == nullptr ? Reply<Elected>(leader_) : *error);
  }

  const FindElected request_;
  Callback<Elected> then_;
  Elected leader_;
  boost::asio::steady_timer retry_timer_;
  std::stop_source cancel_calls_;
};

}  // namespace

void FindElected::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  if (after && call.timeout.count() == 0) call.timeout = kNoTimeout;
  core.Begin(std::make_shared<FindElectedOperation>(core, *this, std::move(then), std::move(call)));
}

Mutex Election::Candidate(std::string value) const {
  LockOptions options = options_;
  options.owner = std::move(value);
  return {*client_, name_, std::move(options)};
}

}  // namespace quorate
