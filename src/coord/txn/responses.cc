// Encodes the responses of a branch. The bytes are stored on disk, in intents and outcomes.
#include <memory>
#include <utility>

#include "coord/fields.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {
namespace {

enum class ResponseKind : std::uint8_t { kRange = 1, kPut = 2, kDeleteRange = 3, kTxn = 4 };

void PutKeyValue(const store::KeyValue& kv, Writer* out) {
  out->PutBytes(kv.key.view());
  out->PutBytes(kv.value.view());
  for (const std::int64_t number : {kv.create_revision, kv.mod_revision, kv.version, kv.lease}) out->PutSigned(number);
}

void PutKeyValues(const std::vector<store::KeyValue>& kvs, Writer* out) {
  out->PutVarint(kvs.size());
  for (const store::KeyValue& kv : kvs) PutKeyValue(kv, out);
}

void PutResponses(const std::vector<ResponseOp>& responses, Writer* out) {
  out->PutVarint(responses.size());
  for (const ResponseOp& response : responses) {
    if (const auto* range = std::get_if<RangeResponse>(&response)) {
      EncodeField(ResponseKind::kRange, out);
      PutKeyValues(range->kvs, out);
      out->PutBool(range->more);
      out->PutSigned(range->count);
    } else if (const auto* put = std::get_if<PutResponse>(&response)) {
      EncodeField(ResponseKind::kPut, out);
      out->PutBool(put->prev_kv.has_value());
      if (put->prev_kv) PutKeyValue(*put->prev_kv, out);
    } else if (const auto* erased = std::get_if<DeleteRangeResponse>(&response)) {
      EncodeField(ResponseKind::kDeleteRange, out);
      out->PutSigned(erased->deleted);
      PutKeyValues(erased->prev_kvs, out);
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
    return revision == 0 ? write_revision : revision;
  }
  store::KeyValue GetKeyValue() {
    return {in.GetShared(), in.GetShared(), GetRevision(), GetRevision(), in.GetSigned(), in.GetSigned()};
  }
  std::vector<store::KeyValue> GetKeyValues() {
    std::vector<store::KeyValue> kvs;
    for (std::size_t left = in.GetCount(); left > 0 && in.ok(); --left) kvs.push_back(GetKeyValue());
    return kvs;
  }
  ResponseOp GetResponse(std::size_t depth) {
    switch (static_cast<ResponseKind>(in.Get8())) {
      case ResponseKind::kRange:
        return RangeResponse{GetKeyValues(), in.GetBool(), in.GetSigned()};
      case ResponseKind::kPut:
        return in.GetBool() ? PutResponse{GetKeyValue()} : PutResponse{};
      case ResponseKind::kDeleteRange:
        return DeleteRangeResponse{in.GetSigned(), GetKeyValues()};
      case ResponseKind::kTxn:
        return std::make_shared<const TxnResponse>(TxnResponse{in.GetBool(), GetResponses(depth + 1)});
    }
    in.Fail();
    return {};
  }
  std::vector<ResponseOp> GetResponses(std::size_t depth) {
    if (depth > kTxnDepthMax) in.Fail();
    std::vector<ResponseOp> all;
    for (std::size_t left = in.GetCount(); left > 0 && in.ok(); --left) all.push_back(GetResponse(depth));
    return all;
  }

  BodyReader in;
  Revision write_revision;
};

}  // namespace

std::string EncodeResponses(const std::vector<ResponseOp>& responses) {
  Writer out;
  PutResponses(responses, &out);
  return std::move(out).Take();
}

std::optional<std::vector<ResponseOp>> DecodeResponses(std::string_view bytes, Revision write_revision) {
  const Bytes memory = Bytes::Copy(bytes);
  ResponseReader reader{BodyReader(memory), write_revision};
  std::vector<ResponseOp> all = reader.GetResponses(1);
  return reader.in.Done() ? std::optional(std::move(all)) : std::nullopt;
}

}  // namespace quorate::coord::cross_space
