#include "spaces/txn/precheck.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/txn/precheck.h"
#include "spaces/txn/pending_transaction.h"

namespace quorate::spaces::cross_space {
namespace {

constexpr std::uint64_t kPrecheckRetryNs = 20 * kMillisecond;

struct PartPrecheck {
  GroupId group;
  std::string space;
  coord::RequestContext request_context;
  coord::PartQuery query;
};
using PartPrecheckPtr = std::shared_ptr<const PartPrecheck>;

void SendPrecheck(TransactionContext& context, const PartPrecheckPtr& part, bool after_barrier, const Done& done) {
  const auto on_answer = [&context, part, after_barrier, done](const Result<coord::Answer>& answer) {
    const Status status = answer.status();
    if (status.ok()) return done({});
    if (!IsUnreachable(status))
      return after_barrier ? done(WithSpaceName(status, part->space)) : SendPrecheck(context, part, true, done);
    if (context.now_ns() + kPrecheckRetryNs >= part->request_context.deadline_ns) {
      return done(SpaceUnreachableError(WithSpaceName(status, part->space)));
    }
    context.After(kPrecheckRetryNs,
                  [&context, part, after_barrier, done] { SendPrecheck(context, part, after_barrier, done); });
  };
  after_barrier ? context.ReadLatest(part->group, part->request_context, part->query, on_answer)
                : context.ReadLocally(part->group, part->request_context, part->query, on_answer);
}

}  // namespace

void PrecheckParts(TransactionContext& context, const txn::Transaction& transaction, Done done) {
  const auto finish = [&context, done = std::move(done)](const Status& status) {
    if (!status.ok()) ++context.counts.refused;
    done(status);
  };
  if (const Status valid = ValidateParts(transaction.parts); !valid.ok()) return finish(valid);
  const std::uint64_t deadline_ns = ComputeDeadlineNs(transaction, context.now_ns());
  std::vector<PartPrecheckPtr> checks;
  for (const txn::Part& part : transaction.parts) {
    if (!context.MayRequireAuth(part.group)) continue;
    checks.push_back(std::make_shared<const PartPrecheck>(PartPrecheck{
        part.group, part.space, {deadline_ns, part.credential}, MakePrecheckQuery(part.request, part.unchanged)}));
  }
  if (checks.empty()) return finish({});
  context.ForEach(
      checks.size(),
      [&context, checks](std::size_t i, const Done& next) { SendPrecheck(context, checks[i], false, next); }, finish);
}

}  // namespace quorate::spaces::cross_space
