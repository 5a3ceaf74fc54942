// An answer as etcdctl's `-w fields` shows it: a line for each field, by etcd's Go names.
//
// Used by output.cc and the commands whose answer is more than one message. Pure functions.
#pragma once

#include <string>
#include <string_view>

namespace google::protobuf {
class Message;
}

namespace quorate::cli {

// response_range as ResponseRange, cluster_id as ClusterID.
std::string GoName(std::string_view name);

// "..." as Go's %q writes a string.
std::string GoQuoted(std::string_view bytes);

// `"Name" : value` for each field, header first, zeros too; every line ends in a newline.
std::string EtcdFields(const google::protobuf::Message& message);

}  // namespace quorate::cli
