// Declares the bodies, rules and execution of the commands by which a space participates in cross-space transactions
// (coord/command_families.h). A "part" is the share of a transaction that belongs to one space. The string fields hold
// encoded messages of coord/txn/messages.h. txn/cross_space/attempt.h explains the protocol.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "base/result.h"
#include "coord/cluster/types.h"
#include "coord/command_kind.h"
#include "coord/kv/commands.h"

namespace quorate::coord {

// A compare that holds if no key in [key, end) was created, modified or deleted after revision `since`. It also fails
// if compaction may have hidden such a change.
struct UnchangedRange {
  std::string key, end;
  Revision since = 0;
};

// Asks the space to vote on its part. The reply is an encoded Vote.
struct PreparePart {
  std::string spec;                                // An encoded AttemptSpec.
  std::shared_ptr<const TxnRequest> request = {};  // Must not be null when the command is encoded or applied.
  std::vector<UnchangedRange> unchanged = {};
};
// Applies an encoded vector of PartAction. The reply has one PartActionResult per action.
struct ApplyPartActions {
  std::string actions;
};
// Deletes a bounded number of stored outcomes whose transaction ids are older than `before_ms`.
struct ForgetOutcomes {
  std::uint64_t before_ms = 0;
};
// Closes or opens the gate `id`. While a gate is closed the space prepares no new part, so that a backup can wait for
// the prepared parts to finish.
struct SetPrepareGate {
  std::uint64_t id = 0;
  std::uint64_t closed_ms = 0;  // How long to close the gate. Zero opens it, and fails if it has already expired.
};
struct PartQuery {  // Carries an encoded PartReadRequest or Precheck.
  std::string bytes;
};
struct PartReply {
  std::string bytes;
};

template <class Body, std::uint8_t kNumber>
using InternalKind =
    Kind<Body, PartReply, KindRules{.number = kNumber, .auth_rule = AuthRule::kInternal, .level = kTransactionsLevel}>;
using TransactionKinds =
    Kinds<Kind<PreparePart, PartReply,
               KindRules{.number = 70,
                         .auth_rule = AuthRule::kAuthenticated,
                         .level = kTransactionsLevel,
                         .blocked_by_corrupt_alarm = true,
                         .refusal = RefusalStyle::kUnlessRetry}>,
          InternalKind<ApplyPartActions, 71>, InternalKind<ForgetOutcomes, 72>, InternalKind<SetPrepareGate, 73>>;

template <>
inline constexpr auto kFields<UnchangedRange> =
    std::tuple(&UnchangedRange::key, &UnchangedRange::end, &UnchangedRange::since);
template <>
inline constexpr auto kFields<ApplyPartActions> = std::tuple(&ApplyPartActions::actions);
template <>
inline constexpr auto kFields<ForgetOutcomes> = std::tuple(&ForgetOutcomes::before_ms);
template <>
inline constexpr auto kFields<SetPrepareGate> = std::tuple(&SetPrepareGate::id, &SetPrepareGate::closed_ms);
template <>
inline constexpr auto kFields<PartQuery> = std::tuple(&PartQuery::bytes);
template <>
inline constexpr auto kFields<PartReply> = std::tuple(&PartReply::bytes);

void EncodeBody(const PreparePart& part, Writer* out);
void DecodeBody(BodyReader* in, PreparePart* part);
void AddKeyAccesses(const PreparePart& part, KeyAccesses* accesses);
bool MayBeLong(const PreparePart& part);
constexpr bool MayBeLong(const ApplyPartActions&) {
  return true;
}
std::uint64_t AddsBytes(const PreparePart& part);
void Need(const PreparePart& part, const State& state, store::ReadSet* reads);

Result<PartReply> Execute(const PreparePart& part, const Execution& run);
Result<PartReply> Execute(const ApplyPartActions& command, const Execution& run);
Result<PartReply> Execute(const ForgetOutcomes& forget, const Execution& run);
Result<PartReply> Execute(const SetPrepareGate& gate, const Execution& run);

}  // namespace quorate::coord
