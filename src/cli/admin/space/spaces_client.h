// What the commands of `quorate space` share: the calls of quorate.v1.Spaces, and the flags that say what a space is to
// be. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cli/common/action.h"
#include "cli/common/connection.h"
#include "quorate/spaces.pb.h"

namespace quorate::cli::space {

class SpacesClient {
 public:
  SpacesClient(client::EtcdClient& client, bool json) : client_(client), json_(json) {}

  Status Read(const char* method, const google::protobuf::Message& request, google::protobuf::Message* response);
  Status Write(const char* method, const google::protobuf::Message& request, google::protobuf::Message* response);
  Result<v1::SpaceInfo> Describe(const std::string& name);
  Result<v1::ListSpacesResponse> List();
  // Until the space `id` no longer has that name. False: it still has it after ten seconds, or nobody tells.
  bool WaitForDeletion(const std::string& name, std::uint64_t id);
  // With --json the message as the gateway writes it, else the text.
  Status Print(const google::protobuf::Message& message, const std::string& text) const;

  client::EtcdClient& client() { return client_; }
  bool json() const { return json_; }

 private:
  client::EtcdClient& client_;
  const bool json_;
};

// A command below `space`, with the flags of a connection.
CLI::App& AddCommand(CLI::App& space, const char* name, const char* help, Action* action,
                     std::function<Status(SpacesClient&)> run);
// `request` outlives the command line.
void AddSettingsOptions(CLI::App& command, v1::SpaceRequest* request);

}  // namespace quorate::cli::space
