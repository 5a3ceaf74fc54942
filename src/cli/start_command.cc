#include "cli/start_command.h"

#include <algorithm>
#include <cctype>

#include "cli/output.h"
#include "cli/typed.h"

namespace quorate::cli {

std::string PastedWord(std::string_view text) {
  const auto plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("_-.,:/=@+").find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::all_of(text.begin(), text.end(), plain)) return std::string(text);
  std::string word = "'";
  for (const char c : Printable(text)) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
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
