// An election is an exclusive lock whose owner's text is the leader's value, so that both change in one step.
#include <quorate/locks.h>

#include <utility>

#include "client/library/call.h"

namespace quorate {
namespace {

constexpr auto kVacancyPollInterval = std::chrono::milliseconds(200);  // the server tells of a ticket's end, not of the next
constexpr auto kLeaderPollInterval = std::chrono::seconds(10);         // in case the member that would tell has gone silent

class Observing final : public Client::Core::Operation {
 public:
  Observing(Client::Core& core, FindElected what, Callback<Elected> then, CallOptions options)
      : Operation(core, std::move(options)), what_(std::move(what)), then_(std::move(then)), pause_(core.context()) {}

 private:
  void OnBegin() override {
    if (what_.name.empty()) return End({ErrorCode::kInvalidArgument, "an election needs a name"});
    QueryLeader();
  }

  void QueryLeader() {
    if (ended()) return;
    client::SendWithMethod(core(), {client::path::kLocksList, true}, client::HolderRequest{what_.name},
                  [self = shared_from_this(), this](const Reply<client::FirstHolder>& holder) {
                    if (ended()) return;
                    if (!holder.ok()) return End(holder.error());
                    leader_ = {holder->owner, holder->token};
                    if (holder->ticket != 0 && holder->token > what_.after.value_or(0)) return Finish();
                    if (!what_.after) return End({ErrorCode::kNotFound, "nobody leads " + what_.name});
                    if (holder->ticket == 0) return ScheduleQuery();
                    AwaitTicketEnd(holder->ticket);
                  });
  }

  void ScheduleQuery() {
    pause_.expires_after(kVacancyPollInterval);
    pause_.async_wait([self = shared_from_this(), this](const boost::system::error_code&) { QueryLeader(); });
  }

  void AwaitTicketEnd(std::uint64_t ticket) {
    client::SendWithMethod(core(), {client::path::kLocksAwaitEnd, true}, client::AwaitTicketEnd{what_.name, ticket},
                  [self = shared_from_this(), this](const Reply<client::TicketEnd>& end) {
                    if (end.ok()) return QueryLeader();
                    ScheduleQuery();
                  },
                  {kLeaderPollInterval, calls_.get_token()});
  }

  void OnEnd(const Error* why) override {
    calls_.request_stop();
    std::exchange(then_, {})(why == nullptr ? Reply<Elected>(leader_) : *why);
  }

  const FindElected what_;
  Callback<Elected> then_;
  Elected leader_;
  boost::asio::steady_timer pause_;
  std::stop_source calls_;
};

}  // namespace

void FindElected::Begin(Client::Core& core, Callback<Result> then, CallOptions call) const {
  if (after && call.timeout.count() == 0) call.timeout = kNoTimeout;
  core.Begin(std::make_shared<Observing>(core, *this, std::move(then), std::move(call)));
}

Mutex Election::Candidate(std::string value) const {
  LockOptions options = options_;
  options.owner = std::move(value);
  return {*client_, name_, std::move(options)};
}

}  // namespace quorate
