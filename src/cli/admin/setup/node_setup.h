// NodeSetup makes the files of one node for `quorate init` and `quorate join`, and starts it.
//
//   DIR/member        the data directory
//   DIR/tls           the certificates, the CA's key and the listed keys
//   DIR/backups       the node's own backups
//   DIR/node.profile  the profile of the commands that run on this machine
//
// With the package, DIR is /var/lib/quorate, and the settings are /etc/quorate/quorate.toml. Otherwise the settings are
// DIR/quorate.toml.
//
// An interruption is harmless. Everything is first made in DIR/.quorate-staging, where no client can have reached it,
// so the next run deletes it. The staged settings file is the commit point: once it exists, the next run moves the rest
// into place.
//
// The methods block. Not thread-safe.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/admin/setup/local_node.h"
#include "env/posix/host_port.h"
#include "node/authority/certificate_authority.h"
#include "toolkit/settings.h"

namespace quorate::cli::setup {

inline constexpr std::uint16_t kClientPort = 2379;

struct NodePlan {
  std::string name;
  env::HostPort client;  // The other ports follow from this one.
  std::string cluster_token = {};
  std::string peers = {};   // Of the other members, separated by commas.
  std::string backup = {};  // The absolute path of the backup that is restored, if any.
  bool serves_zookeeper = false;
  bool serves_consul = false;
  bool serves_dns = false;  // Requires `serves_consul`.

  env::HostPort peer() const;
};

// Parses HOST or HOST:PORT. An empty `name` stands for this machine's host name.
Result<NodePlan> PlanNode(const std::string& name, const std::string& address, std::uint16_t default_port);

class NodeSetup {
 public:
  // Locks the directory, and completes a run that was interrupted after its commit point. If `directory` is empty, it
  // is the package's, or else quorate.node.
  static Result<std::unique_ptr<NodeSetup>> Open(const std::string& directory);
  NodeSetup(const NodeSetup&) = delete;
  NodeSetup& operator=(const NodeSetup&) = delete;
  ~NodeSetup();

  // Returns the settings, if an earlier run has set the node up, and the node has its data.
  std::optional<server::ServeFlags> ExistingNode() const;
  // From Commit until Finish, returns the plan's backup, even in a later run. Otherwise returns an empty string.
  std::string UnfinishedBackup() const;

  // Fails if this machine has a store that was ever written to, or cannot listen at the node's address.
  Status CheckIsFree(const NodePlan& plan) const;
  Status StageCertificates(const NodePlan& plan, const server::KeyPairPem& ca, const server::KeyPairPem& node) const;
  Result<std::unique_ptr<LocalNode>> RunStagedNode(const NodePlan& plan) const;
  // Stops the package's server, sets its unused store aside, and puts the staged files in place.
  Status Commit(const NodePlan& plan) const;
  Result<std::unique_ptr<LocalNode>> RunNode() const;
  // Starts the service if systemd manages it, and returns true. Otherwise prints the command that serves.
  Result<bool> Start() const;
  void Finish() const;

  std::filesystem::path staging() const { return directory_ / ".quorate-staging"; }
  std::filesystem::path tls() const { return directory_ / "tls"; }
  std::filesystem::path member() const { return directory_ / "member"; }
  std::filesystem::path profile() const;
  const std::filesystem::path& settings_file() const { return settings_file_; }

 private:
  NodeSetup() = default;

  Status ChooseDirectory(const std::string& directory);
  std::optional<server::ServeFlags> ReadSettings() const;
  Status CheckStoresAreUnused() const;
  Settings SettingsOf(const NodePlan& plan) const;
  Status GiveToAccount(const std::filesystem::path& tree) const;
  Status SetOldFilesAside() const;
  Status MoveStagedFiles() const;
  std::vector<std::string> Stores() const;

  std::filesystem::path directory_;
  std::filesystem::path settings_file_;
  std::optional<Account> account_;  // The package's, if the package is used.
  bool has_systemd_ = false;
  int lock_ = -1;
};

}  // namespace quorate::cli::setup
