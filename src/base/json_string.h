// Functions that write text as a JSON string, with its quotes. They may be called on any thread.
#pragma once

#include <string>
#include <string_view>

namespace quorate {

enum class JsonEscaping {
  // Escapes quotes, backslashes and control characters. All other bytes pass unchanged, so the result is valid JSON
  // only if the text is valid UTF-8.
  kMinimal,
  // Escapes as Go's encoding/json does, and so as etcd and Consul do. It also escapes '<', '>', '&', U+2028 and U+2029,
  // which makes the result safe inside an HTML script element. Each invalid byte becomes U+FFFD.
  kGo,
};

void AppendJsonString(std::string_view text, JsonEscaping escaping, std::string* out);
std::string JsonString(std::string_view text, JsonEscaping escaping = JsonEscaping::kMinimal);

}  // namespace quorate
