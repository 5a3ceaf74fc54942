#include "net/ip_address.h"

#include <arpa/inet.h>

#include <charconv>

#include "base/ip/ip_bytes.h"
#include "base/quantities.h"

namespace quorate::net {
namespace {

std::optional<IpNetwork> ParseNetwork(std::string_view text) {
  const std::size_t slash = text.find('/');
  const std::optional<IpAddress> address = IpAddress::Parse(text.substr(0, slash));
  if (!address) return std::nullopt;
  const auto address_bits = static_cast<unsigned>(8 * address->bytes().size());
  unsigned bits = address_bits;
  if (slash != std::string_view::npos) {
    const auto [end, error] = std::from_chars(text.begin() + slash + 1, text.end(), bits);
    if (error != std::errc() || end != text.end() || bits > address_bits) return std::nullopt;
  }
  return IpNetwork{address->Prefix(bits), bits};
}

}  // namespace

std::optional<IpAddress> IpAddress::Parse(std::string_view text) {
  const std::optional<std::string> bytes = ParseIpBytes(text);
  return bytes ? FromBytes(*bytes) : std::nullopt;
}

std::optional<IpAddress> IpAddress::FromBytes(std::string_view bytes) {
  if (bytes.size() != 4 && bytes.size() != 16) return std::nullopt;
  IpAddress address;
  kIpv4MappedPrefix.copy(address.bytes_.data(), kIpv4MappedPrefix.size());
  bytes.copy(address.bytes_.end() - bytes.size(), bytes.size());
  return address;
}

IpAddress IpAddress::FromSockaddr(const sockaddr& socket) {
  const auto from_raw = [](const auto& raw) { return *FromBytes({reinterpret_cast<const char*>(&raw), sizeof raw}); };
  if (socket.sa_family == AF_INET) return from_raw(reinterpret_cast<const sockaddr_in&>(socket).sin_addr);
  if (socket.sa_family == AF_INET6) return from_raw(reinterpret_cast<const sockaddr_in6&>(socket).sin6_addr);
  return {};
}

bool IpAddress::v4() const {
  return std::string_view(bytes_.data(), kIpv4MappedPrefix.size()) == kIpv4MappedPrefix;
}

std::string_view IpAddress::bytes() const {
  return {bytes_.begin() + (v4() ? kIpv4MappedPrefix.size() : 0), bytes_.end()};
}

std::string IpAddress::ToString() const {
  char text[INET6_ADDRSTRLEN];
  return ::inet_ntop(v4() ? AF_INET : AF_INET6, bytes().data(), text, sizeof text);
}

IpAddress IpAddress::Prefix(unsigned bits) const {
  IpAddress prefix = *this;
  const std::size_t split = bytes_.size() - bytes().size() + bits / 8;
  for (std::size_t at = split; at < bytes_.size(); ++at) {
    prefix.bytes_[at] = static_cast<char>(at == split ? bytes_[at] & (0xff00 >> bits % 8) : 0);
  }
  return prefix;
}

bool IsLoopback(std::string_view host) {
  constexpr char kLoopbackNetwork = 127;
  const std::optional<IpAddress> address = IpAddress::Parse(host);
  if (!address) return host == "localhost";
  return address->v4() ? address->bytes()[0] == kLoopbackNetwork : address == IpAddress::Parse("::1");
}

Result<std::vector<IpNetwork>> ParseNetworks(std::string_view list) {
  std::vector<IpNetwork> networks;
  for (const std::string_view part : SplitList(list)) {
    const std::optional<IpNetwork> network = ParseNetwork(part);
    if (!network) {
      return Status::InvalidArgument("\"" + std::string(part) +
                                     "\" is not a network: write it like 10.0.0.0/8, fd00::/8 or 127.0.0.1");
    }
    networks.push_back(*network);
  }
  return networks;
}

}  // namespace quorate::net
