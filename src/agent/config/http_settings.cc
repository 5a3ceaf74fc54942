#include "agent/config/http_settings.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include "agent/config/interfaces.h"
#include "frontend/consul/text_util.h"
#include "net/http/grpc.h"
#include "net/http/header_fields.h"
#include "toolkit/go_text.h"

namespace quorate::cli::consul {
namespace {

void ReadHttpFilter(MergedSettings& settings, AgentArguments* agent) {
  const std::vector<std::string> blocked = settings.List("http_config.block_endpoints");
  const MergedSettings::StringMap added = settings.Map("http_config.response_headers");
  for (const auto& [name, value] : added) {
    if (name.empty() || !frontend::consul::IsPlainName(name) || value.find_first_of("\r\n") != std::string::npos)
      settings.Fail("http_config.response_headers", "has an invalid header \"" + name + "\"");
    // This header is how Consul's operators admit other origins.
    if (net::LowerCase(name) == "access-control-allow-origin") agent->browsers.origins.insert(value);
  }
  if (blocked.empty() && added.empty()) return;
  const net::HttpHeaderEdit add_headers = [added](net::HttpHeaders* headers) {
    for (const auto& header : added) {
      std::erase_if(*headers,
                    [&](const auto& own) { return net::LowerCase(own.first) == net::LowerCase(header.first); });
      headers->emplace_back(header);
    }
  };
  agent->http_filter = [blocked, add_headers](const net::HttpRequest& request, bool) {
    net::HttpFilterResult result{.edit_headers = add_headers};
    const std::string path = net::PercentDecode(std::string_view(request.target).substr(0, request.target.find('?')));
    if (std::ranges::any_of(blocked, [&](const std::string& prefix) { return path.starts_with(prefix); }))
      result.refusal = {.status = 403, .body = "Endpoint is blocked by agent configuration"};
    return result;
  };
}

// The agent does not know a request's source address, so the list must admit every client that can connect.
void CheckWriteNetworks(MergedSettings& settings, const std::string& listen) {
  constexpr char kPath[] = "http_config.allow_write_http_from";
  std::string list;
  for (const std::string& network : settings.List(kPath)) list.append(network) += ',';
  if (list.empty()) return;
  const Result<std::vector<net::IpNetwork>> allowed = net::ParseNetworks(list);
  if (!allowed.ok()) return settings.Fail(kPath, "is invalid: " + allowed.status().message());
  for (const std::string_view text : SplitList(listen)) {
    const Result<env::HostPort> address = env::ParseHostPort(text);
    const std::optional<net::IpAddress> ip = address.ok() ? net::IpAddress::Parse(address->host) : std::nullopt;
    const auto admits = [&](const net::IpNetwork& network) {
      const bool is_local = IsInNetworks(*ip, "127.0.0.0/8, ::1");
      return network.Contains(*ip) && (is_local || (network.bits == 0 && address->host != "::"));
    };
    if (ip && std::ranges::any_of(*allowed, admits)) continue;
    settings.Fail(kPath, "cannot be enforced for " + std::string(text) + ": restrict writes with ACLs instead");
  }
}

Status SetSocketFileAccess(const std::string& path, const std::string& user, const std::string& group,
                           std::optional<mode_t> mode) {
  // For chown, -1 keeps the current owner.
  Result<std::int64_t> user_id = user.empty() ? -1 : ParseInt(user, 10);
  Result<std::int64_t> group_id = group.empty() ? -1 : ParseInt(group, 10);
  if (const passwd* entry = user_id.ok() ? nullptr : getpwnam(user.c_str())) user_id = entry->pw_uid;
  if (const ::group* entry = group_id.ok() ? nullptr : getgrnam(group.c_str())) group_id = entry->gr_gid;
  if (!user_id.ok()) return Status::InvalidArgument("unix_sockets: there is no user " + user);
  if (!group_id.ok()) return Status::InvalidArgument("unix_sockets: there is no group " + group);
  if (chown(path.c_str(), *user_id, *group_id) == 0 && (!mode || chmod(path.c_str(), *mode) == 0)) return Status::Ok();
  return Status::InvalidArgument("unix_sockets cannot be applied to " + path + ": " + std::strerror(errno));
}

void ReadSocketFileAccess(MergedSettings& settings, AgentArguments* agent) {
  std::optional<mode_t> mode;
  if (const std::string text = settings.Text("unix_sockets.mode"); !text.empty()) {
    const Result<std::uint64_t> number = ParseUint(text, 8);
    if (!number.ok() || *number > ALLPERMS) return settings.Fail("unix_sockets.mode", "must be octal, like \"0660\"");
    mode = *number;
  }
  agent->on_socket_file = [user = settings.Text("unix_sockets.user"), group = settings.Text("unix_sockets.group"),
                           mode](const std::string& path) { return SetSocketFileAccess(path, user, group, mode); };
}

}  // namespace

void ReadHttpSettings(MergedSettings& settings, AgentArguments* agent) {
  const std::string listen = agent->listen + "," + agent->listen_https;
  ReadHttpFilter(settings, agent);
  CheckWriteNetworks(settings, listen);
  if (listen.find(env::kSocketFileScheme) != std::string::npos) ReadSocketFileAccess(settings, agent);
}

}  // namespace quorate::cli::consul
