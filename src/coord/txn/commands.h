// The commands by which a space takes part in transactions across spaces: their bodies, rules and execution
// (coord/command_families.h). What stands in their strings: coord/txn/messages.h.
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

// A compare: no key of [key, end) has changed, come or gone after that revision, as far as compaction lets one tell.
struct UnchangedRange {
  std::string key, end;
  Revision since = 0;
};

struct PreparePart {  // answers a Vote
  std::string spec;
  std::shared_ptr<const TxnRequest> request = {};  // never null where it is encoded or executed
  std::vector<UnchangedRange> unchanged = {};
};
struct ApplyPartActions {  // answers a Settled for each
  std::string actions;
};
struct ForgetOutcomes {  // a bounded number of those whose ids were made before
  std::uint64_t before_ms = 0;
};
struct SetPrepareGate {  // no part is prepared for so long
  std::uint64_t id = 0;
  std::uint64_t closed_ms = 0;  // 0: it opens, and is refused if it has by itself
};
struct PartQuery {  // a Question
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
                         .blocked_by_corrupt_alarm = true}>,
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
std::uint64_t AddsBytes(const PreparePart& part);
void Need(const PreparePart& part, const State& state, store::ReadSet* reads);

Result<PartReply> Execute(const PreparePart& part, const Execution& run);
Result<PartReply> Execute(const ApplyPartActions& command, const Execution& run);
Result<PartReply> Execute(const ForgetOutcomes& forget, const Execution& run);
Result<PartReply> Execute(const SetPrepareGate& gate, const Execution& run);

}  // namespace quorate::coord
