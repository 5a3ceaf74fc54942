#include "sim/workloads/partition_workers.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/prefix.h"
#include "base/time_units.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kFirstWorkerSession = std::int64_t{1} << 45;  // Far from the session ids of other workloads.
constexpr std::uint64_t kWorkerTtlMs = 2'000;
constexpr std::uint64_t kWorkerSafeNs = kWorkerTtlMs * kMillisecond * 94 / 100;  // A leader's clock may run 5% fast.
constexpr char kPartitionedLock[] = "P";
constexpr char kPartitionedPrefix[] = "G/P/";  // Sorts before the keys of all other workloads.

}  // namespace

PartitionWorkers::PartitionWorkers(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : count_(scenario.workers),
      cluster_(cluster),
      random_(SeededRandom::ForPurpose(seed, "partitions")),
      last_session_(kFirstWorkerSession) {}

void PartitionWorkers::Start() {
  partition_count_ = static_cast<std::uint32_t>(random_.Between(2, 13));
  workers_.resize(random_.Between(count_.low, count_.high));
  for (Worker& worker : workers_) ScheduleNextStep(worker);
}

void PartitionWorkers::ScheduleNextStep(Worker& worker) {
  const std::uint64_t pause_ms = random_.Below(random_.Chance(5) ? 2 * kWorkerTtlMs : 150);
  cluster_.scheduler().After(pause_ms * kMillisecond, kSimulator, [this, &worker] {
    if (stopped_) return;
    DoRandomAction(worker);
    CheckBalance();
    ScheduleNextStep(worker);
  });
}

void PartitionWorkers::DoRandomAction(Worker& worker) {
  const std::uint64_t draw = random_.Below(200);
  const bool is_joining = worker != nullptr && worker->ticket.ticket == 0;
  if (worker == nullptr || worker->ended || (is_joining && draw < 20)) {
    if (worker != nullptr) worker->ended = true;
    worker = std::make_shared<Membership>();
    Join(worker);
    return;
  }
  if (is_joining) return;

  if (worker->leaving && worker->running.empty()) {
    worker->ended = true;
    Propose({{}, coord::ReleaseLock{worker->ticket}});
  } else if (draw < 2) {
    BeginToLeave(*worker);
  } else if (draw < 3) {
    Propose({{}, coord::BreakLock{kPartitionedLock, worker->ticket.ticket, "operator", "it hangs"}});
  } else if (draw < 8) {
    Propose({{}, coord::AddGuard{kPartitionedLock, kPartitionedPrefix}});
  } else if (draw < 16) {
    Follow(worker);
  } else if (draw < 80) {
    Renew(worker);
  } else if (draw < 140) {
    StopAndRelease(worker);
  } else {
    Write(*worker);
  }
}

void PartitionWorkers::Join(const Worker& worker) {
  const coord::AcquireLock request{.lock = kPartitionedLock,
                                   .owner = "worker",
                                   .session = ++last_session_,
                                   .ttl_ms = kWorkerTtlMs,
                                   .mode = coord::LockMode::kPartitioned,
                                   .places = random_.Chance(50) ? partition_count_ + 1 : partition_count_};
  Propose({{}, request}, [this, worker, sent_ns = cluster_.scheduler().now()](const coord::CommandOutcome& outcome) {
    if (!outcome.status.ok()) {
      worker->ended = true;
      return;
    }
    const coord::Ticket& ticket = std::get<coord::TicketState>(outcome.body).ticket;
    worker->ticket = {ticket.lock, ticket.session, ticket.id};
    worker->safe_until_ns = sent_ns + kWorkerSafeNs;
    partition_count_ = ticket.places;
    Follow(worker);
  });
}

void PartitionWorkers::Renew(const Worker& worker) {
  Propose({{}, coord::RenewLock{worker->ticket}},
          [worker, sent_ns = cluster_.scheduler().now()](const coord::CommandOutcome& outcome) {
            if (outcome.status.ok()) worker->safe_until_ns = std::max(worker->safe_until_ns, sent_ns + kWorkerSafeNs);
            if (outcome.status.reason() == Reason::kTicketEnded) worker->ended = true;
          });
}

void PartitionWorkers::Follow(const Worker& worker) {
  OnRandomMember([this, worker](Member& member) {
    member.backend().ReadBarrier({}, [this, worker, &member](const Status& status) {
      if (status.ok()) Await(worker, member);
    });
  });
}

// A wait is never cancelled. If a member fails to answer it, Machine::accounts shows that at the end of the run.
void PartitionWorkers::Await(const Worker& worker, Member& member) {
  if (worker->ended || worker->leaving) return;
  const std::uint64_t wait_number = ++worker->wait_number;
  const coord::AwaitTicket query{.lock = kPartitionedLock, .ticket = worker->ticket.ticket, .cursor = worker->cursor};
  member.backend().Read({}, query, [this, worker, &member, wait_number](const Result<coord::Answer>& answer) {
    if (!answer.ok() || worker->ended || worker->wait_number != wait_number) return;
    const auto& state = std::get<coord::TicketState>(answer->body);
    if (!state.end_status.ok()) {
      worker->ended = true;
      return;
    }
    OnAssignment(*worker, state.ticket.assignment);
    Await(worker, member);
  });
  CheckWakeUp(worker, member, wait_number, /*was_due=*/false);
}

void PartitionWorkers::OnAssignment(Membership& worker, const coord::Assignment& news) {
  for (const coord::Partition& partition : news.partitions) {
    CheckStart(worker, partition);
    worker.running[partition.token] = partition.number;
    worker.received.push_back(partition);
    worker.cursor.newest_token = partition.token;
  }

  worker.cursor.stop_from = news.stop_from;
  if (news.stop_from == 0) return;
  for (auto it = worker.running.lower_bound(news.stop_from); it != worker.running.end(); ++it) {
    if (!std::ranges::contains(worker.stopping, it->first)) worker.stopping.push_back(it->first);
  }
}

void PartitionWorkers::BeginToLeave(Membership& worker) {
  worker.leaving = true;
  ++worker.wait_number;
  worker.stopping.clear();
  for (const auto& [token, number] : worker.running) worker.stopping.push_back(token);
}

void PartitionWorkers::StopAndRelease(const Worker& worker) {
  std::erase_if(worker->stopping, [&](Revision token) {
    if (random_.Chance(300)) return false;
    worker->running.erase(token);
    worker->stopped.push_back(token);
    return true;
  });
  if (worker->stopped.empty() && !worker->leaving) return;

  Propose({{}, coord::ReleasePartitions{worker->ticket, worker->stopped, worker->leaving, worker->cursor.newest_token}},
          [worker, sent = worker->stopped](const coord::CommandOutcome& outcome) {
            if (!outcome.status.ok()) return;
            std::erase_if(worker->stopped, [&sent](Revision token) { return std::ranges::contains(sent, token); });
          });
}

void PartitionWorkers::Write(const Membership& worker) {
  if (worker.received.empty()) return;
  const coord::Partition partition = random_.Chance(500) ? worker.received.back() : random_.Pick(worker.received);
  const std::uint64_t number = random_.Chance(800) ? partition.number : random_.Below(partition_count_);
  const std::string prefix = kPartitionedPrefix + std::to_string(number) + "/";

  const std::vector<coord::CommandBody> writes{
      coord::IncrementRequest{prefix + "count", static_cast<std::int64_t>(random_.Below(7)) - 3},
      coord::PutRequest{.key = prefix + "count", .value = Bytes(std::to_string(partition.token))},
      coord::DeleteRangeRequest{prefix, PrefixEnd(random_.Chance(700) ? prefix : kPartitionedPrefix)}};
  coord::Command command{{}, random_.Pick(writes)};
  if (random_.Chance(900)) command.envelope.fences = {{0, kPartitionedLock, partition.token}};
  Propose(command);
}

// ---- Checks

void PartitionWorkers::CheckStart(const Membership& worker, const coord::Partition& partition) {
  const LockModel& model = cluster_.monitor().model().locks();
  const std::string start = "ticket " + std::to_string(worker.ticket.ticket) + " got partition " +
                            std::to_string(partition.number) + " with token " + std::to_string(partition.token);
  const std::optional<coord::PartitionOwner> grant = model.GrantOf(partition.token);
  if (!grant || grant->worker != worker.ticket.ticket || grant->number != partition.number)
    cluster_.monitor().Report("partitions", start + ", which the model did not grant");

  for (const Worker& other : workers_) {
    const bool may_run = other != nullptr && !other->ended && other->safe_until_ns > cluster_.scheduler().now();
    if (!may_run || model.WasBroken(other->ticket.ticket)) continue;
    const bool runs_it = std::ranges::any_of(other->running, [&partition](const auto& entry) {
      return entry.second == partition.number && entry.first < partition.token;
    });
    if (runs_it) cluster_.monitor().Report("partitions", start + " while another worker runs it within its TTL");
  }
}

// Reads the assignment from the member where the worker waits, for as long as that wait lasts.
void PartitionWorkers::CheckWakeUp(const Worker& worker, Member& member, std::uint64_t wait_number, bool was_due) {
  const auto is_waiting = [worker, wait_number] { return !worker->ended && worker->wait_number == wait_number; };
  const auto on_answer = [=, this, &member](const Result<coord::Answer>& answer) {
    if (!answer.ok() || !is_waiting()) return;
    const coord::Assignment& news = std::get<coord::TicketState>(answer->body).ticket.assignment;
    const bool must_stop_more =
        news.stop_from != 0 && (worker->cursor.stop_from == 0 || news.stop_from < worker->cursor.stop_from);
    const bool is_due = !news.partitions.empty() || must_stop_more;
    if (is_due && was_due) {
      cluster_.monitor().Report("partitions",
                                "ticket " + std::to_string(worker->ticket.ticket) + " was not told of a change");
    }
    CheckWakeUp(worker, member, wait_number, is_due);
  };

  if (!member.running()) return;
  cluster_.scheduler().After(200 * kMillisecond, member.process(), [=, this, &member] {
    if (stopped_ || !is_waiting() || !member.running()) return;
    const coord::AwaitTicket query{
        .lock = kPartitionedLock, .ticket = worker->ticket.ticket, .notify_on_grant = true, .cursor = worker->cursor};
    member.backend().Read({}, query, on_answer);
  });
}

void PartitionWorkers::CheckBalance() {
  const LockModel& model = cluster_.monitor().model().locks();
  const std::vector<coord::TicketId> tickets = model.WorkersOf(kPartitionedLock);
  if (tickets.empty() || model.HasLeavingWorker()) return;

  std::vector<std::size_t> shares;
  std::size_t owned = 0;
  for (const coord::TicketId ticket : tickets) {
    const coord::Assignment assignment = model.AssignmentOf(ticket);
    if (assignment.stop_from != 0) return;
    shares.push_back(assignment.partitions.size());
    owned += assignment.partitions.size();
  }
  const coord::Ticket* oldest = model.HolderOf({0, kPartitionedLock, model.TokenOf(tickets.front())});
  if (owned != oldest->places || std::ranges::max(shares) - std::ranges::min(shares) > 1)
    cluster_.monitor().Report("partitions", "the shares are uneven or incomplete, and no worker is asked to stop");
}

void PartitionWorkers::OnRandomMember(const std::function<void(Member& member)>& task) {
  const std::vector<Member*> members = cluster_.WithStanding(Standing::kMember);
  Member* member = members.empty() ? nullptr : random_.Pick(members);
  if (member == nullptr || !member->running()) return;
  cluster_.scheduler().After(0, member->process(), [member, task] { task(*member); });
}

void PartitionWorkers::Propose(const coord::Command& command, const ResponseCallback& on_response) {
  OnRandomMember([command, on_response](Member& member) {
    member.backend().Propose({}, coord::Command(command), [on_response](const Result<coord::CommandOutcome>& outcome) {
      if (outcome.ok() && on_response) on_response(*outcome);
    });
  });
}

}  // namespace quorate::sim
