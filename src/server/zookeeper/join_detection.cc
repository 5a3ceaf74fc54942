#include "server/zookeeper/join_detection.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/log.h"
#include "node/config/zookeeper/settings.h"
#include "node/membership/join.h"
#include "node/membership/server_list_planner.h"
#include "server/zookeeper/empty_server_ports.h"
#include "server/zookeeper/report_collector.h"

namespace quorate::server::zookeeper {
namespace {

constexpr auto kDetectionRound = std::chrono::milliseconds(100);
// If all servers are started at once, the one with data may need this long to open its peer port.
constexpr auto kFoundingDelay = std::chrono::seconds(3);

class EnsembleDetector {
 public:
  explicit EnsembleDetector(ServeConfig* config)
      : config_(*config),
        ensemble_(config->zookeeper->ensemble),
        list_(ServerListOf(ensemble_)),
        own_id_(ensemble_.myid.value_or(1)),
        peers_(config->join.value_or(std::vector<HostPort>())) {
    for (const Member& member : config_.members) {
      if (member.id != config_.self && std::ranges::count(peers_, member.peer) == 0) peers_.push_back(member.peer);
    }
    if (!ensemble_.defines_members || config_.advertise_peer_explicit) return;
    const HostPort& own = list_.at(own_id_).peer;
    knows_address_ = !IsAnyHost(own.host);
    if (knows_address_) config_.advertise_peer = own;  // A directory that was set aside may have had another address.
    if (!config_.listen_peer_explicit) config_.listen_peer = own;
  }

  Status Run() {
    if (peers_.empty()) return Status::Ok();
    const EmptyServerPorts ports(config_);
    const auto founding_time = std::chrono::steady_clock::now() + kFoundingDelay;
    for (std::string logged;;) {
      CollectReports();
      if (config_.rejoining || (knows_address_ && OtherClusterHasData(config_.cluster, reports_))) MustJoin();
      const bool all_reported = reports_.size() == peers_.size();
      const bool delayed = !all_reported && std::chrono::steady_clock::now() < founding_time;
      if (delayed && !config_.join && !AnyHasData()) continue;
      const Result<bool> decided = AskForMembership();
      if (!decided.ok() || *decided) return decided.status();
      const std::string status = Describe();
      if (std::exchange(logged, status) != status) LogInfo(status);
    }
  }

 private:
  void CollectReports() {
    collector_.Ask(peers_, false);
    std::this_thread::sleep_for(kDetectionRound);
    for (ReportCollector::Answer& answer : collector_.TakeAnswers()) {
      reports_.erase(answer.peer.ToString());
      if (answer.report) reports_[answer.peer.ToString()] = *std::move(answer.report);
    }
    if (!knows_address_) LearnOwnAddress();
  }

  // Member ids and the cluster id derive from the addresses, so all founders must use the same ones.
  void LearnOwnAddress() {
    for (const auto& [address, report] : reports_) {
      const auto line = report.record.latest.find(own_id_);
      if (line == report.record.latest.end() || IsAnyHost(line->second.peer.host)) continue;
      knows_address_ = true;
      config_.advertise_peer = line->second.peer;
      LogInfo("the other servers know this one as " + config_.advertise_peer.ToString());
      if (config_.join) return;
      for (Member& member : config_.members) {
        if (member.id != config_.self) continue;
        member.peer = config_.advertise_peer;
        member.id = MakeReplicaId(member.name, member.peer, config_.token);
      }
      std::ranges::sort(config_.members, {}, &Member::id);
      return SetIdentities(&config_);
    }
  }

  bool AnyHasData() const { return OtherClusterHasData(ClusterId(), reports_); }
  void MustJoin() { config_.join = peers_; }

  // Returns true if AskToJoin() can take over. Members without a zoo.cfg and older builds give no report, so only this
  // question reveals their cluster.
  Result<bool> AskForMembership() {
    ASSIGN_OR_RETURN(const std::vector<JoinAnswer> answers, AskEachOnce(config_, peers_));
    for (const JoinAnswer& answer : answers) {
      if (answer.unknown || answer.refusal.empty()) MustJoin();
    }
    if (!std::ranges::all_of(answers, &JoinAnswer::unknown)) return true;
    return knows_address_ && !config_.join;
  }

  std::string Describe() const {
    if (!config_.join) {
      return "this server's own line has a wildcard: waiting for another server, whose zoo.cfg has this server's "
             "address (or set --advertise-peer)";
    }
    return "member " + config_.name + " at " + config_.advertise_peer.ToString() +
           " waits to be added to the ensemble: restart a majority of its voters with the same server lines, or use "
           "reconfig or quorate member add";
  }

  ServeConfig& config_;
  const EnsembleSettings& ensemble_;
  const ServerList list_;
  const ServerId own_id_;
  std::vector<HostPort> peers_;
  bool knows_address_ = true;  // If false, config_.advertise_peer has this machine's host name.
  ServerReports reports_;
  ReportCollector collector_{config_};
};

}  // namespace

Status DetectExistingEnsemble(ServeConfig* config) {
  if (config->zookeeper->ensemble.servers.size() < 2 || config->advertise_peer.port == 0) return Status::Ok();
  return EnsembleDetector(config).Run();
}

void ListenAtEditedAddress(const ServerListRecord& record, ServeConfig* config) {
  const ServerId own_id = config->zookeeper->ensemble.myid.value_or(1);
  if (config->advertise_peer_explicit || !record.latest.contains(own_id) || !record.Edited().contains(own_id)) return;
  const HostPort& own = record.latest.at(own_id).peer;
  if (!IsAnyHost(own.host)) config->advertise_peer = own;
  if (!config->listen_peer_explicit && (config->listen_peer.port != 0 || record.latest.size() > 1))
    config->listen_peer = own;
}

}  // namespace quorate::server::zookeeper
