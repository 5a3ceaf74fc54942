#include "pod/run_pod.h"

#include <cstdlib>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "base/log.h"
#include "node/config/zookeeper/settings.h"
#include "pod/bootstrap.h"
#include "pod/ownership.h"
#include "pod/pod_controller.h"
#include "toolkit/settings.h"

namespace quorate::cli::kubernetes {
namespace {

// `kubectl port-forward` dials the loopback address. The settings of these two ports take only one address in older
// versions, which the same manifests must still be able to start.
void AlsoListenOn(const std::string& host, const PodArguments& arguments, server::ServeConfig* config) {
  const auto covers_host = [&host](const env::HostPort& address) {
    return address.host == host || address.host == "0.0.0.0" || address.host == "::";
  };
  if (!arguments.listen_probes.empty() && !covers_host(config->listen_metrics.front().host_port)) {
    config->listen_metrics.push_back({{host, config->listen_metrics.front().host_port.port}, false});
  }
  if (config->zookeeper == nullptr) return;

  auto zookeeper = std::make_shared<server::zookeeper::Settings>(*config->zookeeper);
  const std::optional<env::HostPort>& secure = zookeeper->auth.listen_secure;
  if (secure && !covers_host(*secure)) zookeeper->auth.more_secure.push_back({host, secure->port});
  config->zookeeper = std::move(zookeeper);
}

Result<server::ServeConfig> PodConfig(const PodArguments& arguments) {
  Settings settings;
  RETURN_IF_ERROR(LoadSettings(arguments.config_file, &settings));
  for (const char* flag : {"initial-cluster", "initial-cluster-state", "join"}) {
    if (!settings.origins.contains(flag)) continue;
    return Status::InvalidArgument(settings.origins.at(flag) + ": the pods discover each other automatically; leave " +
                                   flag + " out");
  }
  settings.flags.join = "true";  // The member's identity comes only from the volume.
  Result<server::ServeConfig> config = server::Validate(settings.flags);
  RETURN_IF_ERROR(config.status());
  config->in_pod = true;
  if (!arguments.listen_probes.empty()) {
    const Result<env::HostPort> probes = env::ParseHostPort(arguments.listen_probes);
    if (!probes.ok()) return Status::InvalidArgument("--listen-probes: " + probes.status().message());
    config->listen_metrics = {{*probes, false}};
  }
  if (const char* loopback = std::getenv("POD_LOOPBACK")) AlsoListenOn(loopback, arguments, &*config);
  return config;
}

Status OpenPod(const PodArguments& arguments, Pod* pod) {
  ASSIGN_OR_RETURN(server::ServeConfig config, PodConfig(arguments));
  ASSIGN_OR_RETURN(PodNames names, PodNames::Parse(config.name, config.advertise_peer));
  ASSIGN_OR_RETURN(ApiServer api, ApiServer::Open(arguments.account_dir, names));
  pod->config = std::move(config);
  pod->names = std::move(names);
  pod->api = std::move(api);
  return SetUpLog(pod->config.log);
}

}  // namespace

Status ServeInPod(const PodArguments& arguments) {
  TerminationSignal termination;
  Pod pod;
  RETURN_IF_ERROR(OpenPod(arguments, &pod));
  RETURN_IF_ERROR(pod.volume.Open(pod.config.data_dir));
  for (;;) {
    VolumeRecovery recovery(pod, {arguments.recover_cluster, arguments.bump, arguments.accept_loss});
    RETURN_IF_ERROR(BootstrapVolume(pod, recovery, termination));
    if (termination.requested()) return Status::Ok();
    ASSIGN_OR_RETURN(const MemberIdentity identity, pod.volume.ReadIdentity(Volume::kMember));
    ASSIGN_OR_RETURN(FormerOwners former_owners, ClaimVolume(pod, arguments.adopt_cluster));
    RunningMember member(pod, std::move(former_owners));
    PodController controller(pod, identity, member, termination);
    std::thread controller_thread([&controller] { controller.Run(); });
    Status result = member.Run();
    controller_thread.join();
    if (!member.removed() && !controller.superseded()) return result;
    LogInfo(pod.config.name + " has left the cluster");
    if (member.removed()) RETURN_IF_ERROR(pod.volume.SetAside(Volume::kFormer));
  }
}

Status RestoreInPod(const PodArguments& arguments) {
  Pod pod;
  RETURN_IF_ERROR(OpenPod(arguments, &pod));
  return RestoreCluster(pod, arguments.backup, arguments.bump, arguments.accept_loss);
}

}  // namespace quorate::cli::kubernetes
