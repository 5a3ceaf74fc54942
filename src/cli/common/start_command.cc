#include "cli/common/start_command.h"

#include "cli/common/output.h"
#include "cli/common/typed.h"
#include "monitor/health/finding.h"

namespace quorate::cli {

std::string PastedWord(std::string_view text) {
  return server::health::ShellWord(Printable(text), "''");
}

std::string StartCommand(const server::Member& member, const std::string& data_dir, consensus::Protocol protocol) {
  server::HostPort clients = member.peer;
  --clients.port;
  std::string command =
      AsTyped("quorate serve --name ") + PastedWord(member.name) + " --data-dir " + PastedWord(data_dir);
  if (protocol != consensus::Protocol::kRaft) command.append(" --protocol ").append(consensus::ProtocolName(protocol));
  return command + " --listen-etcd " + PastedWord(clients.ToString());
}

}  // namespace quorate::cli
