#include "cli/kubernetes/command.h"

#include <CLI/CLI.hpp>
#include <memory>

#include "cli/common/cluster_id_option.h"
#include "cli/common/rebuild_output.h"
#include "pod/run_pod.h"
#include "toolkit/connection.h"

namespace quorate::cli {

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
  CLI::App* serve = add("serve", "Run a pod's member, which creates, joins or leaves the cluster to match `replicas`.",
                        kubernetes::ServeInPod);
  serve->add_option("--listen-probes", arguments->listen_probes,
                    "HOST:PORT that serves only /livez, /readyz and /metrics, over plain HTTP");
  AddClusterIdOption(*serve, "--adopt-cluster", &arguments->adopt_cluster,
                     "continue this cluster, whose volumes were moved here from another namespace or release")
      ->envname("QUORATE_ADOPT_CLUSTER");
  AddClusterIdOption(*serve, "--recover-cluster", &arguments->recover_cluster,
                     "create a new cluster, once, from volumes that are snapshots of this cluster")
      ->envname("QUORATE_RECOVER_CLUSTER");
  CLI::App* restore =
      add("restore", "Create a new cluster from a backup, on pod 0's volume.", kubernetes::RestoreInPod);
  restore->add_option("FILE", arguments->backup, "snapshot, or a directory to use its newest *.snap")->required();
  for (CLI::App* command : {serve, restore}) {
    command
        ->add_option("--bump-revision", arguments->bump,
                     "amount to add to the revision of the restored state (default: from the clock)")
        ->envname("QUORATE_BUMP_REVISION");
    AddAcceptLossOption(*command, &arguments->accept_loss);
  }
}

}  // namespace quorate::cli
