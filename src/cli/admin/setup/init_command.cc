// Implements `quorate init`, which makes a secure cluster of one node, empty or from a backup.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <memory>

#include "base/hex.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/admin/commands.h"
#include "cli/admin/setup/credentials_client.h"
#include "cli/admin/setup/node_setup.h"
#include "cli/admin/status.h"
#include "cli/common/subprocess.h"
#include "env/posix/os_random.h"
#include "node/credentials/key_file.h"
#include "node/process/child_process.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace setup {
namespace {

constexpr char kRecoveryHeading[] =
    "# The recovery file of a Quorate cluster. It holds the key of the cluster's CA, so keep it secret, and off the\n"
    "# nodes. If all nodes are lost, run: quorate init ADDRESS --backup BACKUP --recovery-file THIS_FILE\n";

struct InitArguments {
  std::string address;
  std::string name;
  std::string directory;
  std::string recovery_file = "quorate-recovery.pem";
  std::string backup;
  bool makes_new_ca = false;
  bool serves_zookeeper = false;
  bool serves_consul = false;
  bool serves_dns = false;
};

Result<server::CertificateAuthority> ChooseCa(const InitArguments& arguments) {
  const std::string& file = arguments.recovery_file;
  std::error_code ignored;
  const bool exists = std::filesystem::exists(file, ignored);
  const bool recovers = !arguments.backup.empty() && !arguments.makes_new_ca;
  if (recovers && exists) return server::CertificateAuthority::Load(file, file);
  if (recovers) {
    return Status::NotFound("there is no " + file +
                            ": name the cluster's recovery file with --recovery-file. Without it, pass --new-ca, and "
                            "give every client a new profile");
  }

  if (exists)
    return Status::FailedPrecondition(file + " belongs to another cluster or CA: choose another --recovery-file");
  const std::filesystem::path folder = std::filesystem::absolute(file, ignored).parent_path();
  if (::access(folder.c_str(), W_OK) != 0)
    return Status::FailedPrecondition("cannot write the recovery file to " + folder.string() + ": set --recovery-file");
  // Each CA has a name of its own, because Java and Go choose a client certificate by the name of its issuer.
  return server::CertificateAuthority::Create("Quorate CA " + Hex(env::OsRandom().Next()), server::kNeverExpires);
}

Status RestoreBackup(const InitArguments& arguments, const NodePlan& plan, const server::CertificateAuthority& ca,
                     const NodeSetup& setup) {
  ASSIGN_OR_RETURN(const std::string report,
                   Subprocess::OutputOf({server::OwnExecutablePath(), "snapshot", "restore", "--json", "--name",
                                         plan.name, "--data-dir", setup.staging() / "member", "--advertise-peer",
                                         plan.peer().ToString(), "--cluster-token", plan.cluster_token, plan.backup},
                                        "", 0));

  // The report names the CA of the backup's cluster.
  ASSIGN_OR_RETURN(const std::string fingerprint, server::FingerprintOfPem(ca.pem().certificate));
  if (arguments.makes_new_ca || report.find(HexBytes(fingerprint)) != std::string::npos) return Status::Ok();
  return Status::FailedPrecondition(
      arguments.recovery_file + " is not the recovery file of this backup's cluster. Without that file, pass --new-ca");
}

// Returns the clients' credentials that stay valid. The node withdraws the keys of the former nodes by itself.
Result<v1::CredentialList> RevokeUnwanted(client::EtcdClient& client, bool keeps_clients) {
  ASSIGN_OR_RETURN(const v1::CredentialList all, ListCredentials(client));
  v1::CredentialList valid;
  for (const v1::Credential& credential : all.credentials()) {
    if (credential.kind() == v1::Credential::NODE) continue;
    if (keeps_clients && credential.kind() != v1::Credential::JOIN_TOKEN) {
      *valid.add_credentials() = credential;
      continue;
    }
    const Status revoked = RevokeCredentials(client, credential.id()).status();
    if (revoked.code() != StatusCode::kNotFound) RETURN_IF_ERROR(revoked);  // A token may just have expired.
  }
  return valid;
}

// A backup does not record the ports of its cluster, but its data shows which clients will come back. DNS is not
// opened this way, because it answers without credentials.
Status OpenPortsForRestoredData(client::EtcdClient& client, NodePlan* plan) {
  ASSIGN_OR_RETURN(const v1::Contents contents, FetchContents(client));
  ASSIGN_OR_RETURN(const v1::CredentialList list, ListCredentials(client));

  const bool has_zookeeper_clients =
      std::ranges::contains(list.credentials(), v1::Credential::ZOOKEEPER_CLIENT, &v1::Credential::kind);
  if (!plan->serves_zookeeper && (contents.znodes() != 0 || has_zookeeper_clients)) {
    plan->serves_zookeeper = true;
    PrintLine("The backup has znodes or ZooKeeper's clients, so the cluster serves them, as with --zookeeper.");
  }
  if (!plan->serves_consul && contents.consul_bytes() != 0) {
    plan->serves_consul = true;
    PrintLine("The backup has services or other data of Consul's, so the cluster serves them, as with --consul.");
  }
  return Status::Ok();
}

// Returns the report on the restored credentials, which is empty without a backup.
Result<std::string> PrepareState(const InitArguments& arguments, NodePlan* plan, const NodeSetup& setup) {
  ASSIGN_OR_RETURN(const std::unique_ptr<LocalNode> node, setup.RunStagedNode(*plan));
  RETURN_IF_ERROR(AddRootAndEnableAuth(node->client()));
  if (arguments.backup.empty()) return std::string();

  RETURN_IF_ERROR(OpenPortsForRestoredData(node->client(), plan));
  ASSIGN_OR_RETURN(const v1::CredentialList valid, RevokeUnwanted(node->client(), !arguments.makes_new_ca));
  if (valid.credentials().empty()) return std::string("The backup is restored. No client has a valid profile.\n");
  return "The backup is restored, and these credentials are valid. Revoke again those that you had revoked since.\n" +
         FormatCredentials(valid, /*as_json=*/false);
}

// A script that repeats `init` on a node that has lost its data must not found a second cluster beside the first.
Status CheckHadNoPeers(const NodeSetup& setup) {
  const Result<server::KeyList> list = server::ReadKeyList(setup.tls());
  if (!list.ok() || std::ranges::count(list->keys, coord::ListedKey::Kind::kNode, &coord::ListedKey::kind) < 2)
    return Status::Ok();
  return Status::FailedPrecondition(
      "this machine was a node of a cluster with other nodes: run quorate join. To found a new cluster, move " +
      setup.tls().string() + " away first");
}

// A restore may add ports to `plan`.
Status FoundCluster(const InitArguments& arguments, NodePlan& plan, const NodeSetup& setup) {
  if (arguments.backup.empty()) RETURN_IF_ERROR(CheckHadNoPeers(setup));
  RETURN_IF_ERROR(setup.CheckIsFree(plan));
  ASSIGN_OR_RETURN(const server::CertificateAuthority ca, ChooseCa(arguments));
  RETURN_IF_ERROR(
      setup.StageCertificates(plan, ca.pem(), server::IssueNodeCertificate(ca, plan.name, plan.client.host)));
  if (!arguments.backup.empty()) RETURN_IF_ERROR(RestoreBackup(arguments, plan, ca, setup));
  ASSIGN_OR_RETURN(const std::string report, PrepareState(arguments, &plan, setup));
  if (!arguments.backup.empty()) RETURN_IF_ERROR(setup.CheckIsFree(plan));
  RETURN_IF_ERROR(setup.Commit(plan));
  std::fputs(report.c_str(), stdout);
  return Status::Ok();
}

Status CheckIsRepetition(const InitArguments& arguments, const NodePlan& plan, const server::ServeFlags& existing,
                         const NodeSetup& setup) {
  const bool is_same =
      existing.advertise_peer == plan.peer().ToString() && (arguments.name.empty() || existing.name == plan.name) &&
      (!plan.serves_zookeeper || !existing.zookeeper.empty()) &&
      (!plan.serves_consul || !existing.listen_consul.empty()) && (!plan.serves_dns || !existing.listen_dns.empty());
  if (!is_same) {
    return Status::FailedPrecondition("this machine is already the node " + existing.name +
                                      ", with other settings. To change them, edit " + setup.settings_file().string());
  }
  if (plan.backup.empty() || plan.backup == setup.UnfinishedBackup()) return Status::Ok();
  return Status::FailedPrecondition("this node has data, so nothing was restored. Stop it, and move " +
                                    setup.member().string() + " away first");
}

// The file is written after the commit, so that it never holds the CA of a cluster that has not come to exist.
Status WriteRecoveryFile(const std::string& file, const NodeSetup& setup) {
  ASSIGN_OR_RETURN(const server::CertificateAuthority ca, server::LoadClusterCa(setup.tls()));
  if (std::error_code ignored; std::filesystem::exists(file, ignored)) {
    const Result<server::CertificateAuthority> saved = server::CertificateAuthority::Load(file, file);
    if (saved.ok() && saved->pem().key == ca.pem().key) return Status::Ok();
    return Status::FailedPrecondition(file + " belongs to another cluster or CA: choose another --recovery-file");
  }

  const std::filesystem::path path = std::filesystem::absolute(file);
  RETURN_IF_ERROR(
      server::ReplaceFile(path.parent_path(), path.filename(), kRecoveryHeading + ca.pem().key + ca.pem().certificate));
  PrintLine("Move " + file + " to a safe place off the nodes. With it and a backup, the cluster survives their loss.");
  return Status::Ok();
}

Status Init(const InitArguments& arguments) {
  ASSIGN_OR_RETURN(NodePlan plan, PlanNode(arguments.name, arguments.address, kClientPort));
  plan.cluster_token = Hex(env::OsRandom().Next());
  if (!arguments.backup.empty()) plan.backup = std::filesystem::absolute(arguments.backup);
  plan.serves_zookeeper = arguments.serves_zookeeper;
  plan.serves_consul = arguments.serves_consul || arguments.serves_dns;
  plan.serves_dns = arguments.serves_dns;

  ASSIGN_OR_RETURN(const std::unique_ptr<NodeSetup> setup, NodeSetup::Open(arguments.directory));
  const std::optional<server::ServeFlags> existing = setup->ExistingNode();
  RETURN_IF_ERROR(existing ? CheckIsRepetition(arguments, plan, *existing, *setup)
                           : FoundCluster(arguments, plan, *setup));
  RETURN_IF_ERROR(WriteRecoveryFile(arguments.recovery_file, *setup));

  ASSIGN_OR_RETURN(std::unique_ptr<LocalNode> node, setup->RunNode());
  ASSIGN_OR_RETURN(const std::string join, MakeJoinCommand(node->client(), plan.client.ToString(), kJoinTokenSeconds));
  node.reset();
  ASSIGN_OR_RETURN(const bool is_running, setup->Start());
  if (is_running) PrintLine("The node serves on https://" + plan.client.ToString() + ".");
  if (plan.serves_dns) {
    PrintLine("Anyone who reaches a node's DNS port can look up all services.");
  } else if (plan.serves_consul && (!existing || existing->listen_dns.empty())) {
    PrintLine("DNS is off, because there was no --dns. To add it: docs/guide/discovery.md");
  }
  PrintLine("Within an hour, run this on two more machines:\n  " + join);
  setup->Finish();
  return Status::Ok();
}

}  // namespace
}  // namespace setup

void AddInit(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<setup::InitArguments>();
  CLI::App* init = app.add_subcommand("init", "Make this machine the first node of a secure cluster.");
  init->add_option("ADDRESS", arguments->address,
                   "HOST or HOST:PORT at which clients and other nodes reach this machine")
      ->required();
  init->add_option("--name", arguments->name, "this node's name (default: the host name)");
  init->add_option("--dir", arguments->directory,
                   "directory for the node's settings and files (default: the package's, or else quorate.node)");
  init->add_flag("--zookeeper", arguments->serves_zookeeper, "also serve ZooKeeper's clients, with TLS on port 2281");
  init->add_flag("--consul", arguments->serves_consul,
                 "also serve service discovery and Consul's clients, with TLS and ACLs on port 8501");
  init->add_flag(
      "--dns", arguments->serves_dns,
      "also answer DNS on port 8600, where anyone who reaches it can look up all services; implies --consul");
  init->add_option("--recovery-file", arguments->recovery_file,
                   "file to write the CA's key to; with --backup, the file to read it from")
      ->capture_default_str();
  CLI::Option* backup =
      init->add_option("--backup", arguments->backup, "restore this backup, or the newest one in this directory");
  init->add_flag("--new-ca", arguments->makes_new_ca, "make a new CA for the restored cluster; no old profile works")
      ->needs(backup);
  init->footer(
      "Sets up TLS on every link, users, compaction, log retention and hourly backups.\n"
      "With the package and systemd, it starts the service. Otherwise it prints the\n"
      "command that serves. It is safe to repeat, and never replaces a store that has\n"
      "been written to. Clients use PORT, by default 2379, and peers the next one.\n"
      "With another PORT, the ports of ZooKeeper, Consul and DNS follow those two.\n"
      "Examples:\n"
      "  quorate init 10.0.0.1\n"
      "  quorate init 10.0.0.1 --backup backups --recovery-file quorate-recovery.pem");
  init->callback([arguments, action] {
    *action = [arguments] {
      const Status status = setup::Init(*arguments);
      return status.ok() ? kExitGood : FailToRun("init", status.message());
    };
  });
}

}  // namespace quorate::cli
