// Encodes a struct as the sequence of the fields that its kFields specialization lists. The type of a field determines
// its encoding. Only bodies with flags or nested transactions define their own EncodeBody and DecodeBody.
//
// The encoded bytes are stored on disk, so the encoding of a type must never change. The functions may be called from
// any thread.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <type_traits>
#include <vector>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/ids.h"
#include "coord/command_kind.h"

namespace quorate::coord {

// A Reader that can return a value as a slice of its input, so that large values are not copied.
class BodyReader : public Reader {
 public:
  explicit BodyReader(const Bytes& memory) : Reader(memory.view()), memory_(&memory) {}
  explicit BodyReader(std::string_view input) : Reader(input) {}  // GetShared then copies.
  Bytes GetShared() { return memory_ != nullptr ? memory_->SliceOf(GetBytes()) : Bytes::Copy(GetBytes()); }

 private:
  const Bytes* memory_ = nullptr;
};

template <class Body>
void EncodeFields(const Body& body, Writer* out);
template <class Body>
void DecodeFields(BodyReader* in, Body* body);

inline void EncodeField(bool field, Writer* out) {
  out->PutBool(field);
}
inline void EncodeField(std::int64_t field, Writer* out) {
  out->PutSigned(field);
}
inline void EncodeField(std::int32_t field, Writer* out) {
  out->PutSigned(field);
}
inline void EncodeField(std::uint64_t field, Writer* out) {
  out->PutVarint(field);
}
inline void EncodeField(std::uint32_t field, Writer* out) {
  out->PutVarint(field);
}
inline void EncodeField(const std::string& field, Writer* out) {
  out->PutBytes(field);
}
template <class Tag>
void EncodeField(Id<Tag> field, Writer* out) {
  out->PutId(field);
}
template <class Field>
  requires(std::is_enum_v<Field> || std::is_aggregate_v<Field>)
void EncodeField(const Field& field, Writer* out);
template <class Field>
void EncodeField(const std::vector<Field>& fields, Writer* out) {
  out->PutVarint(fields.size());
  for (const Field& field : fields) EncodeField(field, out);
}
template <class Field>
  requires(std::is_enum_v<Field> || std::is_aggregate_v<Field>)
void EncodeField(const Field& field, Writer* out) {
  if constexpr (std::is_enum_v<Field>) {
    static_assert(sizeof field == 1);
    out->Put8(static_cast<std::uint8_t>(field));
  } else {
    EncodeFields(field, out);
  }
}

inline void DecodeField(BodyReader* in, bool* field) {
  *field = in->GetBool();
}
inline void DecodeField(BodyReader* in, std::int64_t* field) {
  *field = in->GetSigned();
}
inline void DecodeField(BodyReader* in, std::int32_t* field) {
  const std::int64_t value = in->GetSigned();
  *field = static_cast<std::int32_t>(value);
  if (*field != value) in->Fail();
}
inline void DecodeField(BodyReader* in, std::uint64_t* field) {
  *field = in->GetVarint();
}
inline void DecodeField(BodyReader* in, std::uint32_t* field) {
  const std::uint64_t value = in->GetVarint();
  if (value > UINT32_MAX) return in->Fail();
  *field = static_cast<std::uint32_t>(value);
}
inline void DecodeField(BodyReader* in, std::string* field) {
  *field = in->GetBytes();
}
template <class Tag>
void DecodeField(BodyReader* in, Id<Tag>* field) {
  *field = in->GetId<Id<Tag>>();
}
// Grows the vector one element at a time, so that a forged count cannot allocate more memory than the input justifies.
template <class Field>
void DecodeField(BodyReader* in, std::vector<Field>* fields) {
  const std::size_t count = in->GetCount();
  for (std::size_t i = 0; i < count && in->ok(); ++i) DecodeField(in, &fields->emplace_back());
}
template <class Field>
  requires(std::is_enum_v<Field> || std::is_aggregate_v<Field>)
void DecodeField(BodyReader* in, Field* field) {
  if constexpr (std::is_enum_v<Field>) {
    static_assert(sizeof *field == 1);
    *field = static_cast<Field>(in->Get8());
  } else {
    DecodeFields(in, field);
  }
}

template <class Body>
void EncodeFields(const Body& body, Writer* out) {
  static_assert(std::is_empty_v<Body> || std::tuple_size_v<decltype(kFields<Body>)> != 0, "what is encoded of it?");
  std::apply([&](auto... field) { (EncodeField(body.*field, out), ...); }, kFields<Body>);
}
template <class Body>
void DecodeFields(BodyReader* in, Body* body) {
  std::apply([&](auto... field) { (DecodeField(in, &(body->*field)), ...); }, kFields<Body>);
}

}  // namespace quorate::coord
