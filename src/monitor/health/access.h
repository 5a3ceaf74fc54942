// The `access` check reports what a caller without credentials can do on each listener and in each space.
//
// Each member describes its listeners and its replicas in an AccessReport, which is part of its health report.
// CheckAccess combines the reports. These are plain values and pure functions.
//
// Invariant: the size of a report and the number of findings do not grow with the number of spaces, because spaces
// with the same protection form one group.
#pragma once

#include <compare>
#include <string>
#include <string_view>
#include <vector>

#include "monitor/health/finding.h"

namespace quorate::server::health {

struct ListenerAccess {
  // Members of different builds exchange these strings. A build skips a listener whose strings it does not know.
  static constexpr char kEtcd[] = "etcd", kAdmin[] = "admin", kMetrics[] = "metrics", kPeer[] = "peer",
                        kZooKeeper[] = "ZooKeeper", kAdminServer[] = "AdminServer", kConsul[] = "Consul",
                        kDns[] = "DNS";
  static constexpr char kOpen[] = "open";                // The listener itself demands nothing.
  static constexpr char kCertificate[] = "certificate";  // It demands a client certificate.
  static constexpr char kSocketFile[] = "socket-file";   // File permissions decide who connects.
  static constexpr char kLoopback[] = "loopback";        // It is an open peer port that only this machine reaches.
  static constexpr char kMonitoring[] = "monitoring";    // It serves no data.
  static constexpr char kLogin[] = "login";              // ZooKeeper's clients must authenticate.
  static constexpr char kSkipAcls[] = "skip-acls";       // ZooKeeper's ACLs are ignored.
  static constexpr char kAclAllow[] = "acl-allow";       // Consul's ACLs are enabled, and allow by default.
  static constexpr char kAclDeny[] = "acl-deny";         // Consul's ACLs are enabled, and deny by default.
  static constexpr char kCredentials[] = "credentials";  // --require-auth closes it.
  static constexpr char kExempt[] = "exempt";            // It is a DNS port that --allow-anonymous-dns opens.

  static constexpr char kGuarded[] = "guarded";   // It is open for etcd's data, but its administration needs root.
  static constexpr char kNoToken[] = "no-token";  // It is a DNS port whose token may read nothing.

  // Returns true if the listener itself lets a caller without credentials change data or members.
  bool AllowsAnonymousChanges() const;

  std::string protocol;
  std::string protection;
  std::string address = {};    // Empty if it is withheld, or differs among the spaces of a group.
  bool is_undeclared = false;  // Other machines can reach it, and its member runs without --insecure.
  auto operator<=>(const ListenerAccess&) const = default;
};

// A group of spaces that are protected in the same way.
struct SpaceAccess {
  bool is_default = false;
  bool has_users = false;
  bool znode_acls = false;
  std::vector<ListenerAccess> listeners;  // Listeners that serve only these spaces.
  std::vector<std::string> names;         // The first few, sorted.
  bool has_more_names = false;            // The group has spaces that `names` omits.
  bool is_closed = false;                 // The space is closed, or has its own CA.
  bool is_guarded = false;                // Its administration needs root. For `default`, each listener says so.
};

struct AccessReport {
  std::vector<ListenerAccess> listeners;  // Listeners that serve every space.
  std::vector<SpaceAccess> spaces;        // `default`, and the spaces of which the member has a replica.

  // Returns true if the member runs with --require-auth. A member without an etcd port counts as one without the flag.
  bool RequiresAuth() const;
  // Adds `group`, or merges its names into the group that has the same protection.
  void Add(const SpaceAccess& group);
  // Removes addresses and the names of spaces.
  void Redact();
  // Removes the groups that cannot contain the space `name`. `default` stays, because its root controls every space.
  void KeepOnly(std::string_view name);
};

struct MemberAccess {
  std::string_view name;
  const AccessReport* report;
};

// Returns one finding for each group of spaces. The finding is a warning if one listener exposes data that another
// protects, or if other machines can change the data although nobody has declared that. It is a note otherwise. If
// members disagree about the state of `default`, the first member's report is used.
Findings CheckAccess(const std::vector<MemberAccess>& members);

}  // namespace quorate::server::health
