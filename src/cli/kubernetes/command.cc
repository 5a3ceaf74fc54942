#include "cli/kubernetes/command.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <thread>
#include <utility>

#include "base/log.h"
#include "cli/common/connection.h"
#include "cli/common/settings.h"
#include "cli/kubernetes/bootstrap.h"
#include "cli/kubernetes/pod_controller.h"

namespace quorate::cli {
namespace kubernetes {
namespace {

struct PodArguments {
  std::string config_file;
  std::string account_dir = "/var/run/secrets/kubernetes.io/serviceaccount";
  std::string listen_probes;
  std::string backup;
  std::optional<Revision> bump;
};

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
  if (!config.ok() || arguments.listen_probes.empty()) return config;
  const Result<env::HostPort> probes = env::ParseHostPort(arguments.listen_probes);
  if (!probes.ok()) return Status::InvalidArgument("--listen-probes: " + probes.status().message());
  config->listen_metrics = {{*probes, false}};
  return config;
}

Status OpenPod(const PodArguments& arguments, Pod* pod) {
  Result<server::ServeConfig> config = PodConfig(arguments);
  if (!config.ok()) return config.status();
  Result<PodNames> names = PodNames::Parse(config->name, config->advertise_peer);
  if (!names.ok()) return names.status();
  Result<ApiServer> api = ApiServer::Open(arguments.account_dir, *names);
  if (!api.ok()) return api.status();
  pod->config = *std::move(config);
  pod->names = *std::move(names);
  pod->api = *std::move(api);
  return SetUpLog(pod->config.log);
}

// Runs the pod's member. If that member leaves the cluster, the pod bootstraps its volume again and runs a new one.
Status ServeInPod(const PodArguments& arguments) {
  TerminationSignal termination;
  Pod pod;
  RETURN_IF_ERROR(OpenPod(arguments, &pod));
  RETURN_IF_ERROR(pod.volume.Open(pod.config.data_dir));
  for (;;) {
    RETURN_IF_ERROR(BootstrapVolume(pod, termination));
    if (termination.requested()) return Status::Ok();
    const Result<MemberIdentity> identity = pod.volume.ReadIdentity(Volume::kMember);
    if (!identity.ok()) return identity.status();
    RunningMember member(pod);
    PodController controller(pod, *identity, member, termination);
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
  return RestoreCluster(pod, arguments.backup, arguments.bump);
}

}  // namespace
}  // namespace kubernetes

void AddKubernetes(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<kubernetes::PodArguments>();
  CLI::App* group = app.add_subcommand("kubernetes", "Run or restore a member inside a pod of deploy/kubernetes.")
                        ->require_subcommand(1);
  const auto add = [&](const std::string& name, const char* help, Status (*run)(const kubernetes::PodArguments&)) {
    CLI::App* command = group->add_subcommand(name, help);
    command->add_option("--config", arguments->config_file, "a TOML file with the flags of `quorate serve`")
        ->envname("QUORATE_CONFIG");
    command
        ->add_option("--service-account", arguments->account_dir,
                     "directory with token, ca.crt and namespace (default: the one the kubelet mounts)")
        ->envname("QUORATE_SERVICE_ACCOUNT");
    command->footer(
        "Takes the settings of `quorate serve` from environment variables or --config.\n"
        "QUORATE_NAME is the pod's name, QUORATE_ADVERTISE_PEER is its address in the\n"
        "headless service, and QUORATE_DATA_DIR is its volume.");
    command->callback([=] {
      *action = [=, command_name = "kubernetes " + name] {
        const Status result = run(*arguments);
        return result.ok() ? kExitGood : FailToRun(command_name, result.message());
      };
    });
    return command;
  };
  add("serve", "Run a pod's member, which creates, joins or leaves the cluster to match `replicas`.",
      kubernetes::ServeInPod)
      ->add_option("--listen-probes", arguments->listen_probes,
                   "HOST:PORT that serves only /livez, /readyz and /metrics, over plain HTTP");
  CLI::App* restore =
      add("restore", "Create a new cluster from a backup, on pod 0's volume.", kubernetes::RestoreInPod);
  restore->add_option("FILE", arguments->backup, "snapshot, or a directory to use its newest *.snap")->required();
  restore->add_option("--bump-revision", arguments->bump, "amount to add to the revision (default: one billion)")
      ->envname("QUORATE_BUMP_REVISION");
}

}  // namespace quorate::cli
