// Rewrites the advice for members that run in the pods of deploy/kubernetes. There the pods manage the
// membership, and the kubelet starts and stops the members.
#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

constexpr char kKubernetesGuide[] = " (docs/guide/kubernetes.md)";

// The command names no namespace, so that it cannot reach another release if it is run unread.
std::string DeleteVolumeCommand(const std::string& pod) {
  return Concat("kubectl --namespace NAMESPACE delete pvc/data-", pod, " pod/", pod);
}

// Returns nullopt if `remedy` is right in a pod too.
std::optional<Remedy> RemedyForPod(const Finding& finding, const Remedy& remedy) {
  const std::string pod = ShellQuote(finding.member, "POD");
  const auto runs = [&remedy](std::string_view command) { return remedy.command.starts_with(command); };
  if (finding.check == Check::kSameMachine) {
    return Remedy{Concat("Add Kubernetes nodes, and require anti-affinity between the pods", kKubernetesGuide)};
  }
  if (finding.check == Check::kEvenVoters) {
    return Remedy{"While all pods are healthy, choose an odd number", "kubectl scale statefulset NAME --replicas N"};
  }
  if (runs("quorate member add")) {
    return Remedy{
        Concat("If the pod is left over from before a restore, see how to replace its volume", kKubernetesGuide)};
  }
  if (runs("quorate member replace")) {
    const std::string condition = remedy.text.substr(0, remedy.text.rfind(", replace the member"));
    return Remedy{
        Concat(condition, ", give the pod an empty volume. Do that only while the other pods have a majority"),
        DeleteVolumeCommand(pod)};
  }
  if (runs("quorate member remove") || runs("quorate member promote"))
    return Remedy{"The pods add, promote and remove members to match the StatefulSet's replicas. To change those",
                  "kubectl scale statefulset NAME --replicas N"};
  if (runs("quorate recover") || runs("quorate snapshot restore"))
    return Remedy{Concat("Only if the majority is permanently lost: save a survivor's data, and run the restore job",
                         kKubernetesGuide)};
  if (runs("quorate snapshot save"))
    return Remedy{Concat("Check that the backup CronJob is enabled, and that its jobs succeed", kKubernetesGuide),
                  "kubectl get cronjobs,jobs"};
  if (runs("systemctl start") || runs("quorate doctor --data-dir") || runs("quorate doctor --config"))
    return Remedy{"See why the pod is not running, or what it is waiting for",
                  Concat("kubectl describe pod ", pod, "; kubectl logs ", pod)};
  if (runs("journalctl"))
    return Remedy{"If it keeps exiting, the log of its last run gives the reason",
                  Concat("kubectl logs --previous ", pod)};
  if (runs("systemctl edit")) return Remedy{"Raise the container runtime's limit on open files on the pod's node"};
  if (runs("chown"))
    return Remedy{"Set the pod's fsGroup, so that the kubelet gives it access to all files on its volume"};
  if (runs("mv -T"))
    return Remedy{Concat("If the other pods are healthy and have every space, give ", pod, " an empty volume"),
                  DeleteVolumeCommand(pod)};
  if (runs("rm ") || runs("df ") || remedy.command.find(" --from-data-dir ") != std::string::npos)
    return Remedy{remedy.text, Concat("kubectl exec ", pod, " -- ", remedy.command)};
  return std::nullopt;
}

}  // namespace

void AdaptRemediesToPods(Findings* findings) {
  for (Finding& finding : *findings) {
    std::vector<Remedy> adapted;
    for (Remedy& remedy : finding.fixes) {
      Remedy next = RemedyForPod(finding, remedy).value_or(remedy);
      const bool is_repeated =
          std::ranges::any_of(adapted, [&next](const Remedy& earlier) { return earlier.text == next.text; });
      if (!is_repeated) adapted.push_back(std::move(next));
    }
    finding.fixes = std::move(adapted);
  }
}

}  // namespace quorate::server::health
