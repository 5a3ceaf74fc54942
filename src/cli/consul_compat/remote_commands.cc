// Implements the commands of `consul` that inspect or control an agent or the membership.
#include <algorithm>
#include <map>

#include "cli/consul_compat/api_client.h"
#include "cli/consul_compat/command.h"
#include "env/posix/host_port.h"
#include "frontend/consul/input.h"
#include "frontend/consul/query/pattern.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli::consul {
namespace {

constexpr int kConsulExitNoMembers = 2;

std::string MemberStatusName(std::int64_t status) {
  constexpr const char* kNames[] = {"none", "alive", "leaving", "left", "failed"};
  return kNames[status >= 0 && status < std::ssize(kNames) ? status : 0];
}

std::vector<std::string> MemberRow(frontend::consul::Value member, bool detailed) {
  const env::HostPort address{member["Addr"].Text(), static_cast<std::uint16_t>(member["Port"].Number())};
  std::vector<std::string> row{member["Name"].Text(), address.ToString(), MemberStatusName(member["Status"].Number())};
  std::map<std::string, std::string> tags;
  for (const coord::consul::Pair& tag : member["Tags"].Map()) tags[tag.name] = tag.value;
  const std::string role = tags.contains("role") ? tags["role"] : "";
  if (tags["segment"].empty()) tags["segment"] = role == "consul" ? "<all>" : "<default>";
  if (detailed) {
    std::string& list = row.emplace_back();
    for (const auto& [name, value] : tags) list.append(list.empty() ? "" : ",").append(name).append("=").append(value);
  } else {
    const char* type = role == "consul" ? "server" : role == "node" ? "client" : "unknown";
    row.insert(row.end(),
               {type, tags["build"].substr(0, tags["build"].find(':')), tags["vsn"], tags["dc"], tags["segment"]});
  }
  for (std::string& cell : row) cell = Printable(cell);
  return row;
}

int RunConsulMembers(const GoArguments& arguments) {
  const frontend::consul::Pattern wanted(arguments.Text("status"));
  if (!wanted.error().empty()) return FailConsulCommand("Failed to compile status regexp: " + wanted.error());
  const Result<std::string> body =
      CallConsulApi(arguments, {"GET", arguments.IsOn("wan") ? "/v1/agent/members?wan=1" : "/v1/agent/members", ""});
  if (!body.ok()) return FailConsulCommand("Error retrieving members: " + body.status().message());
  frontend::consul::Input input(*body);
  const bool detailed = arguments.IsOn("detailed");
  std::vector<std::pair<bool, std::vector<std::string>>> rows;  // Servers sort first.
  for (const frontend::consul::Value& member : input.root().Items()) {
    if (!wanted.Matches(MemberStatusName(member["Status"].Number()))) continue;
    rows.emplace_back(member["Tags"]["role"].Text() != "consul", MemberRow(member, detailed));
  }
  if (!input.status().ok()) return FailConsulCommand(input.status("Error retrieving members: ").message());
  if (rows.empty()) return kConsulExitNoMembers;
  std::ranges::sort(rows);
  std::vector<std::string> header{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC", "Segment"};
  if (detailed) header = {"Node", "Address", "Status", "Tags"};
  Table table(header);
  for (const auto& row : rows) table.Add(row.second);
  PrintLine(Trim(table.Text()));
  return 0;
}

int RunConsulInfo(const GoArguments& arguments) {
  const Result<std::string> body = CallConsulApi(arguments, {"GET", "/v1/agent/self", ""});
  if (!body.ok()) return FailConsulCommand("Error querying agent: " + body.status().message());
  frontend::consul::Input input(*body);
  if (!input["Stats"]) return FailConsulCommand("Agent response did not contain 'Stats' key");
  for (const auto& [section, values] : input["Stats"].Members()) {
    PrintLine(Printable(section) + ":");
    for (const coord::consul::Pair& pair : values.Map()) PrintLine("\t" + Printable(pair.name + " = " + pair.value));
  }
  return 0;
}

int RunConsulReload(const GoArguments& arguments) {
  const Result<std::string> body = CallConsulApi(arguments, {"PUT", "/v1/agent/reload", ""});
  if (!body.ok()) return FailConsulCommand("Error reloading: " + body.status().message());
  PrintLine("Configuration reload triggered");
  if (!body->empty()) FailConsulCommand(*body);  // These are warnings, such as the settings that need a restart.
  return 0;
}

int RunConsulLeave(const GoArguments& arguments) {
  if (!arguments.positional.empty())
    return FailConsulCommand("Error found unexpected args: [" + arguments.positional.front() + "]");
  const Result<std::string> body = CallConsulApi(arguments, {"PUT", "/v1/agent/leave", ""});
  if (!body.ok()) return FailConsulCommand("Error leaving: " + body.status().message());
  PrintLine("Graceful leave complete");
  return 0;
}

// Sends a PUT, with the switch `flag` as a parameter if it is on.
Status PutWithSwitch(const GoArguments& arguments, const std::string& path, const char* flag) {
  coord::consul::Pairs parameters;
  if (arguments.IsOn(flag)) parameters.push_back({flag, "1"});
  return CallConsulApi(arguments, {"PUT", ConsulApiTarget(arguments, path, parameters), ""}).status();
}

int RunConsulJoin(const GoArguments& arguments) {
  if (arguments.positional.empty()) return FailConsulCommand("At least one address to join must be specified.");
  int joined = 0;
  for (const std::string& address : arguments.positional) {
    const Status status = PutWithSwitch(arguments, "agent/join/" + address, "wan");
    if (!status.ok()) FailConsulCommand("Error joining address '" + address + "': " + status.message());
    joined += status.ok() ? 1 : 0;
  }
  if (joined == 0) return FailConsulCommand("Failed to join any nodes.");
  PrintLine("Successfully joined cluster by contacting " + std::to_string(joined) + " nodes.");
  return 0;
}

int RunConsulForceLeave(const GoArguments& arguments) {
  if (arguments.positional.size() != 1)
    return FailConsulCommand("A single node name must be specified to force leave.");
  const Status status = PutWithSwitch(arguments, "agent/force-leave/" + arguments.positional[0], "prune");
  return status.ok() ? 0 : FailConsulCommand("Error force leaving: " + status.message());
}

int RunConsulListPeers(const GoArguments& arguments) {
  constexpr char kFailure[] = "Error getting peers: Failed to retrieve raft configuration: ";
  const auto body = CallConsulApi(arguments, {"GET", ConsulApiTarget(arguments, "operator/raft/configuration"), ""});
  if (!body.ok()) return FailConsulCommand(kFailure + body.status().message());
  frontend::consul::Input input(*body);
  Table table({"Node", "ID", "Address", "State", "Voter", "RaftProtocol"});
  for (const frontend::consul::Value& server : input["Servers"].Items()) {
    const auto text = [&server](const char* name) { return Printable(server[name].Text()); };
    table.Add({text("Node"), text("ID"), text("Address"), server["Leader"].Bool() ? "leader" : "follower",
               server["Voter"].Bool() ? "true" : "false", text("ProtocolVersion")});
  }
  if (!input.status().ok()) return FailConsulCommand(input.status(kFailure).message());
  PrintLine(Trim(table.Text()));
  return 0;
}

int RunConsulTransferLeader(const GoArguments& arguments) {
  const std::string target =
      ConsulApiTarget(arguments, "operator/raft/transfer-leader", {{"id", arguments.Text("id")}});
  const auto body = CallConsulApi(arguments, {"POST", target, ""});
  if (!body.ok()) return FailConsulCommand("Error transferring leadership: " + body.status().message());
  PrintLine("Success");
  return 0;
}

int RunConsulRemovePeer(const GoArguments& arguments) {
  const bool by_id = !arguments.Text("id").empty();
  if (by_id != arguments.Text("address").empty()) {
    return FailConsulCommand(by_id ? "Error removing peer: cannot give both an address and id"
                                   : "Error removing peer: an address or id is required for the peer to remove");
  }
  const std::string flag = by_id ? "id" : "address", peer = arguments.Text(flag);
  const auto body =
      CallConsulApi(arguments, {"DELETE", ConsulApiTarget(arguments, "operator/raft/peer", {{flag, peer}}), ""});
  if (!body.ok()) return FailConsulCommand("Error removing peer: " + body.status().message());
  PrintLine("Removed peer with " + flag + " \"" + peer + '"');
  return 0;
}

}  // namespace

std::vector<ConsulCommand> RemoteConsulCommands() {
  return {{"info", "", "Print an agent's statistics.", WithConsulApiFlags({}), RunConsulInfo},
          {"join", "ADDRESS...", "Make an agent join the cluster of other agents.",
           WithConsulApiFlags({{"wan", true, "Join the WAN pool. Quorate has none."}}), RunConsulJoin},
          {"force-leave", "NODE", "Remove a failed member.",
           WithConsulApiFlags({{"prune", true, "Remove the member from the list. Quorate always does."}}),
           RunConsulForceLeave},
          {"operator raft list-peers", "", "List the servers in the Raft configuration.", WithConsulServerFlags({}),
           RunConsulListPeers},
          {"operator raft remove-peer", "", "Remove a server from the Raft configuration.",
           WithConsulServerFlags({{"address", false, "Remove the server with this IP:PORT."},
                                  {"id", false, "Remove the server with this id."}}),
           RunConsulRemovePeer},
          {"operator raft transfer-leader", "", "Make another server the leader.",
           WithConsulServerFlags({{"id", false, "Choose the server with this id."}}), RunConsulTransferLeader},
          {"leave", "", "Make an agent leave the cluster and exit.", WithConsulApiFlags({}), RunConsulLeave},
          {"members", "", "List the servers and the client agents.",
           WithConsulApiFlags({{"detailed", true, "Print each member's tags."},
                               {"status", false, "List only members whose status matches this regular expression."},
                               {"wan", true, "List the members of the WAN pool."},
                               {"segment", false, "Has no effect."},
                               {"partition", false, "Has no effect."}}),
           RunConsulMembers},
          {"reload", "", "Make an agent read its configuration again.", WithConsulApiFlags({}), RunConsulReload}};
}

}  // namespace quorate::cli::consul
