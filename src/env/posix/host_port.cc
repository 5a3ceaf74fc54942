#include "env/posix/host_port.h"

#include <sys/un.h>

#include <charconv>
#include <utility>

namespace quorate::env {

std::string HostPort::ToString() const {
  if (host.starts_with(kSocketFileScheme)) return host;
  const bool brackets = host.find(':') != std::string::npos;
  std::string text = brackets ? "[" : "";
  text.append(host).append(brackets ? "]:" : ":").append(std::to_string(port));
  return text;
}

Result<HostPort> ParseHostPort(std::string_view text) {
  const auto bad = [&](std::string_view why) {
    std::string message = "\"";
    message.append(text).append("\" is not HOST:PORT: ").append(why);
    return Status::InvalidArgument(std::move(message));
  };
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return bad("there is no port");
  std::string_view host = text.substr(0, colon);
  const std::string_view digits = text.substr(colon + 1);
  if (!host.empty() && host.front() == '[') {
    if (host.back() != ']') return bad("the bracket is not closed before the port");
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return bad("an IPv6 address stands in brackets");
  }
  if (host.empty()) return bad("there is no host");
  if (host.find_first_of("[]") != std::string_view::npos) return bad("a bracket stands inside the host");
  HostPort result{std::string(host), 0};
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), result.port);
  if (error != std::errc() || end != digits.data() + digits.size()) return bad("the port is not a number up to 65535");
  return result;
}

std::string WithBothFamilies(const std::string& host) {
  return host == "0.0.0.0" ? "::" : host;
}

std::string FormatRemoteAddress(std::string_view host, std::uint16_t port) {
  constexpr std::string_view kMappedPrefix = "::ffff:";
  host = host.substr(0, host.find('%'));  // ACLs and allow-lists cannot name the zone of a link-local address.
  if (host.starts_with(kMappedPrefix) && host.find('.') != std::string_view::npos)
    host.remove_prefix(kMappedPrefix.size());
  return HostPort{std::string(host), port}.ToString();
}

Result<HostPort> ParseSocketFile(std::string_view text) {
  constexpr std::size_t kPathBytesMax = sizeof(sockaddr_un::sun_path) - 1;
  const std::size_t length = SocketPathOf(text).size();
  const std::string quoted = "\"" + std::string(text) + "\"";
  if (length == 0) return Status::InvalidArgument(quoted + " is not unix://PATH");
  if (length > kPathBytesMax) {
    return Status::InvalidArgument(quoted + ": the path of a socket has at most " + std::to_string(kPathBytesMax) +
                                   " bytes, this one has " + std::to_string(length));
  }
  return HostPort{std::string(text), 0};
}

std::string SocketPathOf(std::string_view host) {
  std::string path(host.starts_with(kSocketFileScheme) ? host.substr(kSocketFileScheme.size()) : "");
  if (path.starts_with('@')) path[0] = '\0';  // As in Go and systemd, this names an abstract socket.
  return path;
}

}  // namespace quorate::env
