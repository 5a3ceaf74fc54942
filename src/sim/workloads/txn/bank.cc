#include "sim/workloads/txn/bank.h"

#include <algorithm>

#include "sim/world/fleet_life.h"

namespace quorate::sim::across {
namespace {

constexpr std::uint64_t kAccountsOfASpace = 3;

const std::vector<store::KeyValue>& AccountsIn(const std::vector<coord::ResponseOp>& responses) {
  return std::get<coord::RangeResponse>(responses.at(0)).kvs;
}

std::int64_t SumOf(const std::vector<coord::ResponseOp>& responses) {
  std::int64_t sum = 0;
  for (const store::KeyValue& account : AccountsIn(responses)) sum += std::stoll(account.value.ToString());
  return sum;
}

}  // namespace

std::vector<txn::Part> Bank::Reads() const {
  std::vector<txn::Part> parts = callers_.Spaces();
  std::erase_if(parts, [](const txn::Part& part) { return std::stoull(part.space.substr(1)) > kSpaces; });
  if (parts.size() < kSpaces) return {};
  parts.push_back({std::string(coord::kDefaultSpace), coord::kSystemGroup, {}});
  for (txn::Part& part : parts) part.request.success = {coord::RangeRequest{"account/", "account0"}};
  return parts;
}

void Bank::Audit(const AnswerCallback& on_answer) {
  callers_.Run({{}, Reads()}, [this, on_answer](const Result<txn::TransactionResult>& seen) {
    std::int64_t sum = 0;
    for (std::size_t space = 0; seen.ok() && space <= kSpaces; ++space) sum += SumOf(seen->parts[space].responses);
    if (sum != 0) callers_.cluster.monitor().Report("bank", "a reader finds the sum " + std::to_string(sum));
    on_answer(seen);
  });
}

// An empty account is deleted.
void Bank::Book(const txn::PartResult& seen, std::int64_t amount, txn::Part* part) {
  const std::string name = Numbered("account/", callers_.random.Below(kAccountsOfASpace));
  std::string before;
  Revision modified = 0;
  for (const store::KeyValue& account : AccountsIn(seen.responses)) {
    if (account.key.view() != name) continue;
    before = account.value.view();
    modified = account.mod_revision;
  }
  if (part->group == coord::kSystemGroup) {  // A decision takes plain compares only.
    part->request.compares = {{coord::Compare::Result::kEqual, coord::Compare::Target::kMod, name, {}, modified, {}}};
  } else if (before.empty() || callers_.random.Chance(500)) {
    part->unchanged = {{name, {}, seen.revision}};
  } else {
    part->request.compares = {{coord::Compare::Result::kEqual, coord::Compare::Target::kValue, name, {}, 0, before}};
  }
  const std::int64_t after = amount + (before.empty() ? 0 : std::stoll(before));
  part->request.success = {after == 0 ? coord::RequestOp(coord::DeleteRangeRequest{name, {}})
                                      : coord::PutRequest{name, Bytes(std::to_string(after))}};
}

void Bank::Transfer(const Then& then) {
  Audit([this, then](const Result<txn::TransactionResult>& seen) {
    if (!seen.ok()) return then();
    SeededRandom& random = callers_.random;
    std::vector<txn::Part> parts = Reads();
    const std::size_t from = random.Below(kSpaces);
    const std::size_t to = (from + random.Between(1, kSpaces)) % (kSpaces + 1);
    const auto amount = static_cast<std::int64_t>(random.Between(1, 3));
    Book(seen->parts[from], -amount, &parts[from]);
    Book(seen->parts[to], amount, &parts[to]);
    const AnswerCallback on_answer = [then](const auto&) { then(); };
    if (parts[to].group == coord::kSystemGroup && random.Chance(400)) {
      return callers_.UnderRecord({callers_.NewId(), {parts[from]}}, on_answer, parts[to].request);
    }
    callers_.Run({{}, {parts[from], parts[to]}}, on_answer);
  });
}

void Bank::BackUp() {
  std::vector<GroupId> groups;
  std::ranges::transform(Reads(), std::back_inserter(groups), &txn::Part::group);
  callers_.AtAnyNode([this, groups](Member& member) {
    member.spaces().transactions().CloseGate(groups,
                                             {callers_.random.Below(5'000), callers_.random.Between(100, 2'500)},
                                             [this](const Result<fleet::Gate>& gate) {
                                               if (gate.ok() && callers_.random.Chance(900)) Pin(*gate, 0, 0);
                                             });
  });
}

void Bank::Pin(const fleet::Gate& gate, std::size_t space, std::int64_t sum) {
  callers_.AtAnyNode([=, this](Member& member) {
    if (space == gate.groups.size()) {
      return member.spaces().transactions().OpenGate(gate, [this, sum](const Status& was_closed) {
        if (was_closed.ok() && sum != 0)
          callers_.cluster.monitor().Report("backup", "it has the sum " + std::to_string(sum));
      });
    }
    coord::Backend& backend = member.backend(gate.groups[space]);
    backend.ReadBarrier({}, [=, this, &backend](const Status& passed) {
      if (!passed.ok()) return;
      backend.Read({}, coord::TxnQuery{Reads()[space].request, /*serializable=*/true},
                   [=, this](const Result<coord::Answer>& read) {
                     if (!read.ok()) return;
                     const std::int64_t more = SumOf(std::get<coord::TxnResponse>(read->body).responses);
                     callers_.Within(200 * kMillisecond, [=, this] { Pin(gate, space + 1, sum + more); });
                   });
    });
  });
}

}  // namespace quorate::sim::across
