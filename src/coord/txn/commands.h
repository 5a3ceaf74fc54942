// The commands by which a space takes part in transactions across spaces: their bodies, rules and execution
// (coord/families.h). What stands in their strings: coord/txn/messages.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "base/result.h"
#include "coord/cluster/types.h"
#include "coord/kind.h"
#include "coord/kv/commands.h"

namespace quorate::coord {

// A compare: no key of [key, end) has changed, come or gone after that revision, as far as compaction lets one tell.
struct Unchanged {
  std::string key, end;
  Revision since = 0;
};

struct PreparePart {  // answers a Vote
  std::string spec;
  std::shared_ptr<const TxnRequest> request = {};  // never null where it is encoded or executed
  std::vector<Unchanged> unchanged = {};
};
struct ApplyPartActions {  // answers a Settled for each
  std::string steps;
};
struct ForgetOutcomes {  // a bounded number of those whose ids were made before
  std::uint64_t before_ms = 0;
};
struct SetGate {  // no part is prepared for so long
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
using SettlingKind =
    Kind<Body, PartReply, KindRules{.number = kNumber, .caller = Caller::kServer, .level = kTransactionsLevel}>;
using TransactionKinds = Kinds<
    Kind<PreparePart, PartReply,
         KindRules{.number = 70, .caller = Caller::kUser, .level = kTransactionsLevel, .needs_agreeing_members = true}>,
    SettlingKind<ApplyPartActions, 71>, SettlingKind<ForgetOutcomes, 72>, SettlingKind<SetGate, 73>>;

template <>
inline constexpr auto kFields<Unchanged> = std::tuple(&Unchanged::key, &Unchanged::end, &Unchanged::since);
template <>
inline constexpr auto kFields<ApplyPartActions> = std::tuple(&ApplyPartActions::steps);
template <>
inline constexpr auto kFields<ForgetOutcomes> = std::tuple(&ForgetOutcomes::before_ms);
template <>
inline constexpr auto kFields<SetGate> = std::tuple(&SetGate::id, &SetGate::closed_ms);
template <>
inline constexpr auto kFields<PartQuery> = std::tuple(&PartQuery::bytes);
template <>
inline constexpr auto kFields<PartReply> = std::tuple(&PartReply::bytes);

void EncodeBody(const PreparePart& part, Writer* out);
void DecodeBody(BodyReader* in, PreparePart* part);
void AddTouches(const PreparePart& part, Touches* touches);
std::uint64_t AddsBytes(const PreparePart& part);
void Need(const PreparePart& part, const State& state, store::ReadSet* reads);

Result<PartReply> Execute(const PreparePart& part, const Execution& run);
Result<PartReply> Execute(const ApplyPartActions& command, const Execution& run);
Result<PartReply> Execute(const ForgetOutcomes& forget, const Execution& run);
Result<PartReply> Execute(const SetGate& gate, const Execution& run);

}  // namespace quorate::coord
