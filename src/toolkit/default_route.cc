#include "toolkit/default_route.h"

#include <arpa/inet.h>
#include <ifaddrs.h>

#include <array>
#include <fstream>
#include <memory>
#include <sstream>

namespace quorate::cli {

std::string DefaultInterface() {
  std::ifstream routes("/proc/net/route");
  std::string line;
  while (std::getline(routes, line)) {
    std::istringstream fields(line);
    std::string name, destination, skipped, mask;
    fields >> name >> destination;
    for (int i = 0; i < 5; ++i) fields >> skipped;
    fields >> mask;
    if (destination == "00000000" && mask == "00000000") return name;
  }
  return {};
}

std::string DefaultHost() {
  const std::string interface = DefaultInterface();
  ifaddrs* first = nullptr;
  if (interface.empty() || getifaddrs(&first) != 0) return {};
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> addresses(first, freeifaddrs);
  for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET || interface != entry->ifa_name) continue;
    std::array<char, INET_ADDRSTRLEN> text{};
    const auto* const address = reinterpret_cast<const sockaddr_in*>(entry->ifa_addr);
    if (inet_ntop(AF_INET, &address->sin_addr, text.data(), text.size()) != nullptr) return text.data();
  }
  return {};
}

}  // namespace quorate::cli
