#include "cli/common/start_command.h"

#include "monitor/health/finding.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"

namespace quorate::cli {

std::string QuoteForShell(std::string_view text) {
  return ShellQuote(Printable(text));
}

std::string StartCommand(const server::Member& member, const std::string& data_dir, consensus::Protocol protocol) {
  server::HostPort client_address = member.peer;
  --client_address.port;
  std::string command =
      WithProgramName("quorate serve --name ") + QuoteForShell(member.name) + " --data-dir " + QuoteForShell(data_dir);
  if (protocol != consensus::Protocol::kRaft) command.append(" --protocol ").append(consensus::ProtocolName(protocol));
  return command + " --listen-etcd " + QuoteForShell(client_address.ToString());
}

}  // namespace quorate::cli
