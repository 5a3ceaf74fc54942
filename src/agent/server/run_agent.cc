#include "agent/server/run_agent.h"

#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <utility>
#include <vector>

#include "agent/server/agent_security.h"
#include "agent/server/config_reloader.h"
#include "agent/server/consul_server.h"
#include "agent/server/discovery_file.h"
#include "agent/server/lone_agent.h"
#include "base/log.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "frontend/consul/text_util.h"
#include "node/directory/foreign_data.h"
#include "node/process/init_process.h"
#include "node/process/lock_out.h"

namespace quorate::cli::consul {
namespace {

// Removes a file or directory when the agent exits.
class RemovedAtExit {
 public:
  ~RemovedAtExit() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
  }
  void Set(std::string path) { path_ = std::move(path); }

 private:
  std::string path_;
};

// Consul's development mode keeps nothing, whatever data_dir says.
Status UseTemporaryDirectory(ConsulConfig* config, RemovedAtExit* directory) {
  const char* const parent = std::getenv("TMPDIR");
  for (const std::string& folder : {std::string(parent == nullptr ? "/tmp" : parent), config->data_dir}) {
    std::string path = folder + "/quorate-dev-XXXXXX";
    if (folder.empty() || ::mkdtemp(path.data()) == nullptr) continue;
    directory->Set(config->data_dir = path);
    return Status::Ok();
  }
  return Status::InvalidArgument("-dev cannot create a temporary directory: set TMPDIR to one that is writable");
}

Status CheckDataDirectory(const ConsulConfig& config, env::Disk& disk) {
  if (config.server) RETURN_IF_ERROR(server::RefuseForeignData(config.data_dir));
  if (config.server && server::HasConsulData(disk, server::kConsulRaftFolder)) {
    const std::string folder = config.data_dir + "/" + server::kConsulRaftFolder;
    RETURN_IF_ERROR(server::RefuseAfterWayBack(config.data_dir, folder, "Consul"));
  }
  if (config.server && disk.Exists("raft/peers.json"))
    LogError("raft/peers.json has no effect. If a majority is lost, run `quorate recover --data-dir " +
             config.data_dir + "`");
  if (!config.server && disk.Exists("cluster")) {
    return Status::FailedPrecondition(config.data_dir + " holds the data of a server: start it with -server, or " +
                                      "give the client another data directory");
  }
  return Status::Ok();
}

// A full disk is not an error, because the lock, and not this file, keeps a second agent out of the data directory.
Status WritePidFile(const std::string& path) {
  std::ofstream file(path);
  if (file << ::getpid() << std::flush) return Status::Ok();
  const Status failure = env::FileFailure(path, "cannot write", errno);
  if (failure.code() != StatusCode::kResourceExhausted)
    return Status::InvalidArgument("pid_file: cannot write " + path);
  LogWarn("this agent runs without its pid_file: " + failure.message());
  return Status::Ok();
}

Status RunClient(const ConsulConfig& config, DiscoveryFile& file) {
  std::vector<env::HostPort> servers = config.join;
  if (servers.empty()) {
    LogWarn("this client looks for a server only on its own host: set retry_join, or run `consul join`");
    servers.push_back({config.agent.advertise, config.lan_port});
  }
  AgentArguments arguments = config.agent;
  std::string& endpoints = arguments.servers.connection.endpoints;
  endpoints.clear();
  for (const env::HostPort& address : servers) endpoints += (endpoints.empty() ? "" : ",") + address.ToString();
  arguments.describe_alone = [&config](const std::string& path, bool may_read_agent) {
    return DescribeWithoutCluster(config, path, {}, may_read_agent);
  };
  arguments.servers.last_server_list = file.contents().servers;
  arguments.servers.on_server_list = [&file](const std::vector<env::HostPort>& list) { file.RememberServers(list); };
  return RunAgent(arguments) == kExitGood ? Status::Ok() : Status::Unavailable("the agent has failed");
}

}  // namespace

Status RunConsulAgent(const ConsulConfig& given, const ServerCompanion& companion) {
  server::SetUpSignalsIfPid1();
  std::signal(SIGUSR1, [](int) {});  // It makes Consul print its metrics, so it must not end the agent.
  RETURN_IF_ERROR(SetUpLog(given.log));
  for (const std::string& warning : given.warnings) LogWarn(warning);
  ConsulConfig config = given;
  RemovedAtExit temporary_directory, pid_file;
  if (config.dev) RETURN_IF_ERROR(UseTemporaryDirectory(&config, &temporary_directory));
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> opened, env::PosixDisk::Open(config.data_dir, executor));
  env::Disk& disk = *opened;
  RETURN_IF_ERROR(CheckDataDirectory(config, disk));
  RETURN_IF_ERROR(disk.Lock("consul.lock"));
  if (!config.pid_file.empty()) {
    RETURN_IF_ERROR(WritePidFile(config.pid_file));
    pid_file.Set(config.pid_file);
  }
  DiscoveryFile file(disk);
  RETURN_IF_ERROR(file.Open(env::OsRandom().Next(), config.join));
  ASSIGN_OR_RETURN(AgentSecurity security, SetUpAgentSecurity(config, disk, config.data_dir));
  ConfigReloader reloader(disk);
  RETURN_IF_ERROR(reloader.Attach(&config, &security));
  config.agent.data_dir = config.data_dir + "/agent";
  config.agent.servers.tls = security.lan_dial;
  config.agent.servers.headers = {{kAgentProofHeader, security.proof}};
  config.agent.lan = {{config.lan_address, config.lan_port}, config.join, security.proof};
  config.agent.lan->answers = config.settings.List("serf_lan_allowed_cidrs").empty();
  if (config.server) {
    env::OsRandom random;
    if (config.agent.node_secret.empty()) config.agent.node_secret = frontend::consul::NewUuid(random);
    config.member.api.own_agent_secret = config.agent.node_secret;
    ASSIGN_OR_RETURN(config.member.inherited_check_networks, net::ParseNetworks(config.agent.check_networks));
  }
  if (!config.dev) config.agent.from_dir = config.data_dir;
  return config.server ? RunConsulServer(config, security, disk, file, companion) : RunClient(config, file);
}

}  // namespace quorate::cli::consul
