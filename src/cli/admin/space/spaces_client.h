// SpacesClient calls the quorate.v1.Spaces service and prints the results for the `quorate space` commands. Its calls
// block, and it is not thread-safe. This file also has the helpers that register those commands and their flags.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "cli/common/action.h"
#include "quorate/spaces.pb.h"
#include "toolkit/connection.h"

namespace quorate::cli::space {

class SpacesClient {
 public:
  SpacesClient(client::EtcdClient& client, bool json) : client_(client), json_(json) {}

  // Read and Write call the named method of the service. If the server does not implement it, the error says that
  // spaces need a client port of Quorate.
  Status Read(const char* method, const google::protobuf::Message& request, google::protobuf::Message* response);
  Status Write(const char* method, const google::protobuf::Message& request, google::protobuf::Message* response);
  // Calls a method of quorate.v1.Traffic.
  Status CallTraffic(const std::string& method, const google::protobuf::Message& request,
                     google::protobuf::Message* response);
  // Describe is for commands that go on to change the space, so it refuses `default`. DescribeAny accepts that name.
  Result<v1::SpaceInfo> Describe(const std::string& name);
  Result<v1::SpaceInfo> DescribeAny(const std::string& name);
  // If the cluster has no leader, List returns one member's possibly stale view and prints a warning.
  Result<v1::ListSpacesResponse> List();
  // Waits until `name` no longer refers to the space `id`. Returns false after about ten seconds, or if a poll fails.
  bool WaitForDeletion(const std::string& name, std::uint64_t id);
  // Prints `message` in the JSON gateway's format if --json is set, and `text` otherwise.
  Status Print(const google::protobuf::Message& message, const std::string& text) const;

  client::EtcdClient& client() { return client_; }
  bool json() const { return json_; }

 private:
  client::EtcdClient& client_;
  const bool json_;
};

enum class CalledIn : std::uint8_t { kDefaultSpace, kSelectedSpace };
// Adds a subcommand of `space` that has the connection flags. Its action connects to the cluster and calls `run`.
CLI::App& AddCommand(CLI::App& space, const char* name, const char* help, Action* action,
                     std::function<Status(SpacesClient&)> run, CalledIn called_in = CalledIn::kDefaultSpace);
// Adds the flags for the settings of a space. Parsing writes them to `request`, which must outlive `command`.
void AddSettingsOptions(CLI::App& command, v1::SpaceRequest* request);

}  // namespace quorate::cli::space
