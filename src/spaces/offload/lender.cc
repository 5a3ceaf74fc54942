#include "spaces/offload/lender.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "spaces/txn/resolver.h"

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kLenderTicksASecond = 1'000'000'000 / kTickNs;
constexpr std::uint64_t kRateTicks = 4;  // of which the rate is the moving average

}  // namespace

std::uint64_t Lender::Rate::Measure(std::uint64_t requests) {
  const std::uint64_t before = std::exchange(seen, requests);
  sum = sum * (kRateTicks - 1) / kRateTicks + (requests - std::min(before, requests)) * kLenderTicksASecond;
  return sum / kRateTicks;
}

void Lender::UseReactors(std::vector<env::Executor*> reactors) {
  RecallAll();
  for (auto& [group, loan] : loans_) loan.claim.reactor = 0;
  reactors_ = std::move(reactors);
}

void Lender::RecallAll() {
  for (auto& [group, loan] : loans_) {
    if (loan.lent_to != 0) loan.space->strand().Recall();
  }
}

void Lender::Notice(Replica& replica) {
  if (!lends()) return;
  if (loans_.empty()) first_group_ = {RequestsOf(commons_.site.first_group)};
  const auto [loan, fresh] = loans_.try_emplace(replica.spec().group);
  if (fresh) loan->second.rate = {replica.requests()};
  loan->second.noticed = true;
}

void Lender::Tick() {
  if (loans_.empty()) return;
  std::vector<Claim*> claims;
  for (auto& [group, loan] : loans_) {
    Measure(group, loan);
    if (loan.space != nullptr) claims.push_back(&loan.claim);
  }
  const LendingOptions& options = commons_.site.options.lending;
  Place(claims, first_group_.Measure(RequestsOf(commons_.site.first_group)), reactors_.size(), options);
  if (++ticks_ % kRateTicks == 0) Even(claims, reactors_.size(), options);
  for (auto at = loans_.begin(); at != loans_.end();) {
    auto& [group, loan] = *at;
    if (loan.space != nullptr) Follow(group, loan);
    const bool over = !std::exchange(loan.noticed, false) && loan.claim.load == 0 && loan.space == nullptr;
    at = over ? loans_.erase(at) : std::next(at);
  }
}

void Lender::Measure(GroupId group, Loan& loan) {
  if (loan.lent_to != 0 && !loan.space->strand().lent()) {
    OnReturned(group, loan);
    loan.rest_ticks = commons_.site.options.lending.rest_ticks;
  }
  const Replica* replica = commons_.replicas.Find(group);
  loan.claim.load = replica == nullptr ? 0 : loan.rate.Measure(replica->requests());
  if (loan.space == nullptr && loan.claim.load >= commons_.site.options.lending.space_load) {
    loan.space = &open_(group);
    loan.hold = loan.space->Hold();
  }
  if (loan.space != nullptr) loan.claim.asked_from = loan.space->home().asked_from;
}

// Its connections stay where they are while it is only needed at home.
void Lender::Follow(GroupId group, Loan& loan) {
  SpaceBackend& space = *loan.space;
  const std::size_t reactor = loan.claim.reactor;
  if (space.home().reactor != reactor) space.home().reactor = reactor;
  if (loan.lent_to != 0 && loan.lent_to != reactor) {
    space.strand().Recall();
    OnReturned(group, loan);
  }
  // A reactor that is held up for a whole tick, by a storm of handshakes say, would soon cost its spaces their leaders.
  if (loan.visited) {
    QUORATE_PROBE(fleet_recalled_from_a_reactor_that_is_held_up);
    return space.strand().Recall();
  }
  if (loan.lent_to != 0) return Visit(group, loan);
  if (space.strand().TakeWasKept()) loan.rest_ticks = commons_.site.options.lending.rest_ticks;
  if (loan.rest_ticks > 0) {
    --loan.rest_ticks;
  } else if (reactor != 0 && !space.strand().kept() && commons_.site.TableIsOfThisLife() && IsSteady(space)) {
    space.desk().replica()->Lend(*reactors_[reactor - 1], [&space] { space.OnApplied(); });
    loan.lent_to = reactor;
    ++loans_made_;
  } else if (reactor == 0 && loan.claim.load < commons_.site.options.lending.space_load) {
    loan.space = nullptr;
    loan.hold = nullptr;
  }
}

// Home's observers have missed what it applied.
void Lender::OnReturned(GroupId group, Loan& loan) {
  loan.lent_to = 0;
  if (Replica* replica = commons_.replicas.Find(group)) commons_.replicas.TellApplied(*replica);
}

// In the place of its tick at home. It may have been recalled when this runs, and its copy may have ended.
void Lender::Visit(GroupId group, Loan& loan) {
  loan.visited = true;
  loan.space->strand().executor().Post([this, group, &loan, &space = *loan.space] {
    std::optional<Replica::Figures> figures;
    if (space.strand().lent()) {
      space.Tick();
      if (IsSteady(space)) figures = space.desk().replica()->Look();
    }
    space.strand().ToHome([this, group, &loan, figures = std::move(figures)] {
      loan.visited = false;
      if (!loan.space->strand().lent()) return;
      figures ? commons_.replicas.OnReport(group, *figures) : loan.space->strand().Recall();
    });
  });
}

bool Lender::IsSteady(SpaceBackend& space) const {
  const Replica* replica = space.route().here();
  return replica != nullptr && space.route().steady() && !space.desk().hungry() && replica->IsSteady() &&
         !across::NeedsResolver(replica->host(), commons_.site.node.clock);
}

LendingCounts Lender::counts() const {
  LendingCounts counts{std::vector<std::size_t>(reactors_.size()), loans_made_};
  for (const auto& [group, loan] : loans_) {
    if (loan.lent_to != 0 && loan.space->strand().lent()) ++counts.on_reactors[loan.lent_to - 1];
  }
  return counts;
}

}  // namespace quorate::fleet::remote
