#include "cli/etcd_compat/etcd/etcd_cluster.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "base/quantities.h"

namespace quorate::cli {
namespace {

// Returns the first eight bytes of the SHA-1 digest, as a big-endian number.
std::uint64_t EtcdHash(std::string_view text) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  std::uint64_t id = 0;
  for (std::size_t i = 0; i < 8; ++i) id = id << 8 | digest[i];
  return id;
}

// etcd resolves host names to compare URLs. This code does not, and assumes that a name can match any address.
bool MayBeSameAddress(const EtcdUrl& a, const EtcdUrl& b) {
  const bool both_are_ips = CheckBindUrls({a, b}).ok();
  return a.address.port == b.address.port && (a.address.host == b.address.host || !both_are_ips ||
                                              a.address.host == "localhost" || b.address.host == "localhost");
}

Status CheckAdvertised(const EtcdInitialMember& self, const std::vector<EtcdUrl>& advertised) {
  for (const EtcdUrl& url : self.peers) {
    if (std::any_of(advertised.begin(), advertised.end(),
                    [&](const EtcdUrl& other) { return MayBeSameAddress(url, other); })) {
      continue;
    }
    return Status::InvalidArgument("--initial-cluster has " + self.name + "=" + url.text +
                                   " but missing from --initial-advertise-peer-urls=" + JoinUrls(advertised));
  }
  return Status::Ok();
}

// Keeps only the other members' addresses. The running cluster supplies the ids and the membership.
void ConfigureJoin(server::ServeConfig* config) {
  config->join.emplace();
  for (const server::Member& member : config->members) {
    if (member.id != config->self) config->join->push_back(member.peer);
  }
  config->members.clear();
  config->initial_voters.clear();
  config->self = {};
  config->cluster = {};
}

}  // namespace

Result<std::vector<EtcdInitialMember>> ParseEtcdCluster(std::string_view text) {
  std::map<std::string, std::string> urls;
  for (const std::string_view item : SplitList(text)) {
    const std::size_t equals = item.find('=');
    std::string& list = urls[std::string(item.substr(0, equals))];
    list += list.empty() ? "" : ",";
    if (equals != std::string_view::npos) list += item.substr(equals + 1);
  }
  std::vector<EtcdInitialMember> initial_members;
  std::set<std::string> seen;
  for (const auto& [name, list] : urls) {
    Result<std::vector<EtcdUrl>> peers = ParseEtcdUrls(list);
    if (peers.ok() && peers->empty()) peers = Status::InvalidArgument("\"" + name + "\" is not NAME=URL");
    if (!peers.ok()) return Status::InvalidArgument("error setting up initial cluster: " + peers.status().message());
    for (const EtcdUrl& url : *peers) {
      if (url.is_socket()) {
        return Status::InvalidArgument("--initial-cluster: members connect to each other over TCP, and cannot use " +
                                       url.text);
      }
      if (!seen.insert(url.text).second) {
        return Status::InvalidArgument("initial cluster " + std::string(text) + " has duplicate url");
      }
    }
    initial_members.push_back({name, *std::move(peers)});
  }
  return initial_members;
}

ReplicaId EtcdMemberId(const EtcdInitialMember& initial_member, std::string_view token) {
  std::string text;
  for (const EtcdUrl& url : initial_member.peers) text += url.text;
  return ReplicaId(EtcdHash(text.append(token)));
}

ClusterId EtcdClusterId(std::vector<ReplicaId> members) {
  std::sort(members.begin(), members.end());
  std::string text;
  for (const ReplicaId id : members) {
    for (int shift = 56; shift >= 0; shift -= 8) text += static_cast<char>(id.value >> shift & 0xff);
  }
  return ClusterId(EtcdHash(text));
}

Status SetEtcdCluster(const std::vector<EtcdUrl>& advertised, bool has_data, EtcdSettings* settings,
                      server::ServeConfig* config) {
  std::vector<EtcdInitialMember> initial_members{{config->name, advertised}};
  if (!settings->Get("initial-cluster").empty()) {
    ASSIGN_OR_RETURN(initial_members, ParseEtcdCluster(settings->Get("initial-cluster")));
  }
  config->self = {};
  config->members.clear();
  config->initial_voters.clear();
  for (const EtcdInitialMember& initial_member : initial_members) {
    const EtcdUrl& peer = initial_member.peers.front();
    if (peer.tls != config->peer_tls.enabled() && !has_data) {
      return Status::InvalidArgument("--initial-cluster: " + peer.text + " and --listen-peer-urls must have the same " +
                                     "scheme: either all members use TLS or none does");
    }
    if (initial_member.peers.size() > 1) {
      settings->warnings.push_back("member " + initial_member.name + " is reached at " + peer.text +
                                   ", the first of its URLs");
    }
    config->members.push_back({EtcdMemberId(initial_member, config->token), initial_member.name, peer.address});
    config->initial_voters.push_back(config->members.back().id);
    if (initial_member.name != config->name) continue;
    config->self = config->members.back().id;
    config->advertise_peer = peer.address;
    if (!has_data && settings->Has("initial-advertise-peer-urls"))
      RETURN_IF_ERROR(CheckAdvertised(initial_member, advertised));
  }
  if (!config->self && !has_data) {
    return Status::InvalidArgument("couldn't find local name \"" + config->name +
                                   "\" in the initial cluster configuration");
  }
  config->cluster = EtcdClusterId(config->initial_voters);
  std::sort(config->initial_voters.begin(), config->initial_voters.end());
  std::sort(config->members.begin(), config->members.end(),
            [](const server::Member& a, const server::Member& b) { return a.id < b.id; });
  if (has_data) {
    config->join.emplace();  // An empty list, because the data directory has the membership.
  } else if (settings->Get("initial-cluster-state") == "existing") {
    ConfigureJoin(config);
  }
  return Status::Ok();
}

}  // namespace quorate::cli
