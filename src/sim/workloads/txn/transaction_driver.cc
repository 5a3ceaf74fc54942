#include "sim/workloads/txn/transaction_driver.h"

#include <algorithm>

#include "base/time_units.h"
#include "sim/checkers/space_monitors.h"
#include "sim/world/space_runtime.h"
#include "spaces/txn/ledger_participant.h"
#include "txn/sql/names.h"

namespace quorate::sim::cross_space {
namespace {

txn::TransactionResult AsAnswer(const coord::TxnResponse& response, Revision revision) {
  return {{}, response.succeeded, false, {{revision, response.succeeded, response.responses}}};
}

}  // namespace

std::vector<txn::Part> TransactionDriver::Spaces() const {
  std::vector<txn::Part> parts;
  for (const auto& [group, space] : cluster.monitor().spaces().all()) {
    if (space.serving()) parts.push_back({space.row.name, group, {}});
  }
  std::ranges::sort(parts, {}, &txn::Part::space);
  return parts;
}

void TransactionDriver::AtAnyNode(std::function<void(Member&)> task) {
  Member& member = *random.Pick(cluster.WithStanding(sim::Standing::kMember));
  if (!member.running() || cluster.scheduler().paused(member.process()))
    return AfterRandomDelay(20 * kMillisecond, [this, task] { AtAnyNode(task); });
  wall_ms_ = static_cast<std::uint64_t>(member.clock().WallNs()) / kMillisecond;
  member.executor().Post([task = std::move(task), &member] { task(member); });
}

std::string TransactionDriver::NewId() {
  return txn::MakeTransactionId(
      wall_ms_ - (random.Chance(50) ? std::min(wall_ms_, random.Below(txn::kRetryWindowMs)) : 0), ++last_id_);
}

void TransactionDriver::Run(txn::Transaction transaction, const AnswerCallback& on_answer) {
  transaction.classic = classic_;
  transaction.wait_for_revisions = random.Chance(200);
  AtAnyNode([this, transaction = std::move(transaction), on_answer](Member& member) mutable {
    transaction.deadline_ns =
        member.Within(random.Chance(100) ? random.Between(1, 30) * kMillisecond : 5 * kSecond).deadline_ns;
    member.spaces().transactions().Run(std::move(transaction), on_answer);
  });
}

void TransactionDriver::RunSingleSpace(const txn::Part& part, const AnswerCallback& on_answer) {
  AtAnyNode([part, on_answer](Member& member) {
    coord::Backend& backend = member.backend(part.group);
    const coord::RequestContext context = member.Within(3 * kSecond);
    if (!coord::IsReadOnly(part.request)) {
      return backend.Propose(context, {{}, part.request}, [on_answer](const Result<coord::CommandOutcome>& outcome) {
        const Status status = outcome.ok() ? outcome->status : outcome.status();
        status.ok() ? on_answer(AsAnswer(std::get<coord::TxnResponse>(outcome->body), outcome->revision))
                    : on_answer(status);
      });
    }
    backend.ReadBarrier(context, [&backend, context, part, on_answer](const Status& barrier) {
      if (!barrier.ok()) return on_answer(barrier);
      backend.Read(context, coord::TxnQuery{part.request}, [on_answer](const Result<coord::Answer>& read) {
        read.ok() ? on_answer(AsAnswer(std::get<coord::TxnResponse>(read->body), read->revision))
                  : on_answer(read.status());
      });
    });
  });
}

void TransactionDriver::WriteLedger(const txn::StoreTransaction& ledger_write, coord::TxnRequest user_request,
                                    const std::function<void(bool)>& done) {
  const coord::TxnRequest ledger = spaces::cross_space::ToTxnRequest(ledger_write);
  std::ranges::copy(ledger.compares, std::back_inserter(user_request.compares));
  std::ranges::copy(ledger.success, std::back_inserter(user_request.success));
  RunSingleSpace({{}, coord::kSystemGroup, std::move(user_request)},
                 [done](const Result<txn::TransactionResult>& answer) {
                   if (answer.ok()) done(answer->succeeded);
                 });
}

void TransactionDriver::RunWithRecord(const txn::Transaction& transaction, const AnswerCallback& on_answer,
                                      const coord::TxnRequest& in_default) {
  const txn::LedgerEntryId record{transaction.id};
  std::vector<GroupId> groups;
  std::ranges::transform(transaction.parts, std::back_inserter(groups), &txn::Part::group);
  const auto finish = [record, groups](Member& member) {
    member.spaces().transactions().Finish(record, groups, [](const auto&) {});
  };
  const auto decide = [=, this](const Result<txn::TransactionResult>& prepared) {
    if (random.Chance(30)) return;
    if (random.Chance(300)) AtAnyNode(finish);  // Call Finish before the decision, which must be harmless.
    const bool commit = prepared.ok() && prepared->succeeded;
    const txn::DecideCall decision(
        {}, {.id = record.id, .requested = commit ? txn::Outcome::kCommit : txn::Outcome::kAbort});
    WriteLedger(decision.next_request(), commit ? in_default : coord::TxnRequest(), [=, this](bool written) {
      written&& commit ? on_answer(prepared) : on_answer(Status(StatusCode::kAborted, "its record is aborted"));
      if (random.Chance(900)) AtAnyNode(finish);
    });
  };
  const auto prepare = [=, this](const AnswerCallback& done) {
    AtAnyNode([=](Member& member) {
      member.spaces().transactions().Prepare(
          record, {.id = {}, .parts = transaction.parts, .deadline_ns = member.Within(kSecond).deadline_ns}, done);
    });
  };
  WriteLedger(txn::BeginCall({}, {record.id, {}, wall_ms_, wall_ms_ + random.Below(3'000)}).next_request(), {},
              [=, this](bool) {
                prepare(decide);
                if (random.Chance(300)) AfterRandomDelay(20 * kMillisecond, [prepare] { prepare([](const auto&) {}); });
              });
}

}  // namespace quorate::sim::cross_space
