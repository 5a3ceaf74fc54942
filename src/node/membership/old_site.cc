#include "node/membership/old_site.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "base/quantities.h"
#include "net/ip_address.h"

namespace quorate::server {
namespace {

constexpr std::string_view kOldZonePrefix = "superseded:";  // The name of a real zone has no colon.
constexpr std::string_view kFenceMagic = "FENCE1";

// The name must not begin with kOldZonePrefix, because version 0.8.0 would then call the URL as a peer.
std::string ZoneOfClientUrls(const HostPort& peer) {
  return "superseded-client:" + peer.ToString();
}

bool NamesOwnMachine(const HostPort& address) {
  return net::IsLoopback(address.host);
}

}  // namespace

void AddOldAddress(const HostPort& address, ClusterId superseded, coord::PlacementPolicy* policy) {
  policy->SetZone(address.ToString(), std::string(kOldZonePrefix) + std::to_string(superseded.value));
}

void AddOldClientUrl(const HostPort& peer, const std::string& url, coord::PlacementPolicy* policy) {
  const Result<HostPort> address = ParseAddress(url);
  if (!url.starts_with("http") || !address.ok()) return;
  if (NamesOwnMachine(*address) && !NamesOwnMachine(peer)) return;
  policy->SetZone(url, ZoneOfClientUrls(peer));
}

bool ForgetOldAddress(const HostPort& address, coord::PlacementPolicy* policy) {
  return 0 != std::erase_if(policy->zones, [&address](const coord::NodeZone& entry) {
           const bool is_peer = entry.node == address.ToString() && entry.zone.starts_with(kOldZonePrefix);
           return is_peer || entry.zone == ZoneOfClientUrls(address);
         });
}

std::vector<HostPort> OldAddresses(const coord::PlacementPolicy& policy, const std::set<ClusterId>& superseded) {
  std::vector<HostPort> addresses;
  for (const coord::NodeZone& entry : policy.zones) {
    if (!entry.zone.starts_with(kOldZonePrefix)) continue;
    const ClusterId cluster(ParseLeadingInteger<std::uint64_t>(entry.zone.substr(kOldZonePrefix.size())));
    const Result<HostPort> address = ParseAddress(entry.node);
    if (address.ok() && superseded.contains(cluster)) addresses.push_back(*address);
  }
  return addresses;
}

std::vector<ClientAddress> OldClientAddresses(const coord::PlacementPolicy& policy, const HostPort& peer) {
  const std::string zone = ZoneOfClientUrls(peer);
  std::vector<ClientAddress> addresses;
  for (const coord::NodeZone& entry : policy.zones) {
    if (entry.zone != zone) continue;
    const Result<HostPort> address = ParseAddress(entry.node);
    if (address.ok()) addresses.push_back({*address, entry.node.starts_with("https://")});
  }
  return addresses;
}

FenceAnswer AnswerFenceRequest(const ClusterLineage& caller, const ClusterLineage& own, bool authenticated) {
  if (caller.cluster == own.cluster) return FenceAnswer::kSameCluster;
  if (caller.superseded.contains(own.cluster))
    return authenticated ? FenceAnswer::kFenced : FenceAnswer::kNotAuthenticated;
  const bool shares_ancestor =
      std::ranges::any_of(own.superseded, [&caller](ClusterId id) { return caller.superseded.contains(id); });
  return shares_ancestor ? FenceAnswer::kRival : FenceAnswer::kUnrelated;
}

std::string EncodeFenceRequest(const ClusterLineage& caller) {
  Writer out;
  out.PutRaw(kFenceMagic);
  out.Put64(caller.cluster.value);
  out.PutVarint(caller.superseded.size());
  for (const ClusterId id : caller.superseded) out.Put64(id.value);
  return std::move(out).Take();
}

std::optional<ClusterLineage> DecodeFenceRequest(std::string_view input) {
  if (!input.starts_with(kFenceMagic)) return std::nullopt;
  Reader in(input.substr(kFenceMagic.size()));
  ClusterLineage caller{ClusterId(in.Get64()), {}};
  for (std::size_t left = in.GetCount(sizeof(ClusterId)); left > 0; --left) caller.superseded.emplace(in.Get64());
  return in.Done() ? std::optional(std::move(caller)) : std::nullopt;
}

std::string EncodeFenceAnswer(FenceAnswer answer) {
  return std::string(kFenceMagic) + static_cast<char>(answer);
}

std::optional<FenceAnswer> DecodeFenceAnswer(std::string_view input) {
  using enum FenceAnswer;
  for (const FenceAnswer answer : {kFenced, kNotAuthenticated, kRival, kUnrelated, kSameCluster}) {
    if (input == EncodeFenceAnswer(answer)) return answer;
  }
  return std::nullopt;
}

}  // namespace quorate::server
