#include "store/record.h"

#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/crc32c.h"

namespace quorate::store {
namespace {

constexpr std::uint8_t kEtcdFormat = 1;
constexpr std::uint8_t kModelFormat = 2;
constexpr std::uint8_t kPut = 0;
constexpr std::uint8_t kTombstone = 1;
constexpr std::uint8_t kPutApart = 2;

std::size_t HeaderSize(std::string_view key, Revision revision, const ModelPart& part) {
  const std::size_t more = part.model == Model::kEtcd ? 0 : 1 + VarintSize(part.own.size()) + part.own.size();
  return 2 + VarintSize(static_cast<std::uint64_t>(revision)) + VarintSize(key.size()) + key.size() + more;
}

void PutHeader(Writer& w, std::uint8_t kind, std::string_view key, Revision revision, const ModelPart& part) {
  const bool etcd = part.model == Model::kEtcd;
  CHECK(!etcd || part.own.empty()) << "etcd's model has no bytes of its own";
  w.Put8(etcd ? kEtcdFormat : kModelFormat);
  w.Put8(kind);
  if (!etcd) w.Put8(static_cast<std::uint8_t>(part.model));
  w.PutVarint(static_cast<std::uint64_t>(revision));
  w.PutBytes(key);
  if (!etcd) w.PutBytes(part.own);
}

struct Header {
  std::uint8_t kind = 0;
  Model model = Model::kEtcd;
  Revision revision = 0;
  std::string_view key;
  std::string_view own;
};

// False: of an unknown format or model, or etcd's model in a format that is not its own. Whether the bytes were enough
// the reader knows.
bool GetHeader(Reader& r, Header* header) {
  const std::uint8_t format = r.Get8();
  header->kind = r.Get8();
  if (format != kEtcdFormat) {
    const std::uint8_t model = r.Get8();
    if (format != kModelFormat || model == 0 || model >= kModels) return false;
    header->model = static_cast<Model>(model);
  }
  header->revision = static_cast<Revision>(r.GetVarint());
  header->key = r.GetBytes();
  if (format != kEtcdFormat) header->own = r.GetBytes();
  return true;
}

// REQUIRES `record` to be new.
bool Decode(const Bytes& encoded, Record* record) {
  Reader r(encoded.view());
  Header header;
  if (!GetHeader(r, &header) || header.kind > kTombstone) return false;
  KeyValue& kv = record->kv;
  record->model = header.model;
  kv.mod_revision = header.revision;
  kv.key = encoded.SliceOf(header.key);
  if (!header.own.empty()) kv.own = encoded.SliceOf(header.own);
  record->tombstone = header.kind == kTombstone;
  if (record->tombstone) return r.Done();
  kv.create_revision = kv.mod_revision - static_cast<Revision>(r.GetVarint());
  kv.version = static_cast<std::int64_t>(r.GetVarint());
  kv.lease = r.GetSigned();
  kv.value = encoded.SliceOf(r.rest());
  return r.ok();
}

}  // namespace

EncodedRecordKey::EncodedRecordKey(RecordKey key) {
  StoreOrdered64(static_cast<std::uint64_t>(key.revision), bytes_.data());
  StoreOrdered64(key.sub, bytes_.data() + sizeof(std::uint64_t));
}

[[gnu::flatten]] RecordKey DecodeRecordKey(std::string_view encoded) {
  CHECK(encoded.size() == kRecordKeySize) << "a record key of " << encoded.size() << " bytes";
  Reader r(encoded);
  RecordKey key;
  key.revision = static_cast<Revision>(r.GetOrdered64());
  key.sub = static_cast<std::uint32_t>(r.GetOrdered64());
  return key;
}

std::size_t PutHeaderSize(std::string_view key, Revision create, Revision revision, std::int64_t version,
                          std::int64_t lease, const ModelPart& part) {
  return HeaderSize(key, revision, part) + VarintSize(static_cast<std::uint64_t>(revision - create)) +
         VarintSize(static_cast<std::uint64_t>(version)) + VarintSize(Zigzag(lease));
}

Bytes EncodePut(std::string_view key, std::string_view value, Revision create, Revision revision, std::int64_t version,
                std::int64_t lease, const ModelPart& part) {
  // The record stays in memory as long as it is retained, so its buffer is of its size and no larger.
  return EncodeBytes(PutHeaderSize(key, create, revision, version, lease, part) + value.size(), [&](Writer& w) {
    PutHeader(w, kPut, key, revision, part);
    w.PutVarint(static_cast<std::uint64_t>(revision - create));
    w.PutVarint(static_cast<std::uint64_t>(version));
    w.PutSigned(lease);
    w.PutRaw(value);
  });
}

Bytes EncodeTombstone(std::string_view key, Revision revision, const ModelPart& part) {
  Writer w;
  PutHeader(w, kTombstone, key, revision, part);
  return std::move(w).TakeBytes();
}

[[gnu::flatten]] std::optional<Record> DecodeRecord(const Bytes& encoded) {
  std::optional<Record> record(std::in_place);
  if (!Decode(encoded, &*record)) record.reset();
  return record;
}

[[gnu::flatten]] KeyValue MustDecodePut(const Bytes& encoded) {
  Record record;
  CHECK(Decode(encoded, &record) && !record.tombstone)
      << "a live key's record of " << encoded.size() << " bytes is not a put";
  return std::move(record.kv);
}

std::string EncodeRow(const Bytes& record) {
  const std::string_view whole = record.view();
  const Bytes value = ApartValue(record);
  if (value.empty()) return std::string(whole);

  Writer w;
  PutRowOfApartValue(whole, value.size(), Crc32c(value.view()), &w);
  return std::move(w).Take();
}

void PutRowOfApartValue(std::string_view record, std::size_t value_size, std::uint32_t value_crc, Writer* out) {
  const std::size_t kind_at = out->size() + 1;
  out->PutRaw(record.substr(0, record.size() - value_size));
  out->data()[kind_at] = static_cast<char>(kPutApart);
  out->Put32(value_crc);
  out->PutVarint(value_size);
}

Bytes ApartValue(const Bytes& record) {
  if (record.size() <= kInlineValueMax) return {};
  // As DecodeRecord, for the value alone: every record passes here more than once.
  Reader r(record.view());
  Header header;
  const bool known = GetHeader(r, &header);
  if (header.kind == kPut) {
    for (int i = 0; i < 3; ++i) r.GetVarint();
  }
  CHECK(known && r.ok()) << "a record of " << record.size() << " bytes is malformed";
  return r.rest().size() > kInlineValueMax ? record.SliceOf(r.rest()) : Bytes();
}

[[gnu::flatten]] std::optional<RecordRow> DecodeRow(std::string_view encoded) {
  Reader r(encoded);
  Header header;
  if (!GetHeader(r, &header) || header.kind > kPutApart) return std::nullopt;
  RecordRow row;
  row.revision = header.revision;
  row.key = header.key;
  row.model = header.model;
  row.own = header.own;
  row.tombstone = header.kind == kTombstone;
  row.apart = header.kind == kPutApart;
  row.record_size = encoded.size();
  if (row.tombstone) return r.Done() ? std::optional<RecordRow>(row) : std::nullopt;
  row.create = row.revision - static_cast<Revision>(r.GetVarint());
  row.version = static_cast<std::int64_t>(r.GetVarint());
  row.lease = r.GetSigned();
  if (row.apart) {
    const std::size_t before = encoded.size() - r.rest().size();
    row.value_crc = r.Get32();
    row.value_size = r.GetVarint();
    row.record_size = before + row.value_size;
    return r.Done() ? std::optional<RecordRow>(row) : std::nullopt;
  }
  row.value = r.rest();
  return r.ok() ? std::optional<RecordRow>(row) : std::nullopt;
}

Model ModelOf(std::string_view row) {
  return row[0] == kEtcdFormat ? Model::kEtcd : static_cast<Model>(row[2]);
}

Status WhyUnread(RecordKey key, std::string_view row) {
  std::string text = "the record at revision " + std::to_string(key.revision) + "." + std::to_string(key.sub);
  const auto number = [row](std::size_t at) { return static_cast<std::uint8_t>(at < row.size() ? row[at] : 0); };
  if (number(0) == kModelFormat && number(2) >= kModels) {
    // Not DATA_LOSS: nothing is to be moved out of the way.
    text += " is of data model " + std::to_string(number(2)) + ", which this build does not know";
    return Status::FailedPrecondition(text + ": use the build that wrote it, or a newer one");
  }
  return Status::DataLoss(text + " is damaged or of a newer format");
}

Result<Bytes> JoinRecord(std::string_view encoded, const Bytes& value) {
  const std::optional<RecordRow> row = DecodeRow(encoded);
  if (!row) return Status::DataLoss("a record of " + std::to_string(encoded.size()) + " bytes is damaged");
  if (!row->apart) return Bytes::Copy(encoded);
  if (value.size() != row->value_size || Crc32c(value.view()) != row->value_crc) {
    return Status::DataLoss("the value at revision " + std::to_string(row->revision) + " is damaged: " +
                            std::to_string(value.size()) + " bytes, written were " + std::to_string(row->value_size));
  }
  return EncodePut(row->key, value.view(), row->create, row->revision, row->version, row->lease,
                   {row->model, row->own});
}

}  // namespace quorate::store
