// Encodes the requests that have flags or nest: puts, deletions, ranges and transactions. The bytes are stored on disk
// (docs/dev/disk-format.md).
#include <cstddef>
#include <memory>
#include <variant>
#include <vector>

#include "coord/fields.h"
#include "coord/kv/commands.h"

namespace quorate::coord {
namespace {

enum class OpKind : std::uint8_t { kEmpty = 0, kRange = 1, kPut = 2, kDeleteRange = 3, kTxn = 4 };

constexpr std::uint8_t kFlagPrevKv = 1;
constexpr std::uint8_t kFlagIgnoreValue = 2;
constexpr std::uint8_t kFlagIgnoreLease = 4;
constexpr std::uint8_t kFlagKeysOnly = 1;
constexpr std::uint8_t kFlagCountOnly = 2;

std::uint8_t Flag(bool set, std::uint8_t flag) {
  return set ? flag : 0;
}

std::uint8_t GetFlags(BodyReader* in, std::uint8_t known) {
  const std::uint8_t flags = in->Get8();
  if ((flags & ~known) != 0) in->Fail();
  return flags;
}

void EncodeOp(const RangeRequest& range, Writer* out) {
  out->Put8(static_cast<std::uint8_t>(OpKind::kRange));
  out->Put8(Flag(range.keys_only, kFlagKeysOnly) | Flag(range.count_only, kFlagCountOnly));
  out->PutBytes(range.key);
  out->PutBytes(range.end);
  out->PutSigned(range.limit);
  out->PutSigned(range.revision);
  out->Put8(static_cast<std::uint8_t>(range.order));
  out->Put8(static_cast<std::uint8_t>(range.target));
  out->PutSigned(range.min_mod);
  out->PutSigned(range.max_mod);
  out->PutSigned(range.min_create);
  out->PutSigned(range.max_create);
}
void EncodeOp(const PutRequest& put, Writer* out) {
  out->Put8(static_cast<std::uint8_t>(OpKind::kPut));
  EncodeBody(put, out);
}
void EncodeOp(const DeleteRangeRequest& erase, Writer* out) {
  out->Put8(static_cast<std::uint8_t>(OpKind::kDeleteRange));
  EncodeBody(erase, out);
}
void EncodeOp(const std::shared_ptr<const TxnRequest>& nested, Writer* out) {
  out->Put8(static_cast<std::uint8_t>(nested ? OpKind::kTxn : OpKind::kEmpty));
  if (nested) EncodeBody(*nested, out);
}
void EncodeOps(const std::vector<RequestOp>& ops, Writer* out) {
  out->PutVarint(ops.size());
  for (const RequestOp& op : ops) std::visit([out](const auto& request) { EncodeOp(request, out); }, op);
}

// Sort options and compare operators come from the client and are decoded without validation. CheckTxn and apply
// validate them, so that a client's mistake is reported as an invalid request and not as a damaged log entry.
void DecodeRange(BodyReader* in, RangeRequest* range) {
  const std::uint8_t flags = GetFlags(in, kFlagKeysOnly | kFlagCountOnly);
  range->keys_only = (flags & kFlagKeysOnly) != 0;
  range->count_only = (flags & kFlagCountOnly) != 0;
  range->key = in->GetBytes();
  range->end = in->GetBytes();
  range->limit = in->GetSigned();
  range->revision = in->GetSigned();
  range->order = static_cast<RangeRequest::SortOrder>(in->Get8());
  range->target = static_cast<RangeRequest::SortTarget>(in->Get8());
  range->min_mod = in->GetSigned();
  range->max_mod = in->GetSigned();
  range->min_create = in->GetSigned();
  range->max_create = in->GetSigned();
}
void DecodeCompare(BodyReader* in, Compare* compare) {
  compare->result = static_cast<Compare::Result>(in->Get8());
  compare->target = static_cast<Compare::Target>(in->Get8());
  compare->key = in->GetBytes();
  compare->end = in->GetBytes();
  compare->number = in->GetSigned();
  compare->value = in->GetBytes();
}

void DecodeTxn(BodyReader* in, TxnRequest* txn, std::size_t depth);
// Grows `ops` one element at a time, so that a forged count cannot allocate more memory than the input justifies.
void DecodeOps(BodyReader* in, std::vector<RequestOp>* ops, std::size_t depth) {
  const std::size_t count = in->GetCount();
  for (std::size_t i = 0; i < count && in->ok(); ++i) {
    RequestOp& op = ops->emplace_back();
    switch (static_cast<OpKind>(in->Get8())) {
      case OpKind::kEmpty:
        op.emplace<std::shared_ptr<const TxnRequest>>();
        break;
      case OpKind::kRange:
        DecodeRange(in, &op.emplace<RangeRequest>());
        break;
      case OpKind::kPut:
        DecodeBody(in, &op.emplace<PutRequest>());
        break;
      case OpKind::kDeleteRange:
        DecodeBody(in, &op.emplace<DeleteRangeRequest>());
        break;
      case OpKind::kTxn: {
        auto nested = std::make_shared<TxnRequest>();
        DecodeTxn(in, nested.get(), depth + 1);
        op = std::shared_ptr<const TxnRequest>(std::move(nested));
        break;
      }
      default:
        in->Fail();
    }
  }
}
void DecodeTxn(BodyReader* in, TxnRequest* txn, std::size_t depth) {
  if (depth > kTxnDepthMax) return in->Fail();
  const std::size_t compares = in->GetCount(6);
  for (std::size_t i = 0; i < compares && in->ok(); ++i) DecodeCompare(in, &txn->compares.emplace_back());
  DecodeOps(in, &txn->success, depth);
  DecodeOps(in, &txn->failure, depth);
}

}  // namespace

void EncodeBody(const PutRequest& put, Writer* out) {
  out->Put8(Flag(put.prev_kv, kFlagPrevKv) | Flag(put.ignore_value, kFlagIgnoreValue) |
            Flag(put.ignore_lease, kFlagIgnoreLease));
  out->PutBytes(put.key);
  out->PutBytes(put.value.view());
  out->PutSigned(put.lease);
}
void EncodeBody(const DeleteRangeRequest& erase, Writer* out) {
  out->Put8(Flag(erase.prev_kv, kFlagPrevKv));
  out->PutBytes(erase.key);
  out->PutBytes(erase.end);
}
void EncodeBody(const TxnRequest& txn, Writer* out) {
  out->PutVarint(txn.compares.size());
  for (const Compare& compare : txn.compares) {
    out->Put8(static_cast<std::uint8_t>(compare.result));
    out->Put8(static_cast<std::uint8_t>(compare.target));
    out->PutBytes(compare.key);
    out->PutBytes(compare.end);
    out->PutSigned(compare.number);
    out->PutBytes(compare.value);
  }
  EncodeOps(txn.success, out);
  EncodeOps(txn.failure, out);
}

void DecodeBody(BodyReader* in, PutRequest* put) {
  const std::uint8_t flags = GetFlags(in, kFlagPrevKv | kFlagIgnoreValue | kFlagIgnoreLease);
  put->prev_kv = (flags & kFlagPrevKv) != 0;
  put->ignore_value = (flags & kFlagIgnoreValue) != 0;
  put->ignore_lease = (flags & kFlagIgnoreLease) != 0;
  put->key = in->GetBytes();
  put->value = in->GetShared();
  put->lease = in->GetSigned();
}
std::string_view KeyOfPutBody(Reader* in) {
  in->Get8();  // Skips the flags.
  return in->GetBytes();
}
void DecodeBody(BodyReader* in, DeleteRangeRequest* erase) {
  erase->prev_kv = GetFlags(in, kFlagPrevKv) != 0;
  erase->key = in->GetBytes();
  erase->end = in->GetBytes();
}
void DecodeBody(BodyReader* in, TxnRequest* txn) {
  DecodeTxn(in, txn, 1);
}

}  // namespace quorate::coord
