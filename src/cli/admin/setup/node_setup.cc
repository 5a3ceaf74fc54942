#include "cli/admin/setup/node_setup.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/ip/host_name.hpp>
#include <cerrno>
#include <cstring>
#include <set>
#include <utility>

#include "cli/common/node_profile.h"
#include "cli/common/start_command.h"
#include "cli/common/subprocess.h"
#include "client/profile.h"
#include "env/posix/file_bytes.h"
#include "node/config/config_file.h"
#include "node/config/zoo_cfg.h"
#include "node/credentials/key_file.h"
#include "node/directory/foreign_data.h"
#include "node/membership/join.h"
#include "quorate/spaces.pb.h"
#include "toolkit/output.h"

namespace quorate::cli::setup {
namespace {

namespace fs = std::filesystem;

constexpr char kSettingsName[] = "quorate.toml";
constexpr char kUnfinishedMarker[] = "setup.unfinished";
constexpr std::uint16_t kPortsPerNode = 4;
constexpr std::uint64_t kBackupShareOfVolume = 5;

env::HostPort PortAfter(const NodePlan& plan, int distance) {
  return {plan.client.host, static_cast<std::uint16_t>(plan.client.port + distance)};
}

// Beside the usual client port, ZooKeeper and Consul get their usual TLS ports.
env::HostPort ZooKeeperPortOf(const NodePlan& plan) {
  return plan.client.port == kClientPort ? env::HostPort{plan.client.host, 2281} : PortAfter(plan, 2);
}

env::HostPort ConsulPortOf(const NodePlan& plan) {
  return plan.client.port == kClientPort ? env::HostPort{plan.client.host, 8501} : PortAfter(plan, 3);
}

env::HostPort DnsPortOf(const NodePlan& plan) {
  return plan.client.port == kClientPort ? env::HostPort{plan.client.host, 8600} : PortAfter(plan, 4);
}

Status FileError(const std::string& action, const fs::path& path, const std::error_code& error) {
  return error ? Status::FailedPrecondition("cannot " + action + " " + path.string() + ": " + error.message())
               : Status();
}

bool Exists(const fs::path& path) {
  std::error_code ignored;
  return fs::exists(path, ignored);
}

Status Move(const fs::path& from, const fs::path& to) {
  std::error_code error;
  fs::rename(from, to, error);
  return FileError("move", from, error);
}

Status ManageService(const char* action) {
  const Status done = Subprocess::OutputOf({"systemctl", action, "quorate.service"}, "", 0).status();
  return done.ok() ? done : Status::FailedPrecondition(done.message() + ": see journalctl -u quorate");
}

// Returns what shows that the store is in use, or an empty string. Every write of data raises the revision.
Result<std::string> FindSignOfUse(client::EtcdClient& client) {
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse members, client.MemberList({}));
  if (members.members_size() > 1) return std::string("other members");
  ASSIGN_OR_RETURN(const etcdserverpb::LeaseLeasesResponse leases, client.LeaseLeases());
  if (leases.header().revision() > 1 || !leases.leases().empty()) return std::string("data");

  etcdserverpb::AuthStatusResponse users;
  RETURN_IF_ERROR(client.Auth("AuthStatus", etcdserverpb::AuthStatusRequest(), &users, true));
  if (users.authrevision() > 1) return std::string("users or roles");

  v1::ListSpacesResponse spaces;
  RETURN_IF_ERROR(
      client.Invoke("/quorate.v1.Spaces/List", v1::ListSpacesRequest(), &spaces, client::EtcdClient::Effect::kRead));
  return std::string(spaces.spaces().empty() ? "" : "spaces");
}

}  // namespace

env::HostPort NodePlan::peer() const {
  return PortAfter(*this, 1);
}

Result<NodePlan> PlanNode(const std::string& name, const std::string& address, std::uint16_t default_port) {
  NodePlan plan{name.empty() ? boost::asio::ip::host_name() : name, {address, default_port}};
  if (const Status valid = server::CheckCommonName(plan.name); !valid.ok())
    return Status::InvalidArgument("--name \"" + Printable(plan.name) + "\": " + valid.message());

  if (const Result<env::HostPort> with_port = env::ParseHostPort(address);
      !server::IsValidHost(address) && with_port.ok())
    plan.client = *with_port;
  if (address.starts_with('[') && address.ends_with(']')) plan.client.host = address.substr(1, address.size() - 2);

  const std::string& host = plan.client.host;
  const bool has_ports = plan.client.port != 0 && plan.client.port <= UINT16_MAX - kPortsPerNode;
  if (server::IsValidHost(host) && !server::IsWildcard(host) && !host.starts_with('*') && has_ports) return plan;
  return Status::InvalidArgument("\"" + Printable(address) +
                                 "\" is not the HOST or HOST:PORT at which other machines reach this one");
}

// ---- The directory

Result<std::unique_ptr<NodeSetup>> NodeSetup::Open(const std::string& directory) {
  ::umask(S_IRWXG | S_IRWXO);  // Most files of a node are secret.
  std::unique_ptr<NodeSetup> setup(new NodeSetup());
  RETURN_IF_ERROR(setup->ChooseDirectory(directory));

  std::error_code error;
  fs::create_directories(setup->directory_, error);
  RETURN_IF_ERROR(FileError("create", setup->directory_, error));
  setup->lock_ = ::open(setup->directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (setup->lock_ < 0) return FileError("open", setup->directory_, {errno, std::generic_category()});
  if (::flock(setup->lock_, LOCK_EX | LOCK_NB) != 0)
    return Status::FailedPrecondition("another command is setting up " + setup->directory_.string());
  if (const std::optional<Account>& account = setup->account_;
      account && ::fchown(setup->lock_, account->user, account->group) != 0)
    return FileError("hand over", setup->directory_, {errno, std::generic_category()});

  if (Exists(setup->staging() / kSettingsName)) RETURN_IF_ERROR(setup->MoveStagedFiles());
  fs::remove_all(setup->staging(), error);
  RETURN_IF_ERROR(FileError("remove", setup->staging(), error));
  return setup;
}

NodeSetup::~NodeSetup() {
  if (lock_ >= 0) ::close(lock_);
}

Status NodeSetup::ChooseDirectory(const std::string& directory) {
  const passwd* const account = directory.empty() && Exists("/etc/quorate") ? ::getpwnam("quorate") : nullptr;
  if (account == nullptr) {
    std::error_code error;
    directory_ = fs::absolute(directory.empty() ? kUnpackagedNodeDirectory : directory, error).lexically_normal();
    settings_file_ = directory_ / kSettingsName;
    return FileError("find", directory, error);
  }

  if (::geteuid() != 0)
    return Status::FailedPrecondition("setting up the package's service needs root: use sudo, or pass --dir");
  directory_ = kPackagedNodeDirectory;
  settings_file_ = fs::path("/etc/quorate") / kSettingsName;
  account_ = Account{account->pw_uid, account->pw_gid};
  has_systemd_ = Exists("/run/systemd/system");
  return Status::Ok();
}

fs::path NodeSetup::profile() const {
  return directory_ / kNodeProfileName;
}

std::optional<server::ServeFlags> NodeSetup::ReadSettings() const {
  const auto values = server::LoadConfigFile(settings_file_);
  if (!values.ok()) return std::nullopt;
  server::ServeFlags flags;
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (const auto found = values->find(std::string(spec.name)); found != values->end())
      flags.*spec.field = found->second;
  }
  return flags;
}

std::optional<server::ServeFlags> NodeSetup::ExistingNode() const {
  std::optional<server::ServeFlags> flags = ReadSettings();
  const bool is_set_up = flags && flags->listed_keys == "true" && server::zookeeper::HasMemberData(flags->data_dir);
  return is_set_up ? flags : std::nullopt;
}

std::string NodeSetup::UnfinishedBackup() const {
  const Result<std::string> backup = env::ReadFileBytes(directory_ / kUnfinishedMarker);
  return backup.ok() ? *backup : "";
}

// ---- Checks

std::vector<std::string> NodeSetup::Stores() const {
  std::set<std::string> candidates{directory_, member()};
  if (const std::optional<server::ServeFlags> flags = ReadSettings()) candidates.insert(flags->data_dir);
  std::erase_if(candidates, [](const std::string& path) { return !server::zookeeper::HasMemberData(path); });
  return {candidates.begin(), candidates.end()};
}

Status NodeSetup::CheckStoresAreUnused() const {
  const std::optional<server::ServeFlags> settings = ReadSettings();
  if (Exists(settings_file_) && !settings) return server::LoadConfigFile(settings_file_).status();
  if (settings && !settings->zoo_cfg.empty())
    return Status::FailedPrecondition(settings_file_.string() + " runs a ZooKeeper ensemble, so nothing was changed");
  RETURN_IF_ERROR(server::RefuseForeignData(directory_));

  for (const std::string& store : Stores()) {
    std::vector<std::string> flags;
    if (settings && settings->data_dir == store) flags = {"--config", settings_file_};
    ASSIGN_OR_RETURN(const std::unique_ptr<LocalNode> node, LocalNode::Open(store, flags, account_));
    ASSIGN_OR_RETURN(const std::string sign, FindSignOfUse(node->client()));
    if (sign.empty()) continue;
    return Status::FailedPrecondition(
        (store + " holds a store that has ")
            .append(sign)
            .append(", so nothing was changed. To start afresh, stop its server and move it away. To keep its data, "
                    "save a backup for quorate init --backup first"));
  }
  return Status::Ok();
}

Status NodeSetup::CheckIsFree(const NodePlan& plan) const {
  RETURN_IF_ERROR(CheckStoresAreUnused());
  const std::vector<std::string> stores = Stores();
  const auto running = std::ranges::find_if(stores, LocalNode::IsRunning);
  if (running != stores.end() && !has_systemd_)
    return Status::FailedPrecondition("a server is using " + *running + ": stop it first");

  std::vector<env::HostPort> ports{plan.peer()};
  if (running == stores.end()) ports.push_back(plan.client);  // A running server frees that port when it stops.
  if (plan.serves_zookeeper) ports.push_back(ZooKeeperPortOf(plan));
  if (plan.serves_consul) ports.push_back(ConsulPortOf(plan));
  if (plan.serves_dns) ports.push_back(DnsPortOf(plan));
  for (const env::HostPort& port : ports) {
    if (server::CanListen(port)) continue;
    return Status::FailedPrecondition("cannot listen on " + port.ToString() +
                                      ": the address is not this machine's, or the port is in use");
  }
  return Status::Ok();
}

// ---- Staging

Status NodeSetup::StageCertificates(const NodePlan& plan, const server::KeyPairPem& ca,
                                    const server::KeyPairPem& node) const {
  const std::string folder = staging() / "tls";
  for (const auto& [name, content] : {std::pair("ca.crt", ca.certificate),
                                      {"ca.key", ca.key},
                                      {"peer-ca.crt", ca.certificate},
                                      {"server.crt", node.certificate},
                                      {"server.key", node.key},
                                      {"server.pem", node.key + node.certificate},
                                      {"peer.crt", node.certificate},
                                      {"peer.key", node.key}}) {
    RETURN_IF_ERROR(server::ReplaceFile(folder, name, content));
  }

  ASSIGN_OR_RETURN(const server::CertificateAuthority authority, server::LoadClusterCa(folder));
  RETURN_IF_ERROR(env::ParseKey(node.key).status());
  const server::KeyPairPem root =
      authority.Issue({.common_name = "root", .days = server::kNeverExpires, .key = node.key});
  return server::ReplaceFile(
      staging(), kNodeProfileName,
      client::FormatProfile({"https://" + plan.client.ToString(), ""}, root.key, root.certificate, ca.certificate));
}

Result<std::unique_ptr<LocalNode>> NodeSetup::RunStagedNode(const NodePlan& plan) const {
  RETURN_IF_ERROR(GiveToAccount(staging()));
  return LocalNode::Open(staging() / "member",
                         {"--name", plan.name, "--advertise-peer", plan.peer().ToString(), "--cluster-token",
                          plan.cluster_token, "--require-auth", "--listed-keys", "--tls-dir", staging() / "tls"},
                         account_);
}

// The first node has `join` too, so that it never founds a second cluster after it has lost its data. The admin port
// stays closed, because it has no TLS.
Settings NodeSetup::SettingsOf(const NodePlan& plan) const {
  std::error_code ignored;
  const std::uint64_t backup_mib = (fs::space(directory_, ignored).capacity >> 20) / kBackupShareOfVolume;
  Settings settings;
  server::ServeFlags& flags = settings.flags;
  flags.name = plan.name;
  flags.data_dir = member();
  flags.listen_etcd = plan.client.ToString();
  flags.advertise_peer = plan.peer().ToString();
  flags.cluster_token = plan.cluster_token;
  flags.initial_cluster = plan.peers;
  flags.join = flags.require_auth = flags.listed_keys = "true";
  flags.tls_dir = tls();
  flags.auto_compaction_retention = "1h";
  flags.log_retention = "24h";
  flags.backup_dir = directory_ / "backups";
  if (!ignored && backup_mib != 0) flags.backup_size = std::to_string(backup_mib) + "MiB";
  if (plan.serves_zookeeper) {
    flags.zookeeper = "secureClientPort=" + std::to_string(ZooKeeperPortOf(plan).port) +
                      ",secureClientPortAddress=" + plan.client.host;
  }
  if (plan.serves_consul) {
    flags.listen_consul = ConsulPortOf(plan).ToString();
    flags.consul = "acl.enabled=true,acl.default_policy=deny";
  }
  if (plan.serves_dns) {
    flags.listen_dns = DnsPortOf(plan).ToString();
    flags.allow_anonymous_dns = "true";
    flags.consul += ",acl.public_dns=true";
  }

  const server::ServeFlags defaults;
  for (const server::FlagSpec& spec : server::ServeFlagSpecs()) {
    if (flags.*spec.field != defaults.*spec.field || spec.name == "name") settings.origins[spec.name] = "";
  }
  return settings;
}

Status NodeSetup::GiveToAccount(const fs::path& tree) const {
  if (!account_) return Status::Ok();
  std::error_code error;
  std::vector<fs::path> paths{tree};
  for (fs::recursive_directory_iterator entry(tree, error), end; !error && entry != end; entry.increment(error))
    paths.push_back(entry->path());
  for (const fs::path& path : paths) {
    if (::lchown(path.c_str(), account_->user, account_->group) != 0) error = {errno, std::generic_category()};
  }
  return FileError("hand over", tree, error);
}

// ---- Commit

Status NodeSetup::Commit(const NodePlan& plan) const {
  if (has_systemd_) RETURN_IF_ERROR(ManageService("stop"));
  // A client may have written to the package's server since the first check.
  if (Status unused = CheckStoresAreUnused(); !unused.ok()) {
    if (has_systemd_) RETURN_IF_ERROR(ManageService("start"));
    return unused;
  }

  RETURN_IF_ERROR(GiveToAccount(staging()));
  RETURN_IF_ERROR(SetOldFilesAside());
  RETURN_IF_ERROR(server::ReplaceFile(directory_, kUnfinishedMarker, plan.backup));
  RETURN_IF_ERROR(server::ReplaceFile(staging(), kSettingsName, ExampleConfigFile(SettingsOf(plan))));
  return MoveStagedFiles();
}

// The package keeps its store in DIR itself. Without the file `cluster`, which moves first, the rest is no store.
Status NodeSetup::SetOldFilesAside() const {
  std::vector<fs::path> old{directory_ / "cluster", member(), tls(), profile()};
  std::error_code error;
  if (Exists(old.front())) {
    const std::set<fs::path> kept{staging().filename(), "backups", "lost+found", "purge-with-package", kSettingsName};
    for (fs::directory_iterator entry(directory_, error), end; !error && entry != end; entry.increment(error)) {
      const fs::path name = entry->path().filename();
      if (!kept.contains(name) && !name.string().starts_with("unused-")) old.push_back(entry->path());
    }
    RETURN_IF_ERROR(FileError("list", directory_, error));
  }
  if (std::ranges::none_of(old, Exists) && !Exists(settings_file_)) return Status::Ok();

  fs::path folder;
  for (int number = 1; folder.empty() || Exists(folder); ++number)
    folder = directory_ / ("unused-" + std::to_string(number));
  const Result<std::string> old_settings = env::ReadWholeFile(settings_file_);
  RETURN_IF_ERROR(server::ReplaceFile(folder, kSettingsName, old_settings.ok() ? *old_settings : ""));
  for (const fs::path& path : old) {
    if (Exists(path)) RETURN_IF_ERROR(Move(path, folder / path.filename()));
  }
  PrintLine("The earlier settings and files are now in " + folder.string() + ".");
  return Status::Ok();
}

Status NodeSetup::MoveStagedFiles() const {
  for (const fs::path& target : {tls(), member(), profile()}) {
    const fs::path staged = staging() / target.filename();
    if (Exists(staged)) RETURN_IF_ERROR(Move(staged, target));
  }
  // Writing the marker again makes the moves durable.
  RETURN_IF_ERROR(server::ReplaceFile(directory_, kUnfinishedMarker, UnfinishedBackup()));

  // The package's settings may be on another file system. They hold no secret, and the service must read them.
  ASSIGN_OR_RETURN(const std::string settings, env::ReadWholeFile(staging() / kSettingsName));
  RETURN_IF_ERROR(server::ReplaceFile(settings_file_.parent_path(), kSettingsName, settings));
  std::error_code error;
  fs::permissions(settings_file_, fs::perms::group_read | fs::perms::others_read, fs::perm_options::add, error);
  if (!error) fs::remove_all(staging(), error);
  return FileError("finish", settings_file_, error);
}

// ---- Running

Result<std::unique_ptr<LocalNode>> NodeSetup::RunNode() const {
  const std::optional<server::ServeFlags> settings = ReadSettings();
  return LocalNode::Open(settings ? settings->data_dir : member().string(),
                         {"--config", settings_file_, "--backup-dir", ""}, account_);
}

Result<bool> NodeSetup::Start() const {
  if (has_systemd_) {
    RETURN_IF_ERROR(ManageService("enable"));
    RETURN_IF_ERROR(ManageService("start"));
    return true;
  }
  if (LocalNode::IsRunning(member())) return true;

  PrintLine(std::string("Start this node with:\n  ") + (account_ ? "runuser -u quorate -- " : "") +
            "quorate serve --config " + QuoteForShell(settings_file_.string()));
  if (FindNodeProfile() != profile())
    PrintLine("For commands on this machine:\n  export QUORATE_PROFILE=" + QuoteForShell(profile().string()));
  return false;
}

void NodeSetup::Finish() const {
  std::error_code ignored;
  fs::remove(directory_ / kUnfinishedMarker, ignored);
}

}  // namespace quorate::cli::setup
