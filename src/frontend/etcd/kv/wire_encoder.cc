#include "frontend/etcd/kv/wire_encoder.h"

#include <google/protobuf/io/coded_stream.h>

#include <cstdint>
#include <string_view>

#include "base/check.h"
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

// As the repeated field of a range's answer.
std::size_t KeyValuesSize(const std::vector<store::KeyValue>& kvs) {
  std::size_t size = 0;
  for (const store::KeyValue& kv : kvs) size += LengthDelimitedSize(KeyValueSize(kv));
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

void WriteKeyValues(const std::vector<store::KeyValue>& kvs, FieldWriter& writer) {
  for (const store::KeyValue& kv : kvs) WriteKeyValue(etcdserverpb::RangeResponse::kKvsFieldNumber, kv, writer);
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

}  // namespace

std::string EncodeRangeResponse(const etcdserverpb::ResponseHeader& header, const coord::RangeResponse& response) {
  std::string encoded;
  FieldWriter writer(&encoded, LengthDelimitedSize(HeaderSize(header)) + KeyValuesSize(response.kvs) +
                                   NumberSize(response.more) + NumberSize(response.count));
  writer.Header(header);
  WriteKeyValues(response.kvs, writer);
  WriteCount(response.more, response.count, writer);
  return encoded;
}

void AppendResponseHeader(const etcdserverpb::ResponseHeader& header, std::string* encoded) {
  FieldWriter(encoded, LengthDelimitedSize(HeaderSize(header))).Header(header);
}

void AppendRangeKeyValues(const std::vector<store::KeyValue>& kvs, std::string* encoded) {
  FieldWriter writer(encoded, KeyValuesSize(kvs));
  WriteKeyValues(kvs, writer);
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

void AppendWatchEvent(const coord::WatchEvent& event, std::string* encoded) {
  const std::size_t size = EventSize(event);
  FieldWriter writer(encoded, LengthDelimitedSize(size));
  writer.Open(etcdserverpb::WatchResponse::kEventsFieldNumber, size);
  writer.Number(mvccpb::Event::kTypeFieldNumber, TypeOf(event));
  WriteKeyValue(mvccpb::Event::kKvFieldNumber, event.event.kv, writer);
  if (event.prev_kv.has_value()) WriteKeyValue(mvccpb::Event::kPrevKvFieldNumber, *event.prev_kv, writer);
}

}  // namespace quorate::frontend::etcd
