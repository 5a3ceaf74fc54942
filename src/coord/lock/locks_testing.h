// LockFixture is a test fixture with a machine at kLocksLevel and leases 1 to 9, each with a TTL of ten seconds.
#pragma once

#include <gmock/gmock.h>

#include <optional>
#include <string>
#include <utility>

#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/machine_test_util.h"

namespace quorate::coord {

class LockFixture : public testing::Test {
 protected:
  explicit LockFixture(const LockLimits& limits = {}) : m_(OptionsWith(limits)) {
    m_.check_hash = true;
    m_.Apply(RaiseFeatureLevel{kLocksLevel, {}});
    for (std::int64_t lease = 1; lease <= 9; ++lease) m_.Apply(LeaseGrantRequest{lease, 10});
  }
  static MachineOptions OptionsWith(const LockLimits& limits) {
    MachineOptions options;
    options.locks = limits;
    return options;
  }

  CommandOutcome Apply(CommandBody body, Envelope envelope = {}) {
    envelope.cluster_time_ns = m_.time_ns;
    envelope.principal = user_;
    envelope.auth_revision = m_->auth().revision();
    CommandOutcome outcome = m_.ApplyEncoded(Bytes(EncodeCommand({envelope, std::move(body)})));
    m_->locks().Pump();
    return outcome;
  }
  Reason Refusal(CommandBody body, Envelope envelope = {}) {
    return Apply(std::move(body), std::move(envelope)).status.reason();
  }
  static AcquireLock MakeAcquire(std::string lock, std::int64_t session, LockMode mode = LockMode::kExclusive) {
    return {.lock = std::move(lock),
            .owner = Numbered("o", session),
            .session = session,
            .mode = mode,
            .places = mode == LockMode::kSemaphore ? 2U : 0U};
  }
  TicketState TryAcquire(const AcquireLock& acquire) {
    const CommandOutcome outcome = Apply(acquire);
    return outcome.status.ok() ? std::get<TicketState>(outcome.body) : TicketState{outcome.status, {}};
  }
  Ticket Acquire(std::string lock, std::int64_t session, LockMode mode = LockMode::kExclusive) {
    const TicketState state = TryAcquire(MakeAcquire(std::move(lock), session, mode));
    EXPECT_EQ(state.end_status.message(), "");
    return state.ticket;
  }
  static TicketRef RefOf(const Ticket& ticket) { return {ticket.lock, ticket.session, ticket.id}; }
  bool Release(const Ticket& ticket) {
    return std::get<LocksChanged>(Apply(ReleaseLock{RefOf(ticket)}).body).count == 1;
  }

  LockList List(std::string lock = {}) {
    return *m_->locks().List(ServerIdentity(), {std::move(lock), "", "", 99, 99, true});
  }
  // Returns the sessions of the holders, a '|', and the sessions of the waiters, such as "1|23".
  std::string QueueString(const std::string& lock) {
    const LockInfo info = List(lock).locks.at(0);
    std::string line;
    for (const Ticket& ticket : info.holders) line += std::to_string(ticket.session);
    line += '|';
    for (const Ticket& ticket : info.waiters) line += std::to_string(ticket.session);
    return line;
  }
  // Returns the state of a ticket that was granted or has ended. For a waiting ticket, `end_status` is CANCELLED.
  TicketState PollTicket(const Ticket& ticket) {
    std::optional<Result<TicketState>> result;
    m_->locks().Await(ServerIdentity(), {ticket.lock, ticket.id, true},
                      [&result](const auto& update) { result = update; });
    m_->locks().CancelAwait({ticket.id});
    return result->ok() ? **result : TicketState{result->status(), {}};
  }
  // Advances time by one second and applies the leader's periodic commands.
  void RunLeaderTick() {
    consensus::Leadership leadership;
    leadership.role = consensus::Role::kLeader;
    m_->OnLeadership(leadership, m_.time_ns);
    m_.time_ns += kSecond;
    for (Command& command : m_->Due(m_.time_ns)) Apply(std::move(command.body));
  }

  MachineHarness m_;
  std::string user_;
};

}  // namespace quorate::coord
