// The encoding of what a branch answers. It is on disk, in kept outcomes.
#include <memory>
#include <utility>

#include "coord/fields.h"
#include "coord/txn/messages.h"

namespace quorate::coord::across {
namespace {

enum class ResponseKind : std::uint8_t { kRange = 1, kPut = 2, kDeleteRange = 3, kTxn = 4 };

void PutPair(const store::KeyValue& kv, Writer* out) {
  out->PutBytes(kv.key.view());
  out->PutBytes(kv.value.view());
  for (const std::int64_t number : {kv.create_revision, kv.mod_revision, kv.version, kv.lease}) out->PutSigned(number);
}

void PutPairs(const std::vector<store::KeyValue>& kvs, Writer* out) {
  out->PutVarint(kvs.size());
  for (const store::KeyValue& kv : kvs) PutPair(kv, out);
}

void PutResponses(const std::vector<ResponseOp>& responses, Writer* out) {
  out->PutVarint(responses.size());
  for (const ResponseOp& response : responses) {
    if (const auto* range = std::get_if<RangeResponse>(&response)) {
      EncodeField(ResponseKind::kRange, out);
      PutPairs(range->kvs, out);
      out->PutBool(range->more);
      out->PutSigned(range->count);
    } else if (const auto* put = std::get_if<PutResponse>(&response)) {
      EncodeField(ResponseKind::kPut, out);
      out->PutBool(put->prev_kv.has_value());
      if (put->prev_kv) PutPair(*put->prev_kv, out);
    } else if (const auto* erased = std::get_if<DeleteRangeResponse>(&response)) {
      EncodeField(ResponseKind::kDeleteRange, out);
      out->PutSigned(erased->deleted);
      PutPairs(erased->prev_kvs, out);
    } else {
      const TxnResponse& nested = *std::get<std::shared_ptr<const TxnResponse>>(response);
      EncodeField(ResponseKind::kTxn, out);
      out->PutBool(nested.succeeded);
      PutResponses(nested.responses, out);
    }
  }
}

struct ResponseReader {
  Revision GetRevision() {
    const Revision revision = in.GetSigned();
    return revision == 0 ? written : revision;
  }
  store::KeyValue GetPair() {
    return {in.GetShared(), in.GetShared(), GetRevision(), GetRevision(), in.GetSigned(), in.GetSigned()};
  }
  std::vector<store::KeyValue> GetPairs() {
    std::vector<store::KeyValue> kvs;
    for (std::size_t left = in.GetCount(); left > 0 && in.ok(); --left) kvs.push_back(GetPair());
    return kvs;
  }
  ResponseOp GetOne(std::size_t depth) {
    switch (static_cast<ResponseKind>(in.Get8())) {
      case ResponseKind::kRange:
        return RangeResponse{GetPairs(), in.GetBool(), in.GetSigned()};
      case ResponseKind::kPut:
        return in.GetBool() ? PutResponse{GetPair()} : PutResponse{};
      case ResponseKind::kDeleteRange:
        return DeleteRangeResponse{in.GetSigned(), GetPairs()};
      case ResponseKind::kTxn:
        return std::make_shared<const TxnResponse>(TxnResponse{in.GetBool(), GetAll(depth + 1)});
    }
    in.Fail();
    return {};
  }
  std::vector<ResponseOp> GetAll(std::size_t depth) {
    if (depth > kTxnDepthMax) in.Fail();
    std::vector<ResponseOp> all;
    for (std::size_t left = in.GetCount(); left > 0 && in.ok(); --left) all.push_back(GetOne(depth));
    return all;
  }

  BodyReader in;
  Revision written;
};

}  // namespace

std::string EncodeResponses(const std::vector<ResponseOp>& responses) {
  Writer out;
  PutResponses(responses, &out);
  return std::move(out).Take();
}

std::optional<std::vector<ResponseOp>> DecodeResponses(std::string_view bytes, Revision written) {
  const Bytes memory = Bytes::Copy(bytes);
  ResponseReader reader{BodyReader(memory), written};
  std::vector<ResponseOp> all = reader.GetAll(1);
  return reader.in.Done() ? std::optional(std::move(all)) : std::nullopt;
}

}  // namespace quorate::coord::across
