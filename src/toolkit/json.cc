#include "toolkit/json.h"

#include <cstdio>

#include "base/base64.h"
#include "base/utf8.h"

namespace quorate::cli {

bool IsUtf8(std::string_view bytes) {
  while (!bytes.empty()) {
    const Utf8 character = DecodeUtf8(bytes);
    if (!character.valid) return false;
    bytes.remove_prefix(character.length);
  }
  return true;
}

std::string Base64(std::string_view bytes) {
  std::string out;
  AppendBase64(bytes, &out);
  return out;
}

JsonObject& JsonObject::AddRaw(std::string_view name, std::string_view json) {
  if (!members_.empty()) members_ += ',';
  members_.append(JsonString(name)).append(":").append(json);
  return *this;
}

JsonObject& JsonObject::Add(std::string_view name, std::string_view text) {
  return IsUtf8(text) ? AddRaw(name, JsonString(text)) : AddBytes(name, text);
}

JsonObject& JsonObject::Add(std::string_view name, bool value) {
  return AddRaw(name, value ? "true" : "false");
}

JsonObject& JsonObject::Add(std::string_view name, std::int64_t value) {
  return AddRaw(name, std::to_string(value));
}

JsonObject& JsonObject::Add(std::string_view name, std::uint64_t value) {
  return AddRaw(name, std::to_string(value));
}

JsonObject& JsonObject::Add(std::string_view name, double value) {
  char text[64];
  std::snprintf(text, sizeof text, "%.3f", value);
  return AddRaw(name, text);
}

JsonObject& JsonObject::Add(std::string_view name, const JsonObject& value) {
  return AddRaw(name, value.Line());
}

JsonObject& JsonObject::Add(std::string_view name, const std::vector<JsonObject>& values) {
  std::string list;
  for (const JsonObject& value : values) list += (list.empty() ? "" : ",") + value.Line();
  return AddRaw(name, "[" + list + "]");
}

JsonObject& JsonObject::Add(std::string_view name, const std::vector<std::string>& texts) {
  std::string list;
  for (const std::string& text : texts) list += (list.empty() ? "" : ",") + JsonString(text);
  return AddRaw(name, "[" + list + "]");
}

JsonObject& JsonObject::AddBytes(std::string_view name, std::string_view bytes) {
  if (IsUtf8(bytes)) return AddRaw(name, JsonString(bytes));
  return AddRaw(std::string(name) + "_base64", JsonString(Base64(bytes)));
}

JsonObject& JsonObject::AddHex(std::string_view name, std::uint64_t id) {
  return AddRaw(name, JsonString(Hex(id)));
}

}  // namespace quorate::cli
