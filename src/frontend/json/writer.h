// Protobuf messages to JSON, as etcd's gateway writes them: the .proto's names, fields in its order, none of zero
// value, 64-bit integers as strings, enumerators by name, bytes in base64; strings escaped as Go does for HTML.
//
// Used by the gateway. Thread rule: plain functions.
#pragma once

#include <string>

namespace google::protobuf {
class Message;
}

namespace quorate::frontend::json {

void AppendMessage(const google::protobuf::Message& message, std::string* out);

}  // namespace quorate::frontend::json
