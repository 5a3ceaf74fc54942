// Implements the commands of `consul` that inspect or control an agent.
#include <algorithm>
#include <map>

#include "cli/consul_compat/api_client.h"
#include "cli/consul_compat/command.h"
#include "env/posix/host_port.h"
#include "frontend/consul/input.h"
#include "frontend/consul/pattern.h"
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

}  // namespace

std::vector<ConsulCommand> RemoteConsulCommands() {
  return {{"info", "", "Print an agent's statistics.", WithConsulApiFlags({}), RunConsulInfo},
          {"leave", "", "Make an agent leave the cluster and exit.", WithConsulApiFlags({}), RunConsulLeave},
          {"members", "", "List the servers and the client agents.",
           WithConsulApiFlags({{"detailed", true, "Print each member's tags."},
                               {"status", false, "List only members whose status matches this regular expression."},
                               {"wan", true, "List the members of the WAN pool."},
                               {"segment", false, "Has no effect."},
                               {"partition", false, "Has no effect."}}),
           RunConsulMembers},
          {"reload", "", "Make an agent read its services and checks again.", WithConsulApiFlags({}), RunConsulReload}};
}

}  // namespace quorate::cli::consul
