#include "server/zookeeper/join_detection.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/log.h"
#include "node/config/zoo_cfg.h"
#include "node/config/zookeeper/settings.h"
#include "node/membership/join.h"

namespace quorate::server::zookeeper {

Status DetectExistingEnsemble(ServeConfig* config) {
  constexpr auto kRetryInterval = std::chrono::milliseconds(300);
  const EnsembleSettings& ensemble = config->zookeeper->ensemble;
  if (ensemble.servers.size() < 2 || config->advertise_peer.port == 0 || HasMemberData(config->data_dir)) {
    return Status::Ok();
  }
  LogInfo("the other servers must know this one as " + config->advertise_peer.ToString() + " (--advertise-peer)");
  std::vector<HostPort> peers = config->join.value_or(std::vector<HostPort>());
  for (const Member& member : config->members) {
    if (member.id != config->self) peers.push_back(member.peer);
  }
  for (bool logged = false; !peers.empty(); std::this_thread::sleep_for(kRetryInterval)) {
    const Result<std::vector<JoinAnswer>> answers = AskEachOnce(*config, peers);
    if (!answers.ok()) return answers.status();
    for (const JoinAnswer& answer : *answers) {
      if (answer.unknown || answer.refusal.empty()) config->join = peers;
    }
    const auto is_unknown = [](const JoinAnswer& answer) { return answer.unknown; };
    if (!config->join || !std::all_of(answers->begin(), answers->end(), is_unknown)) break;
    if (std::exchange(logged, true)) continue;
    LogInfo("member " + config->name + " waits to be added to the ensemble: by reconfig, by quorate member add, or " +
            "as an observer in the leader's zoo.cfg");
  }
  return Status::Ok();
}

}  // namespace quorate::server::zookeeper
