#include "spaces/txn/transactions.h"

#include <algorithm>
#include <map>
#include <utility>

#include "spaces/manager/fleet.h"
#include "spaces/replicas/share.h"
#include "spaces/txn/gate.h"
#include "spaces/txn/precheck.h"
#include "spaces/txn/records.h"
#include "spaces/txn/resolver.h"

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kOrdersBytesMax = 1 << 30;
constexpr std::uint64_t kTransactionOverheadBytes = 64 << 10;  // besides what it carries: so one set of spaces has 8,192 at most

// No single one shuts all others out.
std::uint64_t CostOfTransaction(const across::PendingTransaction& pending, std::uint64_t reads_bytes) {
  std::uint64_t bytes = kTransactionOverheadBytes + reads_bytes;
  for (const across::PendingTransaction::Share& share : pending.shares) bytes += 2 * share.encoded.size();
  return std::min(bytes, kOrdersBytesMax / 4);
}

txn::PreparedPart DescribeLockedPart(const across::TransactionContext& context, GroupId group, const across::PreparedPartInfo& locked) {
  const across::AttemptSpec& terms = locked.spec;
  const txn::RecordName name = across::RecordOf(terms);
  txn::PreparedPart part{context.NameOf(group), name.id,       name.attempt, terms.mode == across::CommitMode::kClassic,
                     terms.attempt.node, locked.since_ms, {},           {}};
  for (const GroupId other : terms.groups) part.spaces.push_back(context.NameOf(other));
  for (const across::IntentLock& lock : locked.keys) part.keys.push_back({lock.key, lock.end, lock.alone});
  return part;
}

}  // namespace

struct Transactions::Parts {
  using Shares = std::map<std::vector<GroupId>, remote::Share>;

  Parts(SpaceManager& manager, coord::Spaces& spaces) : context(manager.context(), spaces), resolver(context, outbox, manager.replicas()) {}

  void TickLater() {
    context.After(across::Resolver::kTickNs, [this] {
      resolver.Tick();
      outbox.Tick();
      context.LetGoOfUnused();
      TickLater();
    });
  }

  // Those that wait for a space without a quorum, or for held keys, must not use up the room of all.
  across::PendingTransactionPtr Admit(txn::Transaction transaction, AnswerCallback done) {
    const std::uint64_t reads_bytes = transaction.reads_bytes;
    across::PendingTransactionPtr pending = across::PendingTransaction::Create(context, outbox, std::move(transaction), std::move(done));
    if (pending == nullptr) return nullptr;
    const std::uint64_t bytes = CostOfTransaction(*pending, reads_bytes);
    const auto share = shares.try_emplace(pending->terms.groups, quota_pool).first;
    if (!share->second.Has(bytes)) {
      Give(share, 0);
      pending->Fail(coord::errors::TooManyRequests());
      return nullptr;
    }
    share->second.Acquire(bytes);
    pending->done = [this, share, bytes, callback = std::move(pending->done)](Result<txn::TransactionResult> answer) {
      Give(share, bytes);
      callback(std::move(answer));
    };
    return pending;
  }

  void Give(Shares::iterator share, std::uint64_t bytes) {
    share->second.Give(bytes);
    if (share->second.own() == 0) shares.erase(share);
  }

  across::TransactionContext context;
  across::Outbox outbox{context};
  across::Resolver resolver;
  remote::Pool quota_pool{kOrdersBytesMax};  // of the orders without an answer
  Shares shares;
};

Transactions::Transactions(SpaceManager& manager, coord::Spaces& spaces) : parts_(std::make_unique<Parts>(manager, spaces)) {
  parts_->TickLater();
}

Transactions::~Transactions() = default;

void Transactions::Precheck(const txn::Transaction& transaction, std::function<void(Status)> done) {
  across::PrecheckParts(parts_->context, transaction, std::move(done));
}

void Transactions::Run(txn::Transaction transaction, AnswerCallback done) {
  if (const auto pending = parts_->Admit(std::move(transaction), std::move(done))) across::Run(pending);
}

void Transactions::Prepare(const txn::RecordName& record, txn::Transaction transaction, AnswerCallback done) {
  transaction.id = record.id;
  if (const auto pending = parts_->Admit(std::move(transaction), std::move(done))) across::PrepareUnder(record, pending);
}

void Transactions::Finish(const txn::RecordName& record, std::vector<GroupId> groups,
                          std::function<void(Result<txn::Outcome>)> done) {
  across::FinishUnder(parts_->context, parts_->outbox, record, std::move(groups), std::move(done));
}

void Transactions::List(std::optional<GroupId> only, std::function<void(txn::PreparedParts)> done) {
  across::TransactionContext& context = parts_->context;
  std::vector<GroupId> groups{only.value_or(coord::kSystemGroup)};
  for (const auto& [group, space] : context.space_context.table().all()) {
    if (!only && (space.phase == coord::Space::Phase::kServing || space.phase == coord::Space::Phase::kClosing))
      groups.push_back(group);
  }
  const auto all = std::make_shared<txn::PreparedParts>();
  const auto query_space = [&context, groups, all](std::size_t i, const Done& next) {
    context.ReadLocally(groups[i], context.AsServer(), coord::PartQuery{across::Encode(across::Question())},
                     [&context, group = groups[i], all, next](const Result<coord::Answer>& answer) {
                       const auto locked = across::MessageIn<std::vector<across::PreparedPartInfo>>(across::BytesOf(answer));
                       if (locked.ok()) {
                         for (const across::PreparedPartInfo& one : *locked) all->parts.push_back(DescribeLockedPart(context, group, one));
                       } else if (!across::IsDeleted(locked.status())) {
                         all->unheard.push_back(context.NameOf(group));
                       }
                       next({});
                     });
  };
  context.ForEach(groups.size(), query_space, [all, done = std::move(done)](const Status&) {
    std::ranges::stable_sort(all->parts, {}, &txn::PreparedPart::since_ms);
    done(std::move(*all));
  });
}

const TransactionCounts& Transactions::counts() const {
  return parts_->context.counts;
}

void Transactions::CloseGate(std::vector<GroupId> groups, GateLimits limits, std::function<void(Result<Gate>)> done) {
  across::CloseGate(parts_->context, std::move(groups), limits, std::move(done));
}

void Transactions::OpenGate(const Gate& gate, std::function<void(Status)> done) {
  across::OpenGate(parts_->context, gate, std::move(done));
}

}  // namespace quorate::fleet
