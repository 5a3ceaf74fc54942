#include "node/config/zoo_cfg.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <filesystem>
#include <fstream>
#include <utility>

#include "base/quantities.h"
#include "base/text.h"
#include "node/config/zookeeper/ensemble_settings.h"
#include "node/config/zookeeper/java_properties.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::streamsize kFileBytesMax = 1 << 20;
// ZooKeeper's, where they are not those of --listen-zookeeper.
constexpr std::string_view kFileDefaults =
    "tickTime=3000,maxClientCnxns=60,admin.enableServer=true,admin.serverAddress=0.0.0.0,"
    "metricsProvider.httpHost=0.0.0.0";

Result<std::string> ReadSmallFile(const std::string& path) {
  std::string bytes(kFileBytesMax, '\0');
  std::ifstream file(path, std::ios::binary);
  if (file.read(bytes.data(), kFileBytesMax)) return Status::InvalidArgument(path + " is too large for settings");
  if (!file.eof())
    return Status::InvalidArgument("cannot read " + path + ": " + std::generic_category().message(errno));
  bytes.resize(static_cast<std::size_t>(file.gcount()));
  return PlainText(std::move(bytes), path);
}

Status Load(const std::string& path, const ServeFlags& flags, Properties* given) {
  const Result<std::string> text = ReadSmallFile(path);
  if (!text.ok()) return Status::InvalidArgument("--zoo-cfg: " + text.status().message());
  ParseJavaProperties(*text, path, given);
  given->SetAll(flags.zookeeper, kTypedOrigin);
  return given->status();
}

void FillIn(std::string* flag, std::string value) {
  if (flag->empty()) *flag = std::move(value);
}

// A lone server needs none.
Status FindMyId(const std::string& data_dir, Properties& given) {
  const ServerLines servers = TakeServerLines(given);
  if (servers.empty() || given.Take("myid") || !given.status().ok()) return given.status();
  const std::string path = data_dir + "/myid";
  const Result<std::string> text = servers.size() == 1 ? std::to_string(servers.begin()->first) : ReadSmallFile(path);
  if (!text.ok()) {
    return Status::InvalidArgument("--zoo-cfg: " + text.status().message() + ". It says which server.N this is");
  }
  const std::string_view lines = Trim(*text);
  given.Set("myid", lines.substr(0, lines.find('\n')), path);
  return Status::Ok();
}

// In containers a server's own line has the wildcard, and the others' files have its host's name.
std::string OwnPeer(env::HostPort peer, const ServeFlags& flags) {
  if (!flags.advertise_peer.empty()) return flags.advertise_peer;
  std::array<char, HOST_NAME_MAX + 1> name{};
  if (IsAnyHost(peer.host) && ::gethostname(name.data(), HOST_NAME_MAX) == 0) peer.host = name.data();
  return peer.ToString();
}

// The voters begin the cluster. An observer joins it, once their leader has entered it.
void FillInMembers(const EnsembleSettings& ensemble, ServerId myid, Properties& given, ServeFlags* flags) {
  bool everywhere = false;
  given.TakeBool("quorumListenOnAllIPs", &everywhere);
  if (!flags->initial_cluster.empty()) return;
  for (const auto& [id, line] : ensemble.servers) {
    if (line.observer && id != myid) continue;
    const env::HostPort peer = ensemble.PeerOf(line);
    if (id != myid && IsAnyHost(peer.host)) given.Refuse("server." + std::to_string(id), "nobody can reach a wildcard");
    flags->initial_cluster += MemberNameOf(id) + "=" + (id == myid ? OwnPeer(peer, *flags) : peer.ToString()) + ",";
  }
  const ServerLine& own = ensemble.servers.at(myid);
  if (own.observer) FillIn(&flags->join, "true");
  if (ensemble.servers.size() == 1 && ensemble.standalone_enabled) return;
  env::HostPort listen = ensemble.PeerOf(own);
  if (everywhere) listen.host = listen.host.find(':') == std::string::npos ? kAnyHost : "::";
  // Otherwise it listens where the member table says, also when the offset is not given any more.
  if (IsAnyHost(listen.host) || ensemble.servers.size() == 1) FillIn(&flags->listen_peer, listen.ToString());
}

void FillInClientPort(env::HostPort address, Properties& given, ServeFlags* flags) {
  std::uint64_t port = address.port;
  given.TakeNumber("clientPort", 0, UINT16_MAX, &port);
  std::string host = given.Take("clientPortAddress").value_or(address.port == 0 ? kAnyHost : address.host);
  std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
  if (!flags->listen_zookeeper.empty()) return;
  if (address.port != 0 && port != address.port && given.all().at("clientPort").origin != kTypedOrigin) {
    given.Refuse("clientPort", "this server's line says " + address.ToString());
  }
  if (address.port == 0 || !IsAnyHost(host)) address.host = host;
  address.port = static_cast<std::uint16_t>(port);
  if (port != 0) {
    flags->listen_zookeeper = address.ToString();
  } else if (!given.all().contains("secureClientPort")) {
    given.Refuse("clientPort", flags->zoo_cfg + " names no port for clients");
  }
}

// A server that never had a client leaves snapshot.0. What cannot be listed may hold anything.
bool HasZooKeeperData(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (name.starts_with("log.") || (name.starts_with("snapshot.") && !name.starts_with("snapshot.0"))) return true;
  }
  return error == std::errc::permission_denied;
}

Status CheckNothingIsLeftBehind(Properties& given, const ServeFlags& flags) {
  if (given.Take("awaitImport") || HasMemberData(flags.data_dir)) return Status::Ok();
  for (const char* const key : {"dataDir", "dataLogDir"}) {
    const auto directory = given.all().find(key);
    if (directory == given.all().end() || !HasZooKeeperData(directory->second.text + "/version-2")) continue;
    return Status::FailedPrecondition(
        directory->second.text +
        "/version-2 holds ZooKeeper's data, and this member would serve an empty tree. To take it over, start with "
        "--zookeeper awaitImport=true and --listen-etcd, and run quorate import zookeeper (docs/from-zookeeper.md). "
        "To begin without it, start with --zookeeper awaitImport=false");
  }
  return Status::Ok();
}

Status FillInFlags(Properties& given, ServeFlags* flags) {
  const std::string data_dir = given.Take("dataDir").value_or(flags->data_dir);
  if (data_dir.empty()) return Status::InvalidArgument("--zoo-cfg: " + flags->zoo_cfg + " has no dataDir");
  FillIn(&flags->data_dir, (std::filesystem::path(data_dir) / "quorate").string());
  RETURN_IF_ERROR(FindMyId(data_dir, given));
  const EnsembleSettings ensemble = ReadEnsemble(given);
  const ServerId myid = ensemble.myid.value_or(1);
  const bool listed = ensemble.servers.contains(myid);
  if (!listed && !ensemble.servers.empty()) given.Refuse("myid", "there is no server." + std::to_string(myid));
  FillIn(&flags->name, MemberNameOf(myid));
  if (listed) FillInMembers(ensemble, myid, given, flags);
  FillInClientPort(listed ? ensemble.servers.at(myid).client : env::HostPort(), given, flags);
  RETURN_IF_ERROR(given.status());
  return CheckNothingIsLeftBehind(given, *flags);
}

}  // namespace

Result<Properties> GatherProperties(ServeFlags* flags) {
  Properties given;
  if (flags->zoo_cfg.empty()) {
    given.SetAll(flags->zookeeper, kTypedOrigin);
    if (!flags->initial_cluster.empty() || TakeServerLines(given).empty()) return given;
    return Status::InvalidArgument("--zookeeper: server.N alone makes no cluster: give --zoo-cfg or --initial-cluster");
  }
  given.SetAll(kFileDefaults, flags->zoo_cfg);
  RETURN_IF_ERROR(Load(flags->zoo_cfg, *flags, &given));
  if (const auto dynamic = given.all().find("dynamicConfigFile"); dynamic != given.all().end()) {
    RETURN_IF_ERROR(Load(std::string(dynamic->second.text), *flags, &given));
    given.Take(dynamic->first);
  }
  RETURN_IF_ERROR(FillInFlags(given, flags));
  return given;
}

bool HasMemberData(const std::string& data_dir) {
  std::error_code error;
  return std::filesystem::exists(data_dir + "/cluster", error);
}

}  // namespace quorate::server::zookeeper
