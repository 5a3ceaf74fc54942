// Declares the rules, encoding, plans and execution of the key-value commands (coord/command_families.h).
#pragma once

#include <cstdint>
#include <tuple>

#include "base/result.h"
#include "coord/command_kind.h"
#include "coord/kv/types.h"

namespace quorate {
class Reader;
class Writer;
}  // namespace quorate
namespace quorate::store {
struct ReadSet;
}

namespace quorate::coord {

class BodyReader;
struct Execution;
struct State;
class KeyAccesses;

using KvKinds =
    Kinds<Kind<PutRequest, PutResponse,
               KindRules{.number = 1, .auth_rule = AuthRule::kKeyPermission, .blocked_by_corrupt_alarm = true}>,
          Kind<DeleteRangeRequest, DeleteRangeResponse,
               KindRules{.number = 2, .auth_rule = AuthRule::kKeyPermission, .blocked_by_corrupt_alarm = true}>,
          Kind<TxnRequest, TxnResponse,
               KindRules{.number = 3, .auth_rule = AuthRule::kAuthenticated, .blocked_by_corrupt_alarm = true}>,
          Kind<CompactRequest, CompactResponse,
               KindRules{.number = 4, .auth_rule = AuthRule::kAdmin, .blocked_by_corrupt_alarm = true}>,
          Kind<IncrementRequest, IncrementResponse,
               KindRules{.number = 49,
                         .auth_rule = AuthRule::kKeyPermission,
                         .level = kIncrementLevel,
                         .blocked_by_corrupt_alarm = true}>>;

template <>
inline constexpr auto kFields<CompactRequest> = std::tuple(&CompactRequest::revision);
template <>
inline constexpr auto kFields<IncrementRequest> = std::tuple(&IncrementRequest::key, &IncrementRequest::by);

void EncodeBody(const PutRequest& put, Writer* out);
void EncodeBody(const DeleteRangeRequest& erase, Writer* out);
void EncodeBody(const TxnRequest& txn, Writer* out);
void DecodeBody(BodyReader* in, PutRequest* put);
void DecodeBody(BodyReader* in, DeleteRangeRequest* erase);
void DecodeBody(BodyReader* in, TxnRequest* txn);
// Returns the key of an encoded PutRequest without decoding the rest.
std::string_view KeyOfPutBody(Reader* in);

void AddKeyAccesses(const PutRequest& put, KeyAccesses* accesses);
void AddKeyAccesses(const DeleteRangeRequest& erase, KeyAccesses* accesses);
void AddKeyAccesses(const TxnRequest& txn, KeyAccesses* accesses);
void AddKeyAccesses(const IncrementRequest& increment, KeyAccesses* accesses);

bool MayReadValues(const PutRequest& put);
bool MayReadValues(const DeleteRangeRequest& erase);
bool MayReadValues(const TxnRequest& txn);
bool MayReadValues(const IncrementRequest& increment);

bool MayBeLong(const DeleteRangeRequest& erase);
bool MayBeLong(const TxnRequest& txn);
std::uint64_t AddsBytes(const PutRequest& put);
std::uint64_t AddsBytes(const TxnRequest& txn);
std::uint64_t AddsBytes(const IncrementRequest& increment);

// Adds to `reads` the records that must be loaded from disk before the command can be applied.
void Need(const PutRequest& put, const State& state, store::ReadSet* reads);
void Need(const DeleteRangeRequest& erase, const State& state, store::ReadSet* reads);
void Need(const TxnRequest& txn, const State& state, store::ReadSet* reads);
void Need(const IncrementRequest& increment, const State& state, store::ReadSet* reads);

Result<PutResponse> Execute(const PutRequest& put, const Execution& run);
Result<DeleteRangeResponse> Execute(const DeleteRangeRequest& erase, const Execution& run);
Result<TxnResponse> Execute(const TxnRequest& txn, const Execution& run);
Result<CompactResponse> Execute(const CompactRequest& compact, const Execution& run);
Result<IncrementResponse> Execute(const IncrementRequest& increment, const Execution& run);

}  // namespace quorate::coord
