#include "monitor/health/access.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

namespace quorate::server::health {
namespace {

using Port = ListenerAccess;

constexpr std::size_t kAccessNamesMax = 5;
constexpr std::string_view kKnownProtections[] = {
    Port::kOpen,   Port::kCertificate, Port::kSocketFile, Port::kLoopback, Port::kMonitoring,
    Port::kLogin,  Port::kSkipAcls,    Port::kAclAllow,   Port::kAclDeny,  Port::kCredentials,
    Port::kExempt, Port::kGuarded,     Port::kNoToken};

// What a listener can protect or expose.
enum Asset : unsigned {
  kEtcdKeys = 1,
  kZnodes = 2,
  kConsulData = 4,
  kConsulTokens = 8,
  kAllAssets = 15,  // The etcd API reaches all of the above, because a snapshot holds the whole space.
  // ZooKeeper shows some paths despite ACLs, so only a port that requires authentication protects them.
  kZnodePaths = 16,
};

// What a caller without credentials gets from one listener in one space.
struct Grant {
  std::string description;
  unsigned protects = 0;
  unsigned exposes = 0;
  Remedy fix = {};             // Set if the listener exposes anything.
  bool is_undeclared = false;  // Other machines can change data through it, and nobody has declared that.
};

// If the administration is guarded, only the admin socket can enable users.
Remedy EnableUsersRemedy(const std::string& space, bool is_guarded = false) {
  const std::string flags = Concat(space.empty() ? "" : " --space " + space, is_guarded ? " --data-dir DIR" : "");
  return {Concat("Enable users in ", space.empty() ? "default" : "each of these spaces",
                 ", or close the ports that expose it (docs/guide/security.md)"),
          Concat("quorate user add root", flags, " && quorate auth enable", flags)};
}

// The root of `default` can back up and delete any space. If `default` has no users, anyone is that root.
Grant GrantForRoot(const SpaceAccess& space) {
  return {"anyone can back up and delete the space, because default has no users",
          space.has_users || space.is_closed ? unsigned{kAllAssets} : 0U, kAllAssets, EnableUsersRemedy("")};
}

Grant GrantForEtcdApi(const Port& port, const SpaceAccess& space, bool anyone_is_root) {
  const bool is_protected = space.has_users || space.is_closed;
  if (anyone_is_root && (is_protected || space.is_guarded)) return GrantForRoot(space);
  if (is_protected) return {"anyone can read health and metrics only; data needs a user", kAllAssets};
  const std::string name = space.is_default ? "" : ShellQuote(space.names.empty() ? "" : space.names[0], "SPACE");
  if (space.is_default ? port.protection == Port::kGuarded : space.is_guarded) {
    return {"anyone can read and write all etcd keys; administration and backups need root", 0, kEtcdKeys,
            EnableUsersRemedy(name, /*is_guarded=*/true)};
  }
  return {
      Concat("anyone can read and write all keys, set guards, ", space.is_default ? "change members and spaces, " : "",
             "and take a snapshot with all znodes and Consul tokens"),
      0, kAllAssets, EnableUsersRemedy(name)};
}

Grant GrantForZooKeeper(const Port& port, const SpaceAccess& space) {
  if (port.protection == Port::kLogin)
    return {"anyone can send the allowed four-letter words only", kZnodes | kZnodePaths};
  if (space.znode_acls && port.protection != Port::kSkipAcls)
    return {"anyone can do what the ACLs of the znodes allow", kZnodes};
  return {"anyone can read and write all znodes",
          0,
          kZnodes | kZnodePaths,
          {"Set ACLs on the znodes and leave skipACL off, or require authentication (docs/guide/security.md)"}};
}

Grant GrantForConsul(const Port& port, const SpaceAccess& space) {
  if (port.protection == Port::kAclDeny) {
    return {"anyone can do what the anonymous or default token allows", kConsulData | kConsulTokens};
  }
  const std::string capability =
      Concat("anyone can read and write Consul's keys and catalog", space.is_default ? ", and remove members" : "");
  const Remedy fix{"Start the members with --consul acl.enabled=true,acl.default_policy=deny"};
  if (port.protection == Port::kAclAllow)
    return {capability + ", but not read tokens", kConsulTokens, kConsulData, fix};
  return {capability, 0, kConsulData | kConsulTokens, fix};
}

Grant GrantForDns(const Port& port) {
  if (port.protection == Port::kNoToken) return {"nobody can look up anything, because DNS has no token"};
  if (port.protection == Port::kAclDeny)
    return {"anyone can look up the services and nodes that the DNS token may read"};
  return {"anyone can look up all services and nodes",
          0,
          kConsulData,
          {"Start the members with --consul acl.enabled=true,acl.default_policy=deny, and give DNS a token with "
           "--dns token_file=FILE"}};
}

Grant GrantForPeerPort(const Port& port) {
  // Certificates between members do not show that the operator wants to keep clients out, so they cause no warning.
  if (port.protection == Port::kCertificate) return {"a member's certificate is required"};
  if (port.protection == Port::kLoopback) return {"anyone can pose as a member, but only from the same machine"};
  return {"anyone can pose as a member, and so read and change everything",
          0,
          kAllAssets,
          {"Give the members --peer-cert-file, --peer-key-file and --peer-trusted-ca-file (docs/guide/own-ca.md)"}};
}

std::optional<Grant> GrantForPort(const Port& port, const SpaceAccess& space, bool anyone_is_root) {
  if (std::ranges::count(kKnownProtections, port.protection) == 0) return std::nullopt;
  const std::string& protocol = port.protocol;
  if (protocol == Port::kPeer) return GrantForPeerPort(port);
  if (port.protection == Port::kSocketFile) return Grant{"the permissions of the socket file decide who connects"};
  if (port.protection == Port::kMonitoring) return Grant{"anyone can read health and metrics only"};
  if (port.protection == Port::kExempt)
    return Grant{"anyone can look up services and nodes, as --allow-anonymous-dns permits"};
  if (port.protection == Port::kCertificate || port.protection == Port::kCredentials) {
    const unsigned assets = protocol == Port::kZooKeeper ? kZnodes | kZnodePaths
                            : protocol == Port::kConsul  ? kConsulData | kConsulTokens
                            : protocol == Port::kEtcd    ? unsigned{kAllAssets}
                                                         : 0U;
    return Grant{
        port.protection == Port::kCertificate ? "a client certificate is required" : "credentials are required",
        assets};
  }
  if (protocol == Port::kEtcd || protocol == Port::kAdmin)
    return GrantForEtcdApi(port, space, anyone_is_root && port.protection != Port::kGuarded);
  if (protocol == Port::kZooKeeper) return GrantForZooKeeper(port, space);
  if (protocol == Port::kConsul) return GrantForConsul(port, space);
  if (protocol == Port::kDns) return GrantForDns(port);
  if (protocol != Port::kAdminServer) return std::nullopt;
  return Grant{"anyone can list clients, and the paths of ephemeral and watched znodes",
               0,
               kZnodePaths,
               {"Start the members with --zookeeper admin.enableServer=false"}};
}

bool HasSameProtection(const SpaceAccess& a, const SpaceAccess& b) {
  if (a.is_default || b.is_default) return a.is_default == b.is_default;
  return std::tie(a.has_users, a.znode_acls, a.listeners, a.is_closed, a.is_guarded) ==
         std::tie(b.has_users, b.znode_acls, b.listeners, b.is_closed, b.is_guarded);
}

std::string FormatFirstNames(std::vector<std::string> names, bool more) {
  if (more || names.size() > kAccessNamesMax) {
    names.resize(std::min(names.size(), kAccessNamesMax));
    names.emplace_back("others");
  }
  return FormatNames(names);
}

std::string FormatSpaces(const SpaceAccess& group) {
  if (group.is_default) return "space default";
  if (group.names.empty()) return "some spaces";
  return Concat(group.names.size() == 1 && !group.has_more_names ? "space " : "spaces ",
                FormatFirstNames(group.names, group.has_more_names));
}

// One kind of listener, with the members that have it.
struct GrantedPort {
  std::string title;
  std::vector<std::string> locations;
  Grant grant;
};

std::vector<GrantedPort> PortsOfGroup(const SpaceAccess& group, const std::vector<MemberAccess>& members,
                                      bool default_has_users) {
  std::vector<GrantedPort> ports;
  const auto add = [&](std::string_view member, const char* prefix, const Port& port, std::optional<Grant> grant) {
    if (!grant) return;
    const std::string title = Concat(prefix, port.protocol, " port");
    auto existing = std::ranges::find_if(ports, [&](const GrantedPort& one) {
      return one.title == title && one.grant.description == grant->description;
    });
    if (existing == ports.end()) existing = ports.insert(existing, {title, {}, *std::move(grant)});
    if (port.is_undeclared && port.AllowsAnonymousChanges() && existing->grant.exposes != 0)
      existing->grant.is_undeclared = true;
    const std::string location = Concat(member, port.address.empty() ? "" : " at ", port.address);
    if (std::ranges::count(existing->locations, location) == 0) existing->locations.push_back(location);
  };
  for (const MemberAccess& member : members) {
    for (const Port& port : member.report->listeners)
      add(member.name, "the ", port, GrantForPort(port, group, !default_has_users));
    for (const SpaceAccess& owner : member.report->spaces) {
      for (const Port& port : owner.listeners) {
        if (HasSameProtection(owner, group)) {
          add(member.name, group.is_default ? "the " : "the space's own ", port, GrantForPort(port, group, false));
        } else if (owner.is_default && !default_has_users && port.protocol == Port::kEtcd &&
                   port.protection == Port::kOpen) {
          add(member.name, "default's ", port, GrantForRoot(group));
        }
      }
    }
  }
  for (GrantedPort& port : ports) std::ranges::sort(port.locations);
  return ports;
}

void AddOnce(const std::string& text, std::vector<std::string>* texts) {
  if (std::ranges::count(*texts, text) == 0) texts->push_back(text);
}

Finding FindingOfGroup(const SpaceAccess& group, const std::vector<GrantedPort>& ports) {
  Finding finding{Severity::kNote, Check::kAccess, "", "", {}};
  unsigned all_protected = 0, all_exposed = 0;
  for (const GrantedPort& port : ports) {
    all_protected |= port.grant.protects;
    all_exposed |= port.grant.exposes;
  }
  std::vector<std::string> exposing, protecting;
  for (const GrantedPort& port : ports) {
    const Grant& grant = port.grant;
    finding.details.push_back(
        Concat(port.title, " (", FormatFirstNames(port.locations, false), "): ", grant.description));
    if ((grant.protects & all_exposed & ~grant.exposes) != 0) AddOnce(port.title, &protecting);
    if ((grant.exposes & all_protected) == 0) continue;
    AddOnce(port.title, &exposing);
    if (std::ranges::count(finding.fixes, grant.fix.text, &Remedy::text) == 0) finding.fixes.push_back(grant.fix);
  }
  std::string state =
      (all_exposed & kAllAssets) != 0 ? "open to anyone who can connect" : "the client ports are protected";
  if (!exposing.empty()) {
    finding.severity = Severity::kWarning;
    if (protecting.empty()) protecting.emplace_back("the login of its users");
    state = Concat(FormatNames(exposing), exposing.size() == 1 ? " exposes" : " expose", " what ",
                   FormatNames(protecting), protecting.size() == 1 ? " protects" : " protect");
  } else if (std::ranges::any_of(ports, [](const GrantedPort& port) { return port.grant.is_undeclared; })) {
    finding.severity = Severity::kWarning;
    finding.fixes.push_back(
        {"Secure the cluster (docs/guide/security.md). If it is meant to be open, start the "
         "members with --insecure, or with QUORATE_INSECURE=true"});
  }
  finding.message = Concat(FormatSpaces(group), ": ", state);
  return finding;
}

// Each member guards only its own ports, so one member without the flag opens every space.
void CheckRequireAuthIsUniform(const std::vector<MemberAccess>& members, Findings* out) {
  std::vector<std::string> with, without;
  for (const MemberAccess& member : members) {
    if (std::ranges::count(member.report->listeners, Port::kEtcd, &Port::protocol) > 0)
      (member.report->RequiresAuth() ? with : without).emplace_back(member.name);
  }
  if (with.empty() || without.empty()) return;
  out->push_back({Severity::kWarning,
                  Check::kAccess,
                  "",
                  Concat("--require-auth is missing on ", FormatFirstNames(without, false),
                         ": any client that connects there can use the spaces that have no users"),
                  {{"Restart every member with --require-auth (docs/guide/own-ca.md)"}}});
}

// DNS answers NXDOMAIN for whatever its token may not read.
void CheckDnsHasToken(const std::vector<MemberAccess>& members, Findings* out) {
  const auto lacks_token = [](const SpaceAccess& group) {
    return std::ranges::count(group.listeners, Port::kNoToken, &Port::protection) > 0;
  };
  std::vector<std::string> names;
  for (const MemberAccess& member : members) {
    if (std::ranges::any_of(member.report->spaces, lacks_token)) names.emplace_back(member.name);
  }
  if (names.empty()) return;
  out->push_back({Severity::kWarning,
                  Check::kAccess,
                  "",
                  Concat("DNS on ", FormatFirstNames(names, false), " finds no service, because Consul's ACLs deny it"),
                  {{"Start the members with --consul acl.public_dns=true, or with --dns token_file=FILE "
                    "(docs/guide/discovery.md)"}}});
}

}  // namespace

bool ListenerAccess::AllowsAnonymousChanges() const {
  const bool only_reads = protocol == kDns || protocol == kAdminServer || protocol == kMetrics;
  return !only_reads &&
         (protection == kOpen || protection == kGuarded || protection == kSkipAcls || protection == kAclAllow);
}

bool AccessReport::RequiresAuth() const {
  return std::ranges::count(listeners, Port::kCredentials, &Port::protection) > 0;
}

void AccessReport::Add(const SpaceAccess& group) {
  const auto existing =
      std::ranges::find_if(spaces, [&](const SpaceAccess& one) { return HasSameProtection(one, group); });
  if (existing == spaces.end()) return spaces.push_back(group);
  for (const std::string& name : group.names) AddOnce(name, &existing->names);
  std::ranges::sort(existing->names);
  existing->has_more_names =
      existing->has_more_names || group.has_more_names || existing->names.size() > kAccessNamesMax;
  existing->names.resize(std::min(existing->names.size(), kAccessNamesMax));
}

void AccessReport::Redact() {
  for (Port& port : listeners) port.address.clear();
  for (SpaceAccess& group : spaces) {
    for (Port& port : group.listeners) port.address.clear();
    group.names.clear();
    group.has_more_names = true;
  }
}

void AccessReport::KeepOnly(std::string_view name) {
  std::erase_if(spaces, [&](const SpaceAccess& group) {
    return !group.is_default && !group.has_more_names && std::ranges::count(group.names, name) == 0;
  });
  for (SpaceAccess& group : spaces) {
    if (std::ranges::count(group.names, name) == 0) continue;
    group.names = {std::string(name)};
    group.has_more_names = false;
  }
}

Findings CheckAccess(const std::vector<MemberAccess>& members) {
  AccessReport all;
  for (const MemberAccess& member : members) {
    for (const SpaceAccess& group : member.report->spaces) all.Add(group);
  }
  const bool default_has_users =
      std::ranges::any_of(all.spaces, [](const SpaceAccess& group) { return group.is_default && group.has_users; });
  Findings findings;
  for (const SpaceAccess& group : all.spaces) {
    const std::vector<GrantedPort> ports = PortsOfGroup(group, members, default_has_users);
    if (!ports.empty()) findings.push_back(FindingOfGroup(group, ports));
  }
  CheckRequireAuthIsUniform(members, &findings);
  CheckDnsHasToken(members, &findings);
  return findings;
}

}  // namespace quorate::server::health
