#include "node/config/zoo_cfg.h"

#include <strings.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "base/quantities.h"
#include "base/text.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "node/config/zookeeper/java_properties.h"
#include "node/config/zookeeper/jvm_flags.h"
#include "node/config/zookeeper/old_data.h"
#include "node/process/lock_out.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::streamsize kFileBytesMax = 1 << 20;
// ZooKeeper's defaults, where they differ from the defaults of --listen-zookeeper.
constexpr std::string_view kFileDefaults =
    "tickTime=3000,maxClientCnxns=60,admin.enableServer=true,admin.serverAddress=0.0.0.0,"
    "metricsProvider.httpHost=0.0.0.0";

Result<std::string> ReadSmallFile(const std::string& path) {
  std::string bytes(kFileBytesMax, '\0');
  std::ifstream file(path, std::ios::binary);
  if (file.read(bytes.data(), kFileBytesMax))
    return Status::InvalidArgument(path + " is too large for a configuration file");
  if (!file.eof())
    return Status::InvalidArgument("cannot read " + path + ": " + std::generic_category().message(errno));
  bytes.resize(static_cast<std::size_t>(file.gcount()));
  return NormalizeText(std::move(bytes), path);
}

Status LoadConfigFile(const std::string& path, const ServeFlags& flags, Properties* properties) {
  const Result<std::string> text = ReadSmallFile(path);
  if (!text.ok()) return Status::InvalidArgument("--zoo-cfg: " + text.status().message());
  ParseJavaProperties(*text, path, properties);
  ReadServerJvmFlags(JvmFlags::kOverridingFile, properties);
  properties->SetAll(flags.zookeeper, kCommandLineOrigin);
  return properties->status();
}

void SetIfEmpty(std::string* flag, std::string value) {
  if (flag->empty()) *flag = std::move(value);
}

// Sets the property "myid" from the file DATA_DIR/myid. A single server needs no such file.
Status FindMyId(const std::string& data_dir, Properties& properties) {
  const ServerLines servers = TakeServerLines(properties);
  if (servers.empty() || properties.Take("myid") || !properties.status().ok()) return properties.status();
  const std::string path = data_dir + "/myid";
  const Result<std::string> text = servers.size() == 1 ? std::to_string(servers.begin()->first) : ReadSmallFile(path);
  if (!text.ok()) {
    return Status::InvalidArgument("--zoo-cfg: " + text.status().message() +
                                   ". That file identifies this member's server.N line");
  }
  const std::string_view lines = Trim(*text);
  properties.Set("myid", lines.substr(0, lines.find('\n')), path);
  return Status::Ok();
}

// In containers, a server's own line often has the wildcard address, while the other servers' files have its host name.
std::string OwnPeerAddress(env::HostPort peer, const ServeFlags& flags) {
  if (!flags.advertise_peer.empty()) return flags.advertise_peer;
  std::array<char, HOST_NAME_MAX + 1> name{};
  if (IsAnyHost(peer.host) && ::gethostname(name.data(), HOST_NAME_MAX) == 0) peer.host = name.data();
  return peer.ToString();
}

// The voters bootstrap the cluster. An observer joins later, once the leader has added it as a member.
void FillInMembers(const EnsembleSettings& ensemble, ServerId myid, Properties& properties, ServeFlags* flags) {
  bool listen_on_all = false;
  properties.TakeBool("quorumListenOnAllIPs", &listen_on_all);
  if (!flags->initial_cluster.empty()) return;
  for (const auto& [id, line] : ensemble.servers) {
    if (line.observer && id != myid) continue;
    const env::HostPort peer = ensemble.PeerAddress(line);
    if (id != myid && IsAnyHost(peer.host))
      properties.Refuse("server." + std::to_string(id), "other servers cannot connect to a wildcard address");
    flags->initial_cluster +=
        MemberNameOf(id) + "=" + (id == myid ? OwnPeerAddress(peer, *flags) : peer.ToString()) + ",";
  }
  const ServerLine& own_line = ensemble.servers.at(myid);
  if (own_line.observer) SetIfEmpty(&flags->join, "true");
  if (ensemble.servers.size() == 1 && ensemble.standalone_enabled) return;
  env::HostPort listen = ensemble.PeerAddress(own_line);
  if (listen_on_all) listen.host = kAnyHost;
  // Otherwise the node listens on its address in the member table, even if peerPortOffset is later removed.
  if (IsAnyHost(listen.host) || ensemble.servers.size() == 1) SetIfEmpty(&flags->listen_peer, listen.ToString());
}

// Runs before FillInClientPort(), which accepts a file without a plaintext port only if it has a secure one.
void FillInSecurePort(const env::HostPort& address, const std::string& origin, Properties& properties) {
  if (address.port == 0) return;
  const auto given = properties.all().find("secureClientPort");
  if (given != properties.all().end() && given->second.origin == kCommandLineOrigin) return;
  if (given != properties.all().end() && given->second.text != std::to_string(address.port)) {
    return properties.Refuse("secureClientPort",
                             "conflicts with this server's server.N line, which has " + address.ToString());
  }
  properties.Set("secureClientPort", std::to_string(address.port), origin);
  if (!properties.all().contains("secureClientPortAddress"))
    properties.Set("secureClientPortAddress", address.host, origin);
}

void FillInClientPort(env::HostPort address, Properties& properties, ServeFlags* flags) {
  std::uint64_t port = address.port;
  properties.TakeNumber("clientPort", 0, UINT16_MAX, &port);
  std::string host = properties.Take("clientPortAddress").value_or(address.port == 0 ? kAnyHost : address.host);
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  if (!flags->listen_zookeeper.empty()) return;
  if (address.port != 0 && port != address.port && properties.all().at("clientPort").origin != kCommandLineOrigin) {
    properties.Refuse("clientPort", "conflicts with this server's server.N line, which has " + address.ToString());
  }
  if (address.port == 0 || !IsAnyHost(host)) address.host = host;
  address.port = static_cast<std::uint16_t>(port);
  if (port != 0) {
    flags->listen_zookeeper = address.ToString();
  } else if (!properties.all().contains("secureClientPort")) {
    properties.Refuse("clientPort", flags->zoo_cfg + " names no port for clients");
  }
}

// `may_switch` is false if --initial-cluster replaces the server lines, whose majority a switch in place needs.
Status CheckNoUnimportedData(Properties& properties, const ServeFlags& flags, bool may_switch) {
  if (properties.Take("awaitImport") || HasMemberData(flags.data_dir)) return Status::Ok();
  if (std::error_code ignored; may_switch && std::filesystem::exists(flags.data_dir + "/" + kSwitchFile, ignored))
    return Status::Ok();

  for (const char* const key : {"dataDir", "dataLogDir"}) {
    const auto directory = properties.all().find(key);
    if (directory == properties.all().end()) continue;
    const std::string folder = directory->second.text + "/" + kZooKeeperFolder;
    if (IsLockedOut(folder) && HasZooKeeperData(folder + kLockedOutSuffix)) {
      return Status::FailedPrecondition(
          folder + kLockedOutSuffix +
          " holds ZooKeeper's data from before the switch, but this member's own files are gone. To join the running "
          "ensemble, or to begin with an empty tree, start with --zookeeper awaitImport=false");
    }
    if (may_switch || !HasZooKeeperData(folder)) continue;
    return Status::FailedPrecondition(
        folder +
        " holds ZooKeeper's data, and this member would serve an empty tree. To convert the data, start with a dataDir "
        "and without --initial-cluster (docs/guide/from-zookeeper.md). To import it, or to begin without it, start "
        "with --zookeeper awaitImport=true or awaitImport=false");
  }
  return Status::Ok();
}

Status CheckZooKeeperHasNotRunAgain(const Properties& properties, const ServeFlags& flags) {
  for (const char* const key : {"dataDir", "dataLogDir"}) {
    const auto directory = properties.all().find(key);
    if (directory == properties.all().end()) continue;
    const std::string folder = directory->second.text + "/" + kZooKeeperFolder;
    if (HasZooKeeperData(folder)) RETURN_IF_ERROR(RefuseAfterWayBack(flags.data_dir, folder, "ZooKeeper"));
  }
  return Status::Ok();
}

Status CheckNoHiddenVolume(const ServeFlags& flags) {
  const char* const image_volumes = std::getenv("ZOO_IMAGE_VOLUMES");
  if (image_volumes == nullptr || HasMemberData(flags.data_dir)) return Status::Ok();
  std::ostringstream mounts;
  mounts << std::ifstream("/proc/self/mounts").rdbuf();
  return RefuseHiddenVolume(flags.data_dir, image_volumes, mounts.str());
}

// With these two settings, ZooKeeper does not mistake a lost volume for a new ensemble.
void ApplyAutocreate(const std::string& data_dir, std::size_t server_count, Properties& properties, ServeFlags* flags) {
  // As in Java, every value but "true" is false.
  const auto is_on = [&properties](const char* key) {
    return ::strcasecmp(properties.Take(key).value_or("true").c_str(), "true") == 0;
  };
  const bool creates_directory = is_on("datadir.autocreate");
  const bool creates_database = is_on("db.autocreate");
  if (HasMemberData(flags->data_dir)) return;

  std::error_code ignored;
  if (!creates_directory && !std::filesystem::is_directory(data_dir, ignored))
    properties.Refuse("datadir.autocreate", "the dataDir " + data_dir + " is missing");

  // A volume that still has ZooKeeper's data was not lost. Its node converts that data, or founds the cluster
  // that an import needs.
  const bool may_found = creates_database || std::filesystem::exists(data_dir + "/" + kInitializeFile, ignored) ||
                         HasZooKeeperData(data_dir + "/" + kZooKeeperFolder);
  if (!may_found && server_count > 1) SetIfEmpty(&flags->join, "true");
}

Status FillInFlags(Properties& properties, ServeFlags* flags) {
  const bool may_switch = flags->initial_cluster.empty() && properties.all().contains("dataDir");
  const std::string data_dir = properties.Take("dataDir").value_or(flags->data_dir);
  if (data_dir.empty()) return Status::InvalidArgument("--zoo-cfg: " + flags->zoo_cfg + " has no dataDir");
  const std::string inside = std::filesystem::path(data_dir) / "quorate";
  if (flags->data_dir.empty() && HasMemberData(data_dir) && !HasMemberData(inside)) {
    return Status::FailedPrecondition("--zoo-cfg: " + data_dir +
                                      " holds a member's files, such as those of a restore, " + "but they belong in " +
                                      inside + ". Move them there, except for myid");
  }
  SetIfEmpty(&flags->data_dir, inside);
  SetIfEmpty(&flags->quota_backend_bytes, "-1");  // ZooKeeper has no size quota.
  RETURN_IF_ERROR(FindMyId(data_dir, properties));
  const EnsembleSettings ensemble = ReadEnsemble(properties);
  const ServerId myid = ensemble.myid.value_or(1);
  const bool listed = ensemble.servers.contains(myid);
  if (!listed && !ensemble.servers.empty()) properties.Refuse("myid", "there is no server." + std::to_string(myid));
  SetIfEmpty(&flags->name, MemberNameOf(myid));
  if (listed) FillInMembers(ensemble, myid, properties, flags);
  if (listed) FillInSecurePort(ensemble.servers.at(myid).secure_client, flags->zoo_cfg, properties);
  FillInClientPort(listed ? ensemble.servers.at(myid).client : env::HostPort(), properties, flags);
  ApplyAutocreate(data_dir, ensemble.servers.size(), properties, flags);
  RETURN_IF_ERROR(properties.status());
  RETURN_IF_ERROR(CheckNoHiddenVolume(*flags));
  RETURN_IF_ERROR(CheckZooKeeperHasNotRunAgain(properties, *flags));
  return CheckNoUnimportedData(properties, *flags, may_switch);
}

}  // namespace

Result<Properties> LoadProperties(ServeFlags* flags) {
  Properties properties;
  if (flags->zoo_cfg.empty()) {
    properties.SetAll(flags->zookeeper, kCommandLineOrigin);
    if (!flags->initial_cluster.empty() || TakeServerLines(properties).empty()) return properties;
    return Status::InvalidArgument(
        "--zookeeper: server.N settings alone do not define a cluster: set --zoo-cfg or --initial-cluster");
  }
  properties.SetAll(kFileDefaults, flags->zoo_cfg);
  ReadServerJvmFlags(JvmFlags::kOverriddenByFile, &properties);
  RETURN_IF_ERROR(LoadConfigFile(flags->zoo_cfg, *flags, &properties));
  if (const auto dynamic = properties.all().find("dynamicConfigFile"); dynamic != properties.all().end()) {
    RETURN_IF_ERROR(LoadConfigFile(std::string(dynamic->second.text), *flags, &properties));
    properties.Take(dynamic->first);
  }
  RETURN_IF_ERROR(FillInFlags(properties, flags));
  return properties;
}

std::string MemberDirectoryOf(const std::string& path) {
  if (HasMemberData(path)) return path;
  for (const char* name : {"quorate", "member"}) {
    std::string inside = std::filesystem::path(path) / name;
    std::error_code error;
    if (HasMemberData(inside) || std::filesystem::exists(inside + "/lock", error)) return inside;
  }
  return path;
}

bool HasMemberData(const std::string& data_dir) {
  std::error_code error;
  return std::filesystem::exists(data_dir + "/cluster", error);
}

}  // namespace quorate::server::zookeeper
