#include "node/directory/advice.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace quorate::server::etcd_file {
namespace {

constexpr std::string_view kPlainBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./,:=@%+[]";
constexpr std::uint16_t kPortsApart = 10'000;

// As a shell takes it for one word.
std::string Word(const std::string& text) {
  if (!text.empty() && text.find_first_not_of(kPlainBytes) == std::string::npos) return text;
  std::string word = "'";
  for (const char byte : text) word += byte == '\'' ? std::string("'\\''") : std::string(1, byte);
  return word + "'";
}

std::string MembersOf(const ServeConfig& config) {
  std::string members;
  for (const Member& member : config.members) {
    members += (members.empty() ? "" : ",") + member.name + "=" + member.peer.ToString();
  }
  return members;
}

std::string RestoreCommand(const ServeConfig& config, const std::string& target) {
  std::string command = "quorate snapshot restore " + Word(config.data_dir) + " --data-dir " + Word(target) +
                        " --name " + Word(config.name);
  const bool named = config.members.size() > 1 || (config.etcds_flags && !config.members.empty());
  if (named) command += " --initial-cluster " + Word(MembersOf(config));
  if (config.token != ServeFlags().cluster_token) command += " --cluster-token " + Word(config.token);
  if (config.protocol != consensus::Protocol::kRaft) {
    command += " --protocol " + std::string(consensus::ProtocolName(config.protocol));
  }
  return command;
}

// Whoever replaces the program in a start of etcd's has that etcd at the address that this start was to serve.
std::string ImportCommand(const ServeConfig& config) {
  HostPort theirs = config.listen_etcd.empty() ? HostPort{"127.0.0.1", 2379} : config.listen_etcd.front().at;
  if (theirs.host == "0.0.0.0" || theirs.host == "::") theirs.host = "127.0.0.1";
  HostPort ours = theirs;
  ours.port = static_cast<std::uint16_t>(theirs.port < UINT16_MAX - kPortsApart ? theirs.port + kPortsApart
                                                                                : theirs.port - kPortsApart);
  return "quorate import etcd " + Word(theirs.ToString()) + " --to " + Word(ours.ToString());
}

}  // namespace

std::string AdviceOnDirectory(const ServeConfig& config) {
  std::string directory = config.data_dir;
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  const std::string target = directory + ".quorate";
  const bool several = config.members.size() > 1;
  return "the data directory " + directory + " is etcd's, and was left as it is. To go on with what is in it:\n" +
         "  from its files, when that etcd is stopped" +
         (several ? " (name the directories of all its members that you have; make each new member from the same ones)"
                  : "") +
         ":\n    " + RestoreCommand(config, target) + "\n    and start again with --data-dir " + Word(target) +
         "\n  from the running etcd: start here with --data-dir " + Word(target) + " and ports of its own, then\n    " +
         ImportCommand(config);
}

}  // namespace quorate::server::etcd_file
