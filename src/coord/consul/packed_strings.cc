#include "coord/consul/packed_strings.h"

#include <utility>

namespace quorate::coord::consul {

PackedStrings::PackedStrings(const std::vector<std::string>& strings) : count_(strings.size()) {
  Writer out;
  for (const std::string& text : strings) out.PutBytes(text);
  if (count_ != 0) encoded_ = Bytes::Copy(out.str());
}

void EncodeField(const PackedStrings& list, Writer* out) {
  out->PutVarint(list.count_);
  out->PutRaw(list.encoded_.view());
}

// The strings are encoded again rather than copied as a block. An import can contain a length prefix that is longer
// than necessary, and all versions must store the shortest form.
void DecodeField(Reader* in, PackedStrings* list) {
  list->count_ = in->GetCount();
  Writer out;
  for (std::size_t i = 0; i < list->count_ && in->ok(); ++i) out.PutBytes(in->GetBytes());
  list->encoded_ = list->count_ == 0 ? Bytes() : Bytes::Copy(out.str());
}

}  // namespace quorate::coord::consul
