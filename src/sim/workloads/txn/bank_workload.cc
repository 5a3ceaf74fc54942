#include "sim/workloads/txn/bank_workload.h"

#include <algorithm>

#include "base/time_units.h"
#include "sim/world/space_runtime.h"

namespace quorate::sim::cross_space {
namespace {

constexpr std::uint64_t kAccountsPerSpace = 3;

const std::vector<store::KeyValue>& AccountsIn(const std::vector<coord::ResponseOp>& responses) {
  return std::get<coord::RangeResponse>(responses.at(0)).kvs;
}

std::int64_t SumOf(const std::vector<coord::ResponseOp>& responses) {
  std::int64_t sum = 0;
  for (const store::KeyValue& account : AccountsIn(responses)) sum += std::stoll(account.value.ToString());
  return sum;
}

}  // namespace

std::vector<txn::Part> BankWorkload::ReadAllAccounts() const {
  std::vector<txn::Part> parts = driver_.Spaces();
  std::erase_if(parts, [](const txn::Part& part) { return std::stoull(part.space.substr(1)) > kSpaces; });
  if (parts.size() < kSpaces) return {};
  parts.push_back({std::string(coord::kDefaultSpace), coord::kSystemGroup, {}});
  for (txn::Part& part : parts) part.request.success = {coord::RangeRequest{"account/", "account0"}};
  return parts;
}

void BankWorkload::Audit(const AnswerCallback& on_answer) {
  driver_.Run({{}, ReadAllAccounts()}, [this, on_answer](const Result<txn::TransactionResult>& audit) {
    std::int64_t sum = 0;
    for (std::size_t space = 0; audit.ok() && space <= kSpaces; ++space) sum += SumOf(audit->parts[space].responses);
    if (sum != 0) driver_.cluster.monitor().Report("bank", "a reader finds the sum " + std::to_string(sum));
    on_answer(audit);
  });
}

// An account whose balance reaches zero is deleted.
void BankWorkload::AddToBalance(const txn::PartResult& audit, std::int64_t amount, txn::Part* part) {
  const std::string name = Numbered("account/", driver_.random.Below(kAccountsPerSpace));
  std::string before;
  Revision mod_revision = 0;
  for (const store::KeyValue& account : AccountsIn(audit.responses)) {
    if (account.key.view() != name) continue;
    before = account.value.view();
    mod_revision = account.mod_revision;
  }
  if (part->group == coord::kSystemGroup) {  // A decision takes plain compares only.
    part->request.compares = {
        {coord::Compare::Result::kEqual, coord::Compare::Target::kMod, name, {}, mod_revision, {}}};
  } else if (before.empty() || driver_.random.Chance(500)) {
    part->unchanged = {{name, {}, audit.revision}};
  } else {
    part->request.compares = {{coord::Compare::Result::kEqual, coord::Compare::Target::kValue, name, {}, 0, before}};
  }
  const std::int64_t after = amount + (before.empty() ? 0 : std::stoll(before));
  part->request.success = {after == 0 ? coord::RequestOp(coord::DeleteRangeRequest{name, {}})
                                      : coord::PutRequest{name, Bytes(std::to_string(after))}};
}

void BankWorkload::Transfer(const DoneCallback& done) {
  Audit([this, done](const Result<txn::TransactionResult>& audit) {
    if (!audit.ok()) return done();
    SeededRandom& random = driver_.random;
    std::vector<txn::Part> parts = ReadAllAccounts();
    const std::size_t from = random.Below(kSpaces);
    const std::size_t to = (from + random.Between(1, kSpaces)) % (kSpaces + 1);
    const auto amount = static_cast<std::int64_t>(random.Between(1, 3));
    AddToBalance(audit->parts[from], -amount, &parts[from]);
    AddToBalance(audit->parts[to], amount, &parts[to]);
    const AnswerCallback on_answer = [done](const auto&) { done(); };
    if (parts[to].group == coord::kSystemGroup && random.Chance(400)) {
      return driver_.RunWithRecord({driver_.NewId(), {parts[from]}}, on_answer, parts[to].request);
    }
    driver_.Run({{}, {parts[from], parts[to]}}, on_answer);
  });
}

void BankWorkload::BackUp() {
  std::vector<GroupId> groups;
  std::ranges::transform(ReadAllAccounts(), std::back_inserter(groups), &txn::Part::group);
  driver_.AtAnyNode([this, groups](Member& member) {
    member.spaces().transactions().CloseGate(groups, {driver_.random.Below(5'000), driver_.random.Between(100, 2'500)},
                                             [this](const Result<spaces::BackupGate>& gate) {
                                               if (gate.ok() && driver_.random.Chance(900)) BackUpSpace(*gate, 0, 0);
                                             });
  });
}

void BankWorkload::BackUpSpace(const spaces::BackupGate& gate, std::size_t space, std::int64_t sum) {
  driver_.AtAnyNode([=, this](Member& member) {
    if (space == gate.groups.size()) {
      return member.spaces().transactions().OpenGate(gate, [this, sum](const Status& was_closed) {
        if (was_closed.ok() && sum != 0)
          driver_.cluster.monitor().Report("backup", "a backup has the sum " + std::to_string(sum));
      });
    }
    coord::Backend& backend = member.backend(gate.groups[space]);
    backend.ReadBarrier({}, [=, this, &backend](const Status& barrier) {
      if (!barrier.ok()) return;
      backend.Read({}, coord::TxnQuery{ReadAllAccounts()[space].request, /*serializable=*/true},
                   [=, this](const Result<coord::Answer>& read) {
                     if (!read.ok()) return;
                     const std::int64_t space_sum = SumOf(std::get<coord::TxnResponse>(read->body).responses);
                     driver_.AfterRandomDelay(200 * kMillisecond,
                                              [=, this] { BackUpSpace(gate, space + 1, sum + space_sum); });
                   });
    });
  });
}

}  // namespace quorate::sim::cross_space
