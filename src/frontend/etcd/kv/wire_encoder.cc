#include "frontend/etcd/kv/wire_encoder.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <cstdint>
#include <ranges>
#include <span>
#include <string_view>

#include "base/check.h"
#include "base/limits/sliced_task.h"
#include "etcd/rpc.pb.h"

namespace quorate::frontend::etcd {
namespace {

using google::protobuf::io::CodedOutputStream;

// Every field here has a number below 16: its tag is one byte.
enum WireType : std::uint8_t { kVarint = 0, kLengthDelimited = 2 };
constexpr std::size_t kTagSize = 1;

// Fields of zero and of no length are left out, as proto3 does.
std::size_t NumberSize(std::int64_t number) {
  return number == 0 ? 0 : kTagSize + CodedOutputStream::VarintSize64(static_cast<std::uint64_t>(number));
}
std::size_t LengthDelimitedSize(std::size_t length) {
  return kTagSize + CodedOutputStream::VarintSize64(length) + length;
}
std::size_t BytesSize(std::size_t length) {
  return length == 0 ? 0 : LengthDelimitedSize(length);
}

std::size_t HeaderSize(const etcdserverpb::ResponseHeader& header) {
  return NumberSize(static_cast<std::int64_t>(header.cluster_id())) +
         NumberSize(static_cast<std::int64_t>(header.member_id())) + NumberSize(header.revision()) +
         NumberSize(static_cast<std::int64_t>(header.raft_term()));
}

// Appends fields that have exactly `size` bytes together.
class FieldWriter {
 public:
  FieldWriter(std::string* out, std::size_t size) {
    out->append(size, '\0');
    end_ = reinterpret_cast<std::uint8_t*>(out->data() + out->size());
    at_ = end_ - size;
  }
  ~FieldWriter() { CHECK(at_ == end_) << "the fields have another size than was counted"; }

  void Number(int field, std::int64_t number) {
    if (number == 0) return;
    Tag(field, kVarint);
    Varint(static_cast<std::uint64_t>(number));
  }
  void String(int field, const Bytes& bytes) {
    if (bytes.empty()) return;
    Open(field, bytes.size());
    at_ = CodedOutputStream::WriteRawToArray(bytes.data(), static_cast<int>(bytes.size()), at_);
  }
  // A message of `size` bytes follows.
  void Open(int field, std::size_t size) {
    Tag(field, kLengthDelimited);
    Varint(size);
  }
  void Header(const etcdserverpb::ResponseHeader& header) {
    using Fields = etcdserverpb::ResponseHeader;
    Open(etcdserverpb::RangeResponse::kHeaderFieldNumber, HeaderSize(header));
    Number(Fields::kClusterIdFieldNumber, static_cast<std::int64_t>(header.cluster_id()));
    Number(Fields::kMemberIdFieldNumber, static_cast<std::int64_t>(header.member_id()));
    Number(Fields::kRevisionFieldNumber, header.revision());
    Number(Fields::kRaftTermFieldNumber, static_cast<std::int64_t>(header.raft_term()));
  }

 private:
  void Tag(int field, WireType type) { *at_++ = static_cast<std::uint8_t>(field << 3 | type); }
  void Varint(std::uint64_t value) { at_ = CodedOutputStream::WriteVarint64ToArray(value, at_); }

  std::uint8_t* at_ = nullptr;
  std::uint8_t* end_ = nullptr;
};

std::size_t KeyValueSize(const store::KeyValue& kv) {
  return BytesSize(kv.key.size()) + NumberSize(kv.create_revision) + NumberSize(kv.mod_revision) +
         NumberSize(kv.version) + BytesSize(kv.value.size() + kv.unread_value_bytes) + NumberSize(kv.lease);
}

constexpr std::size_t kKeysPerEncodingStep = 64;

// As the repeated field of a range's answer.
std::size_t KeyValuesSize(std::span<const store::KeyValue> kvs) {
  std::size_t size = 0;
  for (const std::span<const store::KeyValue> step : kvs | std::views::chunk(kKeysPerEncodingStep)) {
    for (const store::KeyValue& kv : step) size += LengthDelimitedSize(KeyValueSize(kv));
    SlicedTask::CountWork(step.size());
  }
  return size;
}

void WriteKeyValue(int field, const store::KeyValue& kv, FieldWriter& writer) {
  writer.Open(field, KeyValueSize(kv));
  writer.String(mvccpb::KeyValue::kKeyFieldNumber, kv.key);
  writer.Number(mvccpb::KeyValue::kCreateRevisionFieldNumber, kv.create_revision);
  writer.Number(mvccpb::KeyValue::kModRevisionFieldNumber, kv.mod_revision);
  writer.Number(mvccpb::KeyValue::kVersionFieldNumber, kv.version);
  writer.String(mvccpb::KeyValue::kValueFieldNumber, kv.value);
  writer.Number(mvccpb::KeyValue::kLeaseFieldNumber, kv.lease);
}

void AppendKeyValues(int field, std::span<const store::KeyValue> kvs, std::string* encoded) {
  for (const std::span<const store::KeyValue> step : kvs | std::views::chunk(kKeysPerEncodingStep)) {
    const std::size_t size = KeyValuesSize(step);
    FieldWriter writer(encoded, size);
    for (const store::KeyValue& kv : step) WriteKeyValue(field, kv, writer);
    SlicedTask::CountWork(step.size() * kVisitWork + size / kBytesPerWork);
  }
}

void WriteCount(bool more, std::int64_t count, FieldWriter& writer) {
  writer.Number(etcdserverpb::RangeResponse::kMoreFieldNumber, more ? 1 : 0);
  writer.Number(etcdserverpb::RangeResponse::kCountFieldNumber, count);
}

std::int64_t TypeOf(const coord::WatchEvent& event) {
  return event.event.type == store::Event::Type::kDelete ? mvccpb::Event::DELETE : mvccpb::Event::PUT;
}

std::size_t EventSize(const coord::WatchEvent& event) {
  const std::size_t previous = event.prev_kv ? LengthDelimitedSize(KeyValueSize(*event.prev_kv)) : 0;
  return NumberSize(TypeOf(event)) + LengthDelimitedSize(KeyValueSize(event.event.kv)) + previous;
}

// ---- The responses of operations. Each BodySize is what AppendBody appends after the header.

std::span<const store::KeyValue> PreviousOf(const coord::PutResponse& put) {
  return put.prev_kv ? std::span(&*put.prev_kv, 1) : std::span<const store::KeyValue>();
}

std::size_t BodySize(const coord::RangeResponse& range) {
  return KeyValuesSize(range.kvs) + NumberSize(range.more ? 1 : 0) + NumberSize(range.count);
}

void AppendBody(const coord::RangeResponse& range, std::string* encoded) {
  AppendKeyValues(etcdserverpb::RangeResponse::kKvsFieldNumber, range.kvs, encoded);
  AppendRangeCount(range.more, range.count, encoded);
}

std::size_t BodySize(const coord::PutResponse& put) {
  return KeyValuesSize(PreviousOf(put));
}

void AppendBody(const coord::PutResponse& put, std::string* encoded) {
  AppendKeyValues(etcdserverpb::PutResponse::kPrevKvFieldNumber, PreviousOf(put), encoded);
}

std::size_t BodySize(const coord::DeleteRangeResponse& deletion) {
  return NumberSize(deletion.deleted) + KeyValuesSize(deletion.prev_kvs);
}

void AppendBody(const coord::DeleteRangeResponse& deletion, std::string* encoded) {
  using Fields = etcdserverpb::DeleteRangeResponse;
  FieldWriter(encoded, NumberSize(deletion.deleted)).Number(Fields::kDeletedFieldNumber, deletion.deleted);
  AppendKeyValues(Fields::kPrevKvsFieldNumber, deletion.prev_kvs, encoded);
}

template <class Response>
std::string EncodeWithHeader(const etcdserverpb::ResponseHeader& header, const Response& response) {
  std::string encoded;
  encoded.reserve(LengthDelimitedSize(HeaderSize(header)) + BodySize(response));
  AppendResponseHeader(header, &encoded);
  AppendBody(response, &encoded);
  return encoded;
}

// Whether the operation made a record, and so took a revision.
bool HasWritten(const coord::ResponseOp& operation) {
  if (const auto* deletion = std::get_if<coord::DeleteRangeResponse>(&operation)) return deletion->deleted > 0;
  if (const auto* nested = std::get_if<std::shared_ptr<const coord::TxnResponse>>(&operation)) {
    return std::ranges::any_of((*nested)->responses, HasWritten);
  }
  return std::holds_alternative<coord::PutResponse>(operation);
}

// Encodes the operations of a transaction in their order. Each has a header with only a revision. Before the first
// write, that is the revision with which the transaction began.
class TxnEncoder {
 public:
  TxnEncoder(const coord::TxnResponse& txn, Revision revision) : final_revision_(revision) {
    header_.set_revision(revision != 0 && std::ranges::any_of(txn.responses, HasWritten) ? revision - 1 : revision);
  }

  void Append(const etcdserverpb::ResponseHeader& header, const coord::TxnResponse& txn, std::string* encoded) {
    AppendResponseHeader(header, encoded);
    const std::int64_t succeeded = txn.succeeded ? 1 : 0;
    FieldWriter(encoded, NumberSize(succeeded)).Number(etcdserverpb::TxnResponse::kSucceededFieldNumber, succeeded);

    for (const coord::ResponseOp& operation : txn.responses) {
      const auto* nested = std::get_if<std::shared_ptr<const coord::TxnResponse>>(&operation);
      if (nested == nullptr && HasWritten(operation)) header_.set_revision(final_revision_);

      // The alternatives of a ResponseOp have the same order in both forms.
      const int field = etcdserverpb::ResponseOp::kResponseRangeFieldNumber + static_cast<int>(operation.index());
      std::visit([&](const auto& response) { AppendOperation(field, response, encoded); }, operation);
    }
  }

 private:
  // Appends the two prefixes before a response of `size` bytes.
  static void OpenOperation(int field, std::size_t size, std::string* encoded) {
    constexpr std::size_t kSpareBytes = 256;  // For further small operations.
    const std::size_t whole_size = LengthDelimitedSize(LengthDelimitedSize(size));
    if (encoded->size() + whole_size > encoded->capacity())
      encoded->reserve(encoded->size() + whole_size + kSpareBytes);

    FieldWriter writer(encoded, whole_size - size);
    writer.Open(etcdserverpb::TxnResponse::kResponsesFieldNumber, LengthDelimitedSize(size));
    writer.Open(field, size);
  }

  template <class Response>
  void AppendOperation(int field, const Response& response, std::string* encoded) {
    OpenOperation(field, LengthDelimitedSize(HeaderSize(header_)) + BodySize(response), encoded);
    AppendResponseHeader(header_, encoded);
    AppendBody(response, encoded);
  }

  void AppendOperation(int field, const std::shared_ptr<const coord::TxnResponse>& nested, std::string* encoded) {
    std::string inner;
    Append(etcdserverpb::ResponseHeader(), *nested, &inner);
    OpenOperation(field, inner.size(), encoded);
    encoded->append(inner);
    SlicedTask::CountWork(kCopyWork + inner.size() / kBytesPerWork);
  }

  const Revision final_revision_;
  etcdserverpb::ResponseHeader header_;
};

}  // namespace

std::string EncodeResponse(const etcdserverpb::ResponseHeader& header, const coord::RangeResponse& response) {
  return EncodeWithHeader(header, response);
}

std::string EncodeResponse(const etcdserverpb::ResponseHeader& header, const coord::DeleteRangeResponse& response) {
  return EncodeWithHeader(header, response);
}

std::string EncodeResponse(const etcdserverpb::ResponseHeader& header, const coord::TxnResponse& response) {
  std::string encoded;
  TxnEncoder(response, header.revision()).Append(header, response, &encoded);
  return encoded;
}

void AppendResponseHeader(const etcdserverpb::ResponseHeader& header, std::string* encoded) {
  FieldWriter(encoded, LengthDelimitedSize(HeaderSize(header))).Header(header);
}

void AppendRangeKeyValues(const std::vector<store::KeyValue>& kvs, std::string* encoded) {
  encoded->reserve(encoded->size() + KeyValuesSize(kvs));
  AppendKeyValues(etcdserverpb::RangeResponse::kKvsFieldNumber, kvs, encoded);
}

std::size_t EncodedSizeOf(const std::vector<store::KeyValue>& kvs) {
  return KeyValuesSize(kvs);
}

void AppendRangeCount(bool more, std::int64_t count, std::string* encoded) {
  FieldWriter writer(encoded, NumberSize(more) + NumberSize(count));
  WriteCount(more, count, writer);
}

std::string EncodeRangeStreamResponse(std::string_view range_response) {
  const std::size_t size = LengthDelimitedSize(range_response.size());
  std::string encoded;
  encoded.reserve(size);
  FieldWriter(&encoded, size - range_response.size())
      .Open(etcdserverpb::RangeStreamResponse::kRangeResponseFieldNumber, range_response.size());
  encoded.append(range_response);
  return encoded;
}

std::size_t EncodedSizeOf(const coord::WatchEvent& event) {
  return LengthDelimitedSize(EventSize(event));
}

WatchMessages EncodeWatchEvents(const std::string& frame, std::size_t fragment_bytes,
                                std::vector<coord::WatchEvent>* events) {
  WatchMessages messages(1);
  if (fragment_bytes == 0) {  // A growing string would copy the earlier values again.
    std::size_t size = frame.size();
    for (const coord::WatchEvent& event : *events) {
      SlicedTask::CountWork(1);
      size += EncodedSizeOf(event);
    }
    messages.back().reserve(size);
  }
  messages.back().append(frame);

  for (coord::WatchEvent& listed : *events) {
    const coord::WatchEvent event = std::move(listed);  // A million events must not be freed in one step.
    const std::size_t size = EncodedSizeOf(event);
    std::string& last = messages.back();
    if (fragment_bytes != 0 && last.size() > frame.size() && last.size() + size >= fragment_bytes) {
      // A field may come anywhere in a message, so the mark goes to the end.
      FieldWriter(&last, NumberSize(1)).Number(etcdserverpb::WatchResponse::kFragmentFieldNumber, 1);
      messages.push_back(frame);
    }
    AppendWatchEvent(event, &messages.back());
    SlicedTask::CountWork(kCopyWork + size / kBytesPerWork);
  }
  for (; !events->empty(); events->pop_back()) SlicedTask::CountWork(1);
  return messages;
}

void AppendWatchEvent(const coord::WatchEvent& event, std::string* encoded) {
  const std::size_t size = EventSize(event);
  FieldWriter writer(encoded, LengthDelimitedSize(size));
  writer.Open(etcdserverpb::WatchResponse::kEventsFieldNumber, size);
  writer.Number(mvccpb::Event::kTypeFieldNumber, TypeOf(event));
  WriteKeyValue(mvccpb::Event::kKvFieldNumber, event.event.kv, writer);
  if (event.prev_kv.has_value()) WriteKeyValue(mvccpb::Event::kPrevKvFieldNumber, *event.prev_kv, writer);
}

}  // namespace quorate::frontend::etcd
