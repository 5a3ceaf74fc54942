// Rewrites the doctor's advice for members that run in the pods of deploy/kubernetes. There the pods manage the
// membership, and the kubelet starts and stops the members.
#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "cli/admin/doctor/diagnose.h"

namespace quorate::cli::doctor {
namespace {

using health::Concat;
using health::Remedy;

constexpr char kKubernetesGuide[] = " (docs/guide/kubernetes.md)";

// The commands for a member name it in their fourth word.
std::string MemberNamedIn(const Remedy& remedy, const std::string& fallback) {
  const std::string_view rest = std::string_view(remedy.command).substr(std::string_view("quorate member ").size());
  const std::string_view name = rest.substr(std::min(rest.find(' '), rest.size() - 1) + 1);
  return name.empty() ? fallback : std::string(name.substr(0, name.find(' ')));
}

// Returns nullopt if `remedy` is right in a pod too. `pod` is quoted for a shell.
std::optional<Remedy> RemedyForPod(const Remedy& remedy, const std::string& pod) {
  const auto runs = [&remedy](std::string_view command) { return remedy.command.starts_with(command); };
  if (runs("quorate member replace") || runs("quorate member add")) {
    const std::string name = MemberNamedIn(remedy, pod);
    return Remedy{
        "If the pod's data is lost or outdated and the other pods have a majority, give it an empty volume. It then "
        "joins by itself",
        Concat("kubectl delete pvc/data-", name, " pod/", name)};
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
                  Concat("kubectl delete pvc/data-", pod, " pod/", pod)};
  if (runs("rm ") || runs("df ") || remedy.command.find(" --from-data-dir ") != std::string::npos)
    return Remedy{remedy.text, Concat("kubectl exec ", pod, " -- ", remedy.command)};
  return std::nullopt;
}

}  // namespace

void AdaptRemediesToPods(health::Findings* findings) {
  for (health::Finding& finding : *findings) {
    std::vector<Remedy> adapted;
    for (Remedy& remedy : finding.fixes) {
      Remedy next = RemedyForPod(remedy, ShellQuote(finding.member, "POD")).value_or(remedy);
      const bool is_repeated =
          std::ranges::any_of(adapted, [&next](const Remedy& earlier) { return earlier.text == next.text; });
      if (!is_repeated) adapted.push_back(std::move(next));
    }
    finding.fixes = std::move(adapted);
  }
}

}  // namespace quorate::cli::doctor
