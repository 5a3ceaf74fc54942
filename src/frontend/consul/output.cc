#include "frontend/consul/output.h"

#include <zlib.h>

#include "base/base64.h"
#include "base/check.h"
#include "base/json_string.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {

Output& Output::Raw(Name name, std::string_view json) {
  if (full()) return *this;
  if (text_.empty()) {
    text_.reserve(480);
  } else if (text_.back() != '{' && text_.back() != '[' && text_.back() != ':') {
    text_ += ',';
  }
  if (!name.empty()) text_.append("\"").append(name).append("\":");
  text_ += json;
  return *this;
}

Output& Output::Object(Name name) {
  pending_brackets_ += '}';
  return Raw(name, "{");
}

Output& Output::Array(Name name) {
  pending_brackets_ += ']';
  return Raw(name, "[");
}

Output& Output::End() {
  text_ += pending_brackets_.back();
  pending_brackets_.pop_back();
  return *this;
}

Output& Output::Key(std::string_view text) {
  Text({}, text).text_ += ':';
  return *this;
}

Output& Output::Text(Name name, std::string_view text) {
  if (!Raw(name, "").full()) AppendJsonString(text, JsonEscaping::kGo, &text_);
  return *this;
}

Output& Output::Number(Name name, std::uint64_t value) {
  return Raw(name, std::to_string(value));
}

Output& Output::Signed(Name name, std::int64_t value) {
  return Raw(name, std::to_string(value));
}

Output& Output::Base64(Name name, std::string_view bytes) {
  if (bytes.empty() || full()) return Raw(name, "null");
  AppendBase64(bytes, &Raw(name, "\"").text_);
  text_ += '"';
  return *this;
}

Output& Output::List(Name name, const Strings& strings, std::string_view if_empty) {
  if (strings.empty()) return Raw(name, if_empty);
  Array(name);
  for (const std::string& text : strings) Text({}, text);
  return End();
}

Output& Output::Tags(Name name, const PackedStrings& tags, std::string_view if_empty) {
  if (tags.empty() || full()) return Raw(name, if_empty);
  Array(name);
  for (const std::string_view tag : tags) Text({}, tag);
  return End();
}

Output& Output::Map(Name name, const Pairs& pairs, std::string_view if_empty) {
  if (pairs.empty()) return Raw(name, if_empty);
  Object(name);
  for (const Pair& pair : pairs) Key(pair.name).Text({}, pair.value);
  return End();
}

std::string Output::Take() {
  while (!pending_brackets_.empty()) End();
  return std::move(text_);
}

bool Output::ChargeWork(std::uint64_t work) {
  if (budgeted_) {
    stopped_ = stopped_ || work > bytes_max_;
    if (!stopped_) bytes_max_ -= work;
  } else if (cancelled_ != nullptr && *cancelled_) {
    stopped_ = true;
  }
  return !full();
}

void Output::Indent() {
  if (full()) return;
  const std::string compact = Take();
  const std::string_view json = compact;
  text_.clear();
  std::size_t depth = 0;
  char last = ' ';
  for (std::size_t at = 0; at < json.size() && !full(); last = json[at++]) {
    const bool opened = last == '{' || last == '[', closes = json[at] == '}' || json[at] == ']';
    depth = depth + (opened ? 1 : 0) - (closes ? 1 : 0);
    if (last == ',' || opened != closes) text_.append("\n").append(4 * depth, ' ');
    if (last == ':') text_ += ' ';
    const std::size_t begin = at;
    if (json[at] == '"') {
      for (++at; json[at] != '"';) at += json[at] == '\\' ? 2 : 1;
    }
    text_ += json.substr(begin, at + 1 - begin);
  }
  text_ += '\n';
}

void Output::Compress() {
  constexpr std::size_t kPacketBytes = 1'400;
  constexpr int kLevel = 3;  // Higher levels take twice the time, and save little on lists.
  constexpr int kGzipWindowBits = 16 + MAX_WBITS, kMemoryLevel = 8;
  if (text_.size() < kPacketBytes || !ChargeWork(text_.size())) return;

  std::string plain = Take();
  z_stream stream{};
  CHECK(deflateInit2(&stream, kLevel, Z_DEFLATED, kGzipWindowBits, kMemoryLevel, Z_DEFAULT_STRATEGY) == Z_OK);
  stream.next_in = reinterpret_cast<Bytef*>(plain.data());
  stream.avail_in = static_cast<uInt>(plain.size());
  text_.resize_and_overwrite(deflateBound(&stream, plain.size()), [&stream](char* buffer, std::size_t size) {
    stream.next_out = reinterpret_cast<Bytef*>(buffer);
    stream.avail_out = static_cast<uInt>(size);
    CHECK(deflate(&stream, Z_FINISH) == Z_STREAM_END);
    return stream.total_out;
  });
  deflateEnd(&stream);
  compressed_ = true;
}

}  // namespace quorate::frontend::consul
