#include "node/config/zookeeper/server_lines.h"

#include <strings.h>

#include <algorithm>
#include <bit>
#include <cctype>
#include <vector>

#include "base/quantities.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kServersMax = 255;
constexpr std::size_t kWeightedVotersMax = 13;  // IsMajorityQuorum() enumerates all subsets.

// Does not split inside the brackets of an IPv6 address.
std::vector<std::string_view> SplitAt(char separator, std::string_view text) {
  std::vector<std::string_view> parts;
  for (;;) {
    const std::size_t end = text.find(separator, text.starts_with('[') ? text.find(']') : 0);
    parts.push_back(Trim(text.substr(0, end)));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

// Hosts are later written into lists and server lines, so they must not contain separator characters.
bool ReadAddress(std::string_view host, std::string_view port, env::HostPort* address) {
  const auto is_host_char = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view(".-_:%[]").find(static_cast<char>(c)) != std::string_view::npos;
  };
  const Result<env::HostPort> parsed = env::ParseHostPort(std::string(host).append(":").append(port));
  if (parsed.ok()) *address = *parsed;
  return parsed.ok() && std::all_of(host.begin(), host.end(), is_host_char);
}

// Reads "[HOST:]PORT". An empty text leaves the address unset.
bool ReadClientAddress(std::string_view text, env::HostPort* address) {
  if (text.empty()) return true;
  const std::vector<std::string_view> parts = SplitAt(':', text);
  return parts.size() <= 2 && ReadAddress(parts.size() == 1 ? kAnyHost : parts[0], parts.back(), address);
}

// If the line has several addresses, as in "A|B", all are validated and the first is used.
std::optional<ServerLine> ParseLine(std::string_view text) {
  const std::vector<std::string_view> halves = SplitAt(';', text);
  const std::vector<std::string_view> addresses = SplitAt('|', halves[0]);
  if (halves.size() > 3) return std::nullopt;
  ServerLine line;
  for (auto address = addresses.rbegin(); address != addresses.rend(); ++address) {
    const std::vector<std::string_view> parts = SplitAt(':', *address);
    env::HostPort election;
    if (parts.size() < 3 || parts.size() > 4 || !ReadAddress(parts[0], parts[1], &line.quorum) ||
        !ReadAddress(parts[0], parts[2], &election) || election == line.quorum || line.quorum.port == 0) {
      return std::nullopt;
    }
    line.election_port = election.port;
    if (parts.size() == 3 || parts[3].empty()) continue;
    const std::string role(parts[3]);
    line.observer = ::strcasecmp(role.c_str(), "observer") == 0;
    if (::strcasecmp(role.c_str(), line.role()) != 0) return std::nullopt;
  }
  if (halves.size() > 1 && !ReadClientAddress(halves[1], &line.client)) return std::nullopt;
  if (halves.size() > 2 && !ReadClientAddress(halves[2], &line.secure_client)) return std::nullopt;
  return line;
}

struct NumberedProperty {
  std::string key;
  ServerId number = 0;
  std::string text;
};

std::vector<NumberedProperty> TakeNumbered(Properties& properties, std::string_view prefix) {
  std::vector<NumberedProperty> found;
  for (const auto& [key, value] : properties.all()) {
    if (!key.starts_with(prefix)) continue;
    properties.Take(key);
    const std::optional<ServerId> number = ParseServerId(key.substr(prefix.size()));
    if (!number || found.size() == kServersMax) {
      properties.Refuse(key, number ? "there are too many" : "expected a number after the dot");
      break;
    }
    found.push_back({key, *number, value.text});
  }
  return found;
}

struct WeightedVoter {
  ServerId group = 0;
  std::int64_t weight = 0;
};

// Returns true if the weighted quorums are exactly the simple majorities of `voters`. In ZooKeeper, a quorum needs more
// than half of the weight in more than half of the groups.
bool IsMajorityQuorum(const std::vector<WeightedVoter>& voters) {
  if (voters.size() > kWeightedVotersMax) return false;
  for (unsigned subset = 0; subset < 1U << voters.size(); ++subset) {
    std::map<ServerId, std::int64_t> margin;
    for (std::size_t i = 0; i < voters.size(); ++i) {
      margin[voters[i].group] += (subset >> i & 1) != 0 ? voters[i].weight : -voters[i].weight;
    }
    const auto groups_won =
        std::count_if(margin.begin(), margin.end(), [](const auto& group) { return group.second > 0; });
    if ((groups_won > std::ssize(margin) / 2) != (std::popcount(subset) > std::ssize(voters) / 2)) return false;
  }
  return true;
}

void ApplyWeights(Properties& properties, ServerLines* lines) {
  const std::vector<NumberedProperty> groups = TakeNumbered(properties, "group."),
                                      weights = TakeNumbered(properties, "weight.");
  if (groups.empty() && weights.empty()) return;
  std::map<ServerId, ServerId> group_of;
  for (const NumberedProperty& group : groups) {
    for (const std::string_view part : SplitAt(':', group.text)) {
      const std::optional<ServerId> id = ParseServerId(part);
      if (id && group_of.emplace(*id, group.number).second) continue;
      return properties.Refuse(group.key, "expected server ids, as in 1:2:3, with each server in only one group");
    }
  }
  std::vector<WeightedVoter> voters;
  std::string error_key = groups.empty() ? weights.front().key : groups.front().key;
  for (auto& [id, line] : *lines) {
    const std::string key = "weight." + std::to_string(id);
    std::uint64_t weight = 1;
    properties.TakeNumber(key, 0, INT32_MAX, &weight);
    if (!properties.status().ok()) return;
    line.observer = line.observer || weight == 0;
    if (line.observer) continue;
    if (!groups.empty() && !group_of.contains(id))
      properties.Refuse("server." + std::to_string(id), "it is in no group");
    if (weight > 1 && groups.size() <= 1) error_key = key;
    voters.push_back({group_of[id], static_cast<std::int64_t>(weight)});
  }
  if (IsMajorityQuorum(voters)) return;
  properties.Refuse(error_key,
                    "these groups and weights are not equivalent to a majority of the voters, which is the only "
                    "supported quorum; remove them to use a majority");
}

}  // namespace

ServerLines TakeServerLines(Properties& properties) {
  ServerLines lines;
  for (const NumberedProperty& server : TakeNumbered(properties, "server.")) {
    if (const std::optional<ServerLine> line = ParseLine(server.text)) {
      lines[server.number] = *line;
    } else {
      properties.Refuse(server.key,
                        "\"" + server.text + "\" is not HOST:PORT:PORT[:observer][;[[HOST:]PORT][;[HOST:]TLS_PORT]]");
    }
  }
  ApplyWeights(properties, &lines);
  return lines;
}

std::string FormatServerLine(ServerId id, const ServerLine& line, bool with_role) {
  std::string text = "server." + std::to_string(id) + "=" + line.quorum.ToString();
  text.append(":").append(std::to_string(line.election_port));
  if (with_role) text.append(":").append(line.role());
  if (line.client.port != 0) text.append(";").append(line.client.ToString());
  return text;
}

std::string FormatServerLines(const ServerLines& lines) {
  std::string text;
  for (const auto& [id, line] : lines) text.append(FormatServerLine(id, line)).append("\n");
  return text;
}

std::size_t CountVoters(const ServerLines& lines) {
  return static_cast<std::size_t>(
      std::count_if(lines.begin(), lines.end(), [](const auto& server) { return !server.second.observer; }));
}

std::optional<ServerId> ParseServerId(std::string_view text) {
  const std::optional<ServerId> id = ParseInteger<ServerId>(text);
  return id && *id <= INT64_MAX ? id : std::nullopt;
}

std::string MemberNameOf(ServerId id) {
  return std::string("n").append(std::to_string(id));
}

bool IsAnyHost(std::string_view host) {
  return host == kAnyHost || host == "::" || host == "0:0:0:0:0:0:0:0";
}

}  // namespace quorate::server::zookeeper
