// Implements `quorate move-leader`.
#include <CLI/CLI.hpp>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

struct MoveArguments : ConnectionArguments {
  std::string to;  // A name or a hexadecimal id.
};

Result<std::uint64_t> FindMember(client::EtcdClient& client, const std::string& to) {
  const Result<etcdserverpb::MemberListResponse> members = client.MemberList(etcdserverpb::MemberListRequest());
  if (!members.ok()) return members.status();
  for (const etcdserverpb::Member& member : members->members()) {
    if (member.name() == to) return std::uint64_t{member.id()};
  }
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(to.data(), to.data() + to.size(), id, 16);
  if (error == std::errc() && end == to.data() + to.size()) return id;
  return Status::NotFound("no member is called " + to + ": see quorate member list");
}

// Only the leader accepts the request, so this first searches the endpoints for the leader.
int MoveLeader(const MoveArguments& arguments) {
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
  if (!endpoints.ok()) return FailToRun("move-leader", endpoints.status().message());
  const Result<client::ClientOptions> options = OptionsOf(arguments);
  if (!options.ok()) return FailToRun("move-leader", options.status().message());
  Status failure = Status::FailedPrecondition("none of the endpoints is the leader: name all members in --endpoints");
  for (const client::Endpoint& endpoint : *endpoints) {
    client::EtcdClient client({endpoint}, *options);
    const Result<etcdserverpb::StatusResponse> status = client.MemberStatus();
    if (!status.ok()) {
      if (endpoints->size() == 1) failure = status.status();
      continue;
    }
    const std::uint64_t leader = status->header().member_id();
    if (status->leader() != leader) continue;
    const Result<std::uint64_t> to = FindMember(client, arguments.to);
    if (!to.ok()) return Fail("move-leader", to.status());
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(*to);
    const Result<etcdserverpb::MoveLeaderResponse> moved = client.MoveLeader(request);
    if (!moved.ok()) return Fail("move-leader", moved.status());
    if (PrintMessage(*moved, arguments)) return kExitGood;
    if (arguments.json) {
      std::puts(JsonObject().AddHex("from", leader).AddHex("to", *to).Line().c_str());
    } else {
      std::printf("Leadership transferred from %s to %s\n", Hex(leader).c_str(), Hex(*to).c_str());
    }
    return kExitGood;
  }
  return Fail("move-leader", failure);
}

}  // namespace

void AddMoveLeader(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<MoveArguments>();
  CLI::App* move = app.add_subcommand("move-leader", "Transfer leadership to another member.");
  AddConnectionOptions(*move, arguments.get());
  AddDataDirOption(*move, arguments.get());
  AddOutputOptions(*move, arguments.get());
  move->add_option("MEMBER", arguments->to, "name or ID of the new leader")->required();
  move->callback([arguments, action] { *action = [arguments] { return MoveLeader(*arguments); }; });
}

}  // namespace quorate::cli
