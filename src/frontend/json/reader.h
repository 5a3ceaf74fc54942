// JSON to protobuf messages, by the mapping that etcd's gateway has (golang/protobuf's jsonpb), errors included.
//
// Used by the gateway. Field names are taken as they are in the .proto and in camelCase; unknown ones are passed over;
// numbers may be strings; enumerators are names or numbers; null is as none. Thread rule: plain functions.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "frontend/json/scanner.h"

namespace google::protobuf {
class Message;
}

namespace quorate::frontend::json {

// Messages within messages: what the gRPC side takes too (unary_call.cc).
inline constexpr int kMessageDepthMax = 300;

// Called for each unknown field, with the full name of its message. `value_is_empty` means null, false, zero, or an
// empty string, array or object. Returning an error stops the reading.
using OnUnknownField = std::function<Status(std::string_view message, std::string_view name, bool value_is_empty)>;

// False with Go's words for what is wrong.
bool ReadMessage(const Document& document, google::protobuf::Message* message, std::string* error,
                 const OnUnknownField& on_unknown = nullptr);

}  // namespace quorate::frontend::json
