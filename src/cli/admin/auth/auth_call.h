// Changes of users and roles that several commands make. Not thread-safe.
#pragma once

#include "base/reason.h"
#include "toolkit/connection.h"
#include "toolkit/output.h"

namespace quorate::cli {

// As etcdctl: a root without its role is given it. Who enabled auth before has no say here: the server judges.
Status EnableAuth(client::EtcdClient& client);
// Adds the user root without a password first, unless it exists. Does nothing if users are enabled already.
Status AddRootAndEnableAuth(client::EtcdClient& client);

// Sends a request that changes users or roles. It is no error if the user or role to add exists.
template <class Response>
Status ChangeAuth(client::EtcdClient& client, const char* method, const google::protobuf::MessageLite& request) {
  Response response;
  const Status status = client.Auth(method, request, &response, false);
  const bool exists = status.reason() == Reason::kUserExists || status.reason() == Reason::kRoleExists;
  return exists ? Status::Ok() : status;
}

// Prints the console's URL and, if the space needs one, a new login. Returns the exit status.
int RunAuthConsole(const ConnectionArguments& arguments);

}  // namespace quorate::cli
