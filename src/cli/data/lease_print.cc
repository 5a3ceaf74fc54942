#include "cli/data/lease_print.h"

#include "base/hex.h"
#include "cli/common/lease_id.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

// Returns the header's JSON fields without braces, because etcdctl inlines them into its lease objects.
std::string HeaderJsonFields(const etcdserverpb::ResponseHeader& header) {
  const std::string json = EtcdJson(header);
  return json.substr(1, json.size() - 2);
}

}  // namespace

std::string LeaseEtcdJson(const etcdserverpb::LeaseGrantResponse& granted) {
  return "{" + HeaderJsonFields(granted.header()) + ",\"ID\":" + std::to_string(granted.id()) +
         ",\"TTL\":" + std::to_string(granted.ttl()) + ",\"Error\":" + JsonString(granted.error()) + "}";
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseKeepAliveResponse& renewed) {
  return "{" + HeaderJsonFields(renewed.header()) + ",\"ID\":" + std::to_string(renewed.id()) +
         ",\"TTL\":" + std::to_string(renewed.ttl()) + "}";
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseTimeToLiveResponse& lease) {
  std::string keys;
  for (const std::string& key : lease.keys()) keys += (keys.empty() ? "" : ",") + JsonString(Base64(key));
  return "{" + HeaderJsonFields(lease.header()) + ",\"id\":" + std::to_string(lease.id()) +
         ",\"ttl\":" + std::to_string(lease.ttl()) + ",\"granted-ttl\":" + std::to_string(lease.grantedttl()) +
         ",\"keys\":" + (lease.keys_size() == 0 ? "null" : "[" + keys + "]") + "}";
}

std::string LeaseEtcdJson(const etcdserverpb::LeaseLeasesResponse& leases) {
  std::string ids;
  for (const auto& lease : leases.leases()) {
    ids.append(ids.empty() ? "" : ",").append("{\"id\":").append(std::to_string(lease.id())).append("}");
  }
  return "{" + HeaderJsonFields(leases.header()) + ",\"leases\":[" + ids + "]}";
}

std::string TimeToLiveText(const etcdserverpb::LeaseTimeToLiveResponse& lease, bool with_keys) {
  const std::string name = "lease " + Hex(lease.id(), 16);
  if (lease.grantedttl() == 0 && lease.ttl() == -1) return name + " already expired";
  std::string text = name + " granted with TTL(" + std::to_string(lease.grantedttl()) + "s), remaining(" +
                     std::to_string(lease.ttl()) + "s)";
  if (!with_keys) return text;
  std::string keys;
  for (const std::string& key : lease.keys()) keys += (keys.empty() ? "" : " ") + key;
  return text + ", attached keys([" + keys + "])";
}

}  // namespace quorate::cli
