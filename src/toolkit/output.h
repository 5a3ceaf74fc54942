// How answers are shown: for people, as --json's lines, or as etcdctl's --write-out says.
//
// Called by the commands that etcdctl has too. Thread rule: writes to standard output. Invariant: what `-w json`,
// `-w fields`, `-w protobuf` and `--hex` print is what etcdctl 3.4 prints for the same answer.
#pragma once

#include <string>
#include <string_view>

#include "toolkit/connection.h"

namespace google::protobuf {
class Message;
}

namespace quorate::cli {

enum class Format { kPeople, kLines, kEtcdJson, kSimple, kProtobuf, kFields };

// --json wins; `-w table` is for people.
Format FormatOf(const ConnectionArguments& arguments);

// The message as Go's encoding/json writes etcd's: fields in the order of the .proto, none that is zero, integers as
// numbers, bytes in base64.
std::string EtcdJson(const google::protobuf::Message& message);

// "\x66\x6f" as --hex prints keys and values.
std::string HexEscaped(std::string_view bytes);

// With \xHH for control characters, and for bytes that are no UTF-8.
std::string Printable(std::string_view text);

void PrintLine(std::string_view text);

// True when the format is one of a whole message; then it is printed.
bool PrintMessage(const google::protobuf::Message& message, const ConnectionArguments& arguments);

}  // namespace quorate::cli
