#include "fleet/txn/transactions.h"

#include <algorithm>
#include <utility>

#include "fleet/fleet.h"
#include "fleet/txn/gate.h"
#include "fleet/txn/records.h"
#include "fleet/txn/resolver.h"

namespace quorate::fleet {
namespace {

constexpr std::size_t kOrdersMax = 8'192;

txn::HeldPart DescribeHeld(const across::Desk& desk, GroupId group, const across::Held& held) {
  const across::Terms& terms = held.terms;
  const txn::RecordName name = across::RecordOf(terms);
  txn::HeldPart part{desk.NameOf(group), name.id,       name.attempt, terms.way == across::Way::kClassic,
                     terms.attempt.node, held.since_ms, {},           {}};
  for (const GroupId other : terms.groups) part.spaces.push_back(desk.NameOf(other));
  for (const across::Hold& hold : held.keys) part.keys.push_back({hold.key, hold.end, hold.alone});
  return part;
}

}  // namespace

struct Transactions::Parts {
  Parts(Fleet& fleet, coord::Spaces& spaces) : desk(fleet.site(), spaces), resolver(desk, outbox, fleet.copies()) {}

  void TickLater() {
    desk.After(across::Resolver::kTickNs, [this] {
      resolver.Tick();
      outbox.Tick();
      desk.LetGoOfUnused();
      TickLater();
    });
  }

  across::OrderPtr Take(txn::Transaction transaction, Answered done) {
    ++orders;
    across::OrderPtr order = across::Order::Take(desk, outbox, std::move(transaction),
                                                 [this, done = std::move(done)](Result<txn::TransactionAnswer> answer) {
                                                   --orders;
                                                   done(std::move(answer));
                                                 });
    if (order == nullptr || orders <= kOrdersMax) return order;
    order->Fail(coord::errors::TooManyRequests());
    return nullptr;
  }

  across::Desk desk;
  across::Outbox outbox{desk};
  across::Resolver resolver;
  std::size_t orders = 0;  // without an answer
};

Transactions::Transactions(Fleet& fleet, coord::Spaces& spaces) : parts_(std::make_unique<Parts>(fleet, spaces)) {
  parts_->TickLater();
}

Transactions::~Transactions() = default;

void Transactions::Run(txn::Transaction transaction, Answered done) {
  if (const auto order = parts_->Take(std::move(transaction), std::move(done))) across::Run(order);
}

void Transactions::Prepare(const txn::RecordName& record, std::vector<txn::Part> parts, std::uint64_t deadline_ns,
                           Answered done) {
  const auto order =
      parts_->Take({.id = record.id, .parts = std::move(parts), .deadline_ns = deadline_ns}, std::move(done));
  if (order != nullptr) across::PrepareUnder(record, order);
}

void Transactions::Finish(const txn::RecordName& record, std::vector<GroupId> groups,
                          std::function<void(Result<txn::Outcome>)> done) {
  across::FinishUnder(parts_->desk, parts_->outbox, record, std::move(groups), std::move(done));
}

void Transactions::List(std::function<void(txn::HeldParts)> done) {
  across::Desk& desk = parts_->desk;
  std::vector<GroupId> groups{coord::kFleetGroup};
  for (const auto& [group, space] : desk.site.table().all()) {
    if (space.phase == coord::Space::Phase::kServing || space.phase == coord::Space::Phase::kClosing)
      groups.push_back(group);
  }
  const auto all = std::make_shared<txn::HeldParts>();
  const auto ask = [&desk, groups, all](std::size_t i, const Done& next) {
    desk.ReadLocally(groups[i], desk.AsServer(), coord::PartQuery{across::Encode(across::Question())},
                     [&desk, group = groups[i], all, next](const Result<coord::Answer>& answer) {
                       const auto held = across::MessageIn<std::vector<across::Held>>(across::BytesOf(answer));
                       if (held.ok()) {
                         for (const across::Held& one : *held) all->parts.push_back(DescribeHeld(desk, group, one));
                       } else if (!across::IsDeleted(held.status())) {
                         all->unheard.push_back(desk.NameOf(group));
                       }
                       next({});
                     });
  };
  desk.ForEach(groups.size(), ask, [all, done = std::move(done)](const Status&) {
    std::ranges::stable_sort(all->parts, {}, &txn::HeldPart::since_ms);
    done(std::move(*all));
  });
}

const TransactionCounts& Transactions::counts() const {
  return parts_->desk.counts;
}

void Transactions::CloseGate(std::vector<GroupId> groups, std::uint64_t limit_ms,
                             std::function<void(Result<Gate>)> done) {
  across::CloseGate(parts_->desk, std::move(groups), limit_ms, std::move(done));
}

void Transactions::OpenGate(const Gate& gate, std::function<void(Status)> done) {
  across::OpenGate(parts_->desk, gate, std::move(done));
}

}  // namespace quorate::fleet
