// `quorate alarm` and `quorate move-leader`: what an operator does to a cluster besides its members.
#include "cli/admin/alarm.h"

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

void PrintAlarm(const etcdserverpb::AlarmMember& alarm, const ConnectionArguments& arguments) {
  const std::string& name = etcdserverpb::AlarmType_Name(alarm.alarm());
  if (FormatOf(arguments) == Format::kSimple) {
    PrintLine("memberID:" + std::to_string(alarm.memberid()) + " alarm:" + name + " ");
  } else if (arguments.json) {
    std::puts(JsonObject().AddHex("member", alarm.memberid()).Add("alarm", name).Line().c_str());
  } else {
    std::printf("%s %s\n", Hex(alarm.memberid()).c_str(), name.c_str());
  }
}

int ListAlarms(const ConnectionArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("alarm list", client.status().message());
  const Result<etcdserverpb::AlarmResponse> response = (*client)->Alarm(etcdserverpb::AlarmRequest());
  if (!response.ok()) return Fail("alarm list", response.status());
  if (PrintMessage(*response, arguments)) return kExitGood;
  for (const etcdserverpb::AlarmMember& alarm : response->alarms()) PrintAlarm(alarm, arguments);
  return kExitGood;
}

}  // namespace

Result<etcdserverpb::AlarmResponse> DisarmAll(client::EtcdClient& client) {
  Result<etcdserverpb::AlarmResponse> active = client.Alarm(etcdserverpb::AlarmRequest());
  if (!active.ok()) return active;
  etcdserverpb::AlarmResponse gone;
  for (const etcdserverpb::AlarmMember& alarm : active->alarms()) {
    etcdserverpb::AlarmRequest request;
    request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    Result<etcdserverpb::AlarmResponse> response = client.Alarm(request);
    if (!response.ok()) return response;
    gone.mutable_alarms()->MergeFrom(response->alarms());
  }
  return gone;
}

namespace {

int Disarm(const ConnectionArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("alarm disarm", client.status().message());
  const Result<etcdserverpb::AlarmResponse> gone = DisarmAll(**client);
  if (!gone.ok()) return Fail("alarm disarm", gone.status());
  if (PrintMessage(*gone, arguments)) return kExitGood;
  for (const etcdserverpb::AlarmMember& alarm : gone->alarms()) PrintAlarm(alarm, arguments);
  return kExitGood;
}

struct MoveArguments : ConnectionArguments {
  std::string to;  // name or hexadecimal id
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

// Only the leader takes the request, so each endpoint is asked whether it is the one.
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

void AddAlarm(CLI::App& app, Action* action) {
  CLI::App* alarm = app.add_subcommand("alarm", "List and disarm alarms. NOSPACE blocks writes until it is disarmed.");
  alarm->require_subcommand(1);
  const auto add = [&](const char* name, const char* help, int (*run)(const ConnectionArguments&)) {
    const auto arguments = std::make_shared<ConnectionArguments>();
    CLI::App* command = alarm->add_subcommand(name, help);
    AddConnectionOptions(*command, arguments.get());
    AddDataDirOption(*command, arguments.get());
    AddOutputOptions(*command, arguments.get());
    command->callback([arguments, action, run] { *action = [arguments, run] { return run(*arguments); }; });
  };
  add("list", "Show the active alarms.", ListAlarms);
  add("disarm", "Clear all alarms. Free up space first, or they will be raised again.", Disarm);
}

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
