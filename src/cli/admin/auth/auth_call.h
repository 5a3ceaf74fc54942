// One call of etcdserverpb.Auth, for auth, user and role. Thread rule: one thread.
#pragma once

#include <memory>
#include <string>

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

// Asks, and shows the answer as etcdctl does when --write-out wants the whole message, or hands it to `print`; says on
// standard error what went wrong. `command` is what was typed.
template <class Answer, class Print>
int AskAuth(const ConnectionArguments& arguments, const std::string& command, const std::string& method,
            const google::protobuf::MessageLite& request, bool reads, Print print) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun(command, client.status().message());
  Answer answer;
  const Status status = (*client)->Auth(method, request, &answer, reads);
  if (!status.ok()) return Fail(command, status);
  if (!PrintMessage(answer, arguments)) print(answer);
  return kExitGood;
}

}  // namespace quorate::cli
