#include "spaces/txn/transaction_manager.h"

#include <algorithm>
#include <map>
#include <utility>

#include "spaces/manager/space_manager.h"
#include "spaces/replicas/quota_pool.h"
#include "spaces/txn/backup_gate.h"
#include "spaces/txn/intent_resolver.h"
#include "spaces/txn/ledger_participant.h"
#include "spaces/txn/precheck.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kPendingBytesMax = 1 << 30;
// Charged in addition to a transaction's size. It limits one set of spaces to 8,192 pending transactions.
constexpr std::uint64_t kTransactionOverheadBytes = 64 << 10;

// The cost is capped, so that a single transaction cannot block all others.
std::uint64_t CostOfTransaction(const cross_space::PendingTransaction& pending, std::uint64_t reads_bytes) {
  std::uint64_t bytes = kTransactionOverheadBytes + reads_bytes;
  for (const cross_space::PendingTransaction::Part& part : pending.parts) bytes += 2 * part.encoded.size();
  return std::min(bytes, kPendingBytesMax / 4);
}

txn::PreparedPart DescribeLockedPart(const cross_space::TransactionContext& context, GroupId group,
                                     const cross_space::PreparedPartInfo& locked) {
  const cross_space::AttemptSpec& terms = locked.spec;
  const txn::LedgerEntryId name = cross_space::RecordNameOf(terms);
  txn::PreparedPart part{
      context.SpaceName(group), name.id,         name.attempt, terms.mode == cross_space::CommitMode::kClassic,
      terms.attempt.node,       locked.since_ms, {},           {}};
  for (const GroupId other : terms.groups) part.spaces.push_back(context.SpaceName(other));
  for (const cross_space::IntentLock& lock : locked.keys) part.keys.push_back({lock.key, lock.end, lock.exclusive});
  return part;
}

}  // namespace

struct TransactionManager::Impl {
  using Shares = std::map<std::vector<GroupId>, QuotaShare>;

  Impl(SpaceManager& manager, coord::SpaceProvider& spaces)
      : context(manager.context(), spaces), resolver(context, outbox, manager.replicas()) {}

  void ScheduleTick() {
    context.After(cross_space::IntentResolver::kTickNs, [this] {
      resolver.Tick();
      outbox.Tick();
      context.ReleaseUnusedBackends();
      ScheduleTick();
    });
  }

  // Each set of spaces has its own share of the quota. Transactions that wait for locks, or for a space without a
  // quorum, therefore cannot starve the transactions of other spaces.
  cross_space::PendingTransactionPtr Admit(txn::Transaction transaction, AnswerCallback done) {
    const std::uint64_t reads_bytes = transaction.read_bytes;
    cross_space::PendingTransactionPtr pending =
        cross_space::PendingTransaction::Create(context, outbox, std::move(transaction), std::move(done));
    if (pending == nullptr) return nullptr;
    const std::uint64_t bytes = CostOfTransaction(*pending, reads_bytes);
    const auto share = shares.try_emplace(pending->terms.groups, quota_pool).first;
    if (!share->second.CanAcquire(bytes)) {
      ReleaseQuota(share, 0);
      pending->Fail(coord::errors::TooManyRequests());
      return nullptr;
    }
    share->second.Acquire(bytes);
    pending->done = [this, share, bytes, callback = std::move(pending->done)](Result<txn::TransactionResult> answer) {
      ReleaseQuota(share, bytes);
      callback(std::move(answer));
    };
    return pending;
  }

  void ReleaseQuota(Shares::iterator share, std::uint64_t bytes) {
    share->second.Release(bytes);
    if (share->second.used() == 0) shares.erase(share);
  }

  cross_space::TransactionContext context;
  cross_space::Outbox outbox{context};
  cross_space::IntentResolver resolver;
  QuotaPool quota_pool{kPendingBytesMax};  // For the transactions that have not been answered.
  Shares shares;
};

TransactionManager::TransactionManager(SpaceManager& manager, coord::SpaceProvider& spaces)
    : impl_(std::make_unique<Impl>(manager, spaces)) {
  impl_->ScheduleTick();
}

TransactionManager::~TransactionManager() = default;

void TransactionManager::Precheck(const txn::Transaction& transaction, std::function<void(Status)> done) {
  cross_space::PrecheckParts(impl_->context, transaction, std::move(done));
}

void TransactionManager::Run(txn::Transaction transaction, AnswerCallback done) {
  if (const auto pending = impl_->Admit(std::move(transaction), std::move(done))) cross_space::RunTransaction(pending);
}

void TransactionManager::Prepare(const txn::LedgerEntryId& record, txn::Transaction transaction, AnswerCallback done) {
  transaction.id = record.id;
  if (const auto pending = impl_->Admit(std::move(transaction), std::move(done)))
    cross_space::PrepareWithRecord(record, pending);
}

void TransactionManager::Finish(const txn::LedgerEntryId& record, std::vector<GroupId> groups,
                                std::function<void(Result<txn::Outcome>)> done) {
  cross_space::FinishWithRecord(impl_->context, impl_->outbox, record, std::move(groups), std::move(done));
}

void TransactionManager::List(std::optional<GroupId> group_filter, std::function<void(txn::PreparedParts)> done) {
  cross_space::TransactionContext& context = impl_->context;
  std::vector<GroupId> groups{group_filter.value_or(coord::kSystemGroup)};
  for (const auto& [group, space] : context.space_context.table().all()) {
    if (!group_filter &&
        (space.phase == coord::Space::Phase::kServing || space.phase == coord::Space::Phase::kDeleting))
      groups.push_back(group);
  }
  const auto result = std::make_shared<txn::PreparedParts>();
  const auto query_space = [&context, groups, result](std::size_t i, const Done& next) {
    context.ReadLocally(groups[i], context.ServerRequestContext(),
                        coord::PartQuery{cross_space::Encode(cross_space::PartReadRequest())},
                        [&context, group = groups[i], result, next](const Result<coord::Answer>& answer) {
                          const auto locked = cross_space::DecodeReply<std::vector<cross_space::PreparedPartInfo>>(
                              cross_space::ReplyBytes(answer));
                          if (locked.ok()) {
                            for (const cross_space::PreparedPartInfo& entry : *locked)
                              result->parts.push_back(DescribeLockedPart(context, group, entry));
                          } else if (!cross_space::IsDeleted(locked.status())) {
                            result->unreachable_spaces.push_back(context.SpaceName(group));
                          }
                          next({});
                        });
  };
  context.ForEach(groups.size(), query_space, [result, done = std::move(done)](const Status&) {
    std::ranges::stable_sort(result->parts, {}, &txn::PreparedPart::since_ms);
    done(std::move(*result));
  });
}

const TransactionCounts& TransactionManager::counts() const {
  return impl_->context.counts;
}

void TransactionManager::CloseGate(std::vector<GroupId> groups, BackupGateLimits limits,
                                   std::function<void(Result<BackupGate>)> done) {
  cross_space::CloseGate(impl_->context, std::move(groups), limits, std::move(done));
}

void TransactionManager::OpenGate(const BackupGate& gate, std::function<void(Status)> done) {
  cross_space::OpenGate(impl_->context, gate, std::move(done));
}

}  // namespace quorate::spaces
