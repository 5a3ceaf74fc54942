// A fake Directory and a query builder, for tests and the fuzz target.
#pragma once

#include "frontend/dns/directory.h"
#include "frontend/dns/message.h"

namespace quorate::frontend::dns {

struct FakeDirectory final : Directory {
  std::uint64_t generation() override { return is_caught_up ? 1 : 0; }
  std::uint64_t VersionOf(const Subject&) const override { return current_version; }
  bool caught_up() const override { return is_caught_up; }
  bool may_answer() const override { return true; }
  std::string datacenter() const override { return "dc1"; }
  std::optional<Host> FindHost(std::string_view name) override {
    const std::vector<Instance> instances = FindService({name});
    return instances.empty() ? std::nullopt : std::optional(instances.front().host);
  }
  std::vector<Instance> FindService(const ServiceSelector& selector) override {
    const auto found = services.find(selector.name);
    return found == services.end() ? std::vector<Instance>() : found->second;
  }
  std::optional<QueryResult> RunQuery(std::string_view name) override {
    return QueryResult{"", FindService({name}), 5, "_ip"};
  }
  std::optional<AddressOwner> FindOwner(const net::IpAddress& address) override {
    return AddressOwner{address.ToString()};
  }

  void Add(const std::string& service, int count) {
    for (int i = 0; i < count; ++i) {
      const std::string address = "10.0." + std::to_string(i / 256) + "." + std::to_string(i % 256);
      services[service].push_back(
          {{"n" + std::to_string(i), address, {{"rack", address}}}, i % 2 == 0 ? "" : address, 80});
    }
    ++current_version;
  }

  std::map<std::string, std::vector<Instance>, std::less<>> services;
  std::uint64_t current_version = 1;
  bool is_caught_up = true;
};

inline std::string MakeQuery(std::string_view name, Type type, int edns_bytes = 0) {
  std::string bytes;
  for (const int word : {7, 0, 1, 0, 0, edns_bytes == 0 ? 0 : 1}) Append16(word, &bytes);
  bytes += *EncodeName(name);
  for (const int word : {static_cast<int>(type), 1}) Append16(word, &bytes);
  if (edns_bytes == 0) return bytes;
  bytes += '\0';
  for (const int word : {static_cast<int>(Type::kOpt), edns_bytes, 0, 0, 0}) Append16(word, &bytes);
  return bytes;
}

}  // namespace quorate::frontend::dns
