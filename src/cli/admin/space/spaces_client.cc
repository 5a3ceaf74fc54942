#include "cli/admin/space/spaces_client.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <memory>
#include <utility>

#include "cli/common/connection_flags.h"
#include "client/retry.h"
#include "coord/space/errors.h"
#include "coord/space/types.h"
#include "env/posix/pem_file.h"
#include "frontend/json/writer.h"
#include "toolkit/connection_report.h"

namespace quorate::cli::space {
namespace {

std::string SpacesPath(const char* method) {
  return std::string("/quorate.v1.Spaces/") + method;
}

Status ExplainUnimplemented(const Status& status) {
  if (status.code() != StatusCode::kUnimplemented) return status;
  return Status::FailedPrecondition("this server does not support spaces, or this is not its client port");
}

// Returns an error message, or an empty string. A private key in the same file does not leave this machine.
std::string ReplacePathWithCertificates(std::string& text) {
  if (text.empty()) return "";
  const Result<std::vector<env::CertificatePtr>> certificates = env::ReadCertificates("CA", text);
  if (certificates.ok()) text = env::EncodeCertificates(*certificates);
  return certificates.status().message();
}

}  // namespace

Status SpacesClient::Read(const char* method, const google::protobuf::Message& request,
                          google::protobuf::Message* response) {
  return ExplainUnimplemented(client_.Invoke(SpacesPath(method), request, response, client::EtcdClient::Effect::kRead));
}

Status SpacesClient::Write(const char* method, const google::protobuf::Message& request,
                           google::protobuf::Message* response) {
  return ExplainUnimplemented(
      client_.Invoke(SpacesPath(method), request, response, client::EtcdClient::Effect::kWrite));
}

Status SpacesClient::CallTraffic(const std::string& method, const google::protobuf::Message& request,
                                 google::protobuf::Message* response) {
  using Effect = client::EtcdClient::Effect;
  Status status = client_.Invoke("/quorate.v1.Traffic/" + method, request, response,
                                 method == "SetLimit" ? Effect::kWrite : Effect::kRead);
  if (status.code() != StatusCode::kUnimplemented) return status;
  return Status::FailedPrecondition("this server is not Quorate, or this is not its client port");
}

Result<v1::SpaceInfo> SpacesClient::Describe(const std::string& name) {
  return name == coord::kDefaultSpace ? coord::errors::DefaultSpaceIsFixed() : DescribeAny(name);
}

Result<v1::SpaceInfo> SpacesClient::DescribeAny(const std::string& name) {
  v1::SpaceRequest request;
  request.set_name(name);
  v1::SpaceResponse response;
  RETURN_IF_ERROR(Read("Describe", request, &response));
  return response.space();
}

// Falls back to a serializable read, because operators need the list most when the cluster has no leader.
Result<v1::ListSpacesResponse> SpacesClient::List() {
  ASSIGN_OR_RETURN(const etcdserverpb::StatusResponse member, client_.MemberStatus());
  v1::ListSpacesRequest request;
  v1::ListSpacesResponse response;
  // A degraded member refuses at once, and the client then asks its other endpoints.
  if (member.leader() == 0 && HasSteppedAside(client_.current()) && Read("List", request, &response).ok())
    return response;
  request.set_serializable(member.leader() == 0);
  if (request.serializable())
    std::fputs("This member has no leader: this is its own view, and it may be stale.\n", stderr);
  RETURN_IF_ERROR(Read("List", request, &response));
  return response;
}

bool SpacesClient::WaitForDeletion(const std::string& name, std::uint64_t id) {
  const auto is_settled = [id](const Result<v1::SpaceInfo>& found) { return !found.ok() || found->id() != id; };
  client::Retry retry({.pause = std::chrono::milliseconds(50), .attempts_max = 200});
  const Result<v1::SpaceInfo> space = retry.Until([&] { return Describe(name); }, is_settled);
  return space.ok() ? space->id() != id : space.status().code() == StatusCode::kNotFound;
}

Status SpacesClient::Print(const google::protobuf::Message& message, const std::string& text) const {
  std::string line;
  if (json_) frontend::json::AppendMessage(message, &line);
  const bool written = std::fputs((json_ ? line + "\n" : text).c_str(), stdout) >= 0 && std::fflush(stdout) == 0;
  return written ? Status() : Status::Internal("cannot write to standard output");
}

CLI::App& AddCommand(CLI::App& space, const char* name, const char* help, Action* action,
                     std::function<Status(SpacesClient&)> run, CalledIn called_in) {
  const auto arguments = std::make_shared<ConnectionArguments>();
  CLI::App& command = *space.add_subcommand(name, help);
  AddConnectionOptions(command, arguments.get());
  AddDataDirOption(command, arguments.get());
  const bool in_default = called_in == CalledIn::kDefaultSpace;
  if (in_default) command.remove_option(command.get_option("--space"));
  const std::string command_name = space.get_parent() == nullptr ? name : space.get_name() + " " + name;
  const Action run_action = [arguments, run = std::move(run), command_name, in_default] {
    if (in_default) arguments->space.clear();  // QUORATE_SPACE may be set for the other commands
    const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(*arguments);
    if (!client.ok()) return FailToRun(command_name, client.status().message());
    SpacesClient spaces(**client, arguments->json);
    const Status status = run(spaces);
    return status.ok() ? kExitGood : Fail(command_name, status);
  };
  command.callback([action, run_action] { *action = run_action; });
  return command;
}

void AddSettingsOptions(CLI::App& command, v1::SpaceRequest* request) {
  const auto add_string_option = [&](const char* flag, std::string* (v1::SpaceRequest::*field)(), const char* help) {
    command.add_option_function<std::string>(
        flag, [request, field](const std::string& given) { *(request->*field)() = given; }, help);
  };
  add_string_option("--protocol", &v1::SpaceRequest::mutable_protocol,
                    "consensus protocol: raft, paxos or zab; cannot be changed (default: the cluster's)");
  command
      .add_option_function<std::uint32_t>(
          "--copies", [request](std::uint32_t replicas) { request->set_copies(replicas); },
          "number of replicas (default: 3)")
      ->check(CLI::Range(1, 9));
  add_string_option("--on", &v1::SpaceRequest::mutable_nodes,
                    "comma-separated nodes that may hold a replica; '' for any");
  command.add_flag_function(
      "--across-zones", [request](std::int64_t times) { request->set_across_zones(times > 0); },
      "place each replica in a different zone");
  add_string_option("--leader-zones", &v1::SpaceRequest::mutable_leader_zones,
                    "comma-separated zones in which the leader should be, best first; '' for any");
  command.add_option_function<std::int64_t>(
      "--quota", [request](std::int64_t bytes) { request->set_quota_bytes(bytes); },
      "size limit for keys and their history; 0 for none (default: the cluster's)");
  add_string_option("--listen", &v1::SpaceRequest::mutable_listen,
                    ":PORT that every node opens for the space's etcd clients; '' for none");
  add_string_option("--listen-zookeeper", &v1::SpaceRequest::mutable_listen_zookeeper,
                    "like --listen, for ZooKeeper clients");
  add_string_option("--listen-consul", &v1::SpaceRequest::mutable_listen_consul, "like --listen, for Consul clients");
  add_string_option("--listen-dns", &v1::SpaceRequest::mutable_listen_dns, "like --listen, for DNS queries");
  add_string_option("--auto-compaction-retention", &v1::SpaceRequest::mutable_auto_compaction_retention,
                    "history to keep, like 30m; 0 for no automatic compaction; '' for the nodes' setting");
  command.get_option("--auto-compaction-retention")->type_name(kRetentionType);
  add_string_option("--auto-compaction-mode", &v1::SpaceRequest::mutable_auto_compaction_mode,
                    "periodic, or revision if the retention is a number of revisions");
  command.add_flag_function(
      "--closed,!--open", [request](std::int64_t times) { request->set_closed(times > 0); },
      "admit only root until the space has users, or admit anyone (default: closed if default has users)");
  add_string_option("--trusted-ca-file", &v1::SpaceRequest::mutable_trusted_ca,
                    "PEM CA whose client certificates count only in this space, with plain user names; '' for none");
  command.get_option("--trusted-ca-file")->transform(CLI::Validator(ReplacePathWithCertificates, ""));
}

}  // namespace quorate::cli::space
