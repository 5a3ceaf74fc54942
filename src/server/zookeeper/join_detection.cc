#include "server/zookeeper/join_detection.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/log.h"
#include "node/config/zookeeper/settings.h"
#include "node/membership/founder_addresses.h"
#include "node/membership/join.h"
#include "node/membership/server_list_planner.h"
#include "server/zookeeper/empty_server_ports.h"
#include "server/zookeeper/report_collector.h"

namespace quorate::server::zookeeper {
namespace {

constexpr auto kDetectionRound = std::chrono::milliseconds(100);
// If all servers are started at once, the one with data may need this long to open its peer port.
constexpr auto kFoundingDelay = std::chrono::seconds(3);

std::vector<HostPort> PeersToDetect(const ServeConfig& config) {
  std::vector<HostPort> peers = config.join.value_or(std::vector<HostPort>());
  for (const Member& member : config.members) {
    if (member.id != config.self && std::ranges::count(peers, member.peer) == 0) peers.push_back(member.peer);
  }
  return peers;
}

class EnsembleDetector {
 public:
  explicit EnsembleDetector(ServeConfig* config) : config_(*config) {}

  Status Run() {
    for (std::string logged;;) {
      CollectReports();
      if (!addresses_.HasTriedOwnAddresses()) continue;
      const bool knows_address = !addresses_.OwnAddresses().empty();
      if (knows_address) DeriveIds();
      if (config_.rejoining || (knows_address && OtherClusterHasData(config_.cluster, reports_))) MustJoin();
      // If the files differ, the other servers need time to choose their addresses.
      const bool agreed = reports_.size() == peers_.size() && !addresses_.FilesDiffer();
      const bool delayed = !agreed && std::chrono::steady_clock::now() < founding_time_;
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
    collector_.Ask(addresses_.AddressesToAsk(), false);
    std::this_thread::sleep_for(kDetectionRound);
    for (ReportCollector::Answer& answer : collector_.TakeAnswers()) {
      addresses_.OnReport(answer.peer, answer.report);
      reports_.erase(answer.peer.ToString());
      if (answer.report && std::ranges::count(peers_, answer.peer) != 0)
        reports_[answer.peer.ToString()] = *std::move(answer.report);
    }
  }

  void DeriveIds() {
    const HostPort own = addresses_.OwnAddresses().front();
    if (std::exchange(config_.advertise_peer, own) != own)
      LogInfo("the other servers know this one as " + own.ToString());
    if (config_.join || !config_.zookeeper->ensemble.defines_members) return;
    std::vector<Member> founders = addresses_.Founders();
    if (founders != config_.members) founding_time_ = std::chrono::steady_clock::now() + kFoundingDelay;
    config_.members = std::move(founders);
    SetIdentities(&config_);
    ports_.ReportMember(config_.self);
  }

  bool AnyHasData() const { return OtherClusterHasData(ClusterId(), reports_); }
  void MustJoin() { config_.join = peers_; }

  // Returns true if AskToJoin() can take over. Members without a zoo.cfg give no report, so only this question reveals
  // their cluster. The member table may have any of this server's addresses.
  Result<bool> AskForMembership() {
    std::vector<HostPort> own = addresses_.OwnAddresses();
    const bool knows_address = !own.empty();
    if (!knows_address) own = {config_.advertise_peer};  // This machine's host name.
    for (const HostPort& address : own) {
      config_.advertise_peer = address;
      ASSIGN_OR_RETURN(const std::vector<JoinAnswer> answers, AskEachOnce(config_, peers_));
      for (const JoinAnswer& answer : answers) {
        if (answer.unknown || answer.refusal.empty()) MustJoin();
      }
      if (!std::ranges::all_of(answers, &JoinAnswer::unknown)) return true;
      if (!config_.join) return knows_address;
    }
    config_.advertise_peer = own.front();
    return false;
  }

  std::string Describe() const {
    if (!config_.join) {
      return "this server's own line has a wildcard: waiting for another server, whose zoo.cfg has this server's "
             "address (or set --advertise-peer)";
    }
    return "member " + config_.name + " at " + config_.advertise_peer.ToString() +
           " waits to be added to the ensemble: restart a majority of its voters with the same server lines, or use "
           "reconfig or quorate member add. If they list it at another address, set --advertise-peer. To found a new "
           "ensemble despite db.autocreate=false, create a file named initialize in each dataDir and restart";
  }

  ServeConfig& config_;
  const std::vector<HostPort> peers_ = PeersToDetect(config_);
  EmptyServerPorts ports_{config_};
  FounderAddresses addresses_{config_, ClusterId(), ports_.mark()};
  std::chrono::steady_clock::time_point founding_time_ = std::chrono::steady_clock::now() + kFoundingDelay;
  ServerReports reports_;
  ReportCollector collector_{config_};
};

}  // namespace

Status FoundOrJoinEnsemble(ServeConfig* config) {
  const EnsembleSettings& ensemble = config->zookeeper->ensemble;
  const bool has_ensemble = ensemble.servers.size() > 1 || (ensemble.defines_members && config->rejoining);
  if (!has_ensemble || config->advertise_peer.port == 0 || PeersToDetect(*config).empty()) return AskToJoin(config);
  // A directory that was set aside may have had another address.
  const bool listens_at_line =
      ensemble.defines_members && !config->advertise_peer_explicit && !config->listen_peer_explicit;
  if (listens_at_line && !ensemble.servers.empty())
    config->listen_peer = ensemble.PeerAddress(ensemble.servers.at(ensemble.myid.value_or(1)));
  // A leader adds only a server that reports to it, which this one does while the detector runs.
  const auto detect = [config] { return EnsembleDetector(config).Run(); };
  RETURN_IF_ERROR(detect());
  return AskToJoin(config, detect);
}

void ChoosePeerListenAddress(const ServerListRecord& record, ServeConfig* config) {
  const ServerId own_id = config->zookeeper->ensemble.myid.value_or(1);
  if (config->advertise_peer_explicit || !record.latest.contains(own_id)) return;
  const HostPort& own = record.latest.at(own_id).peer;
  if (!record.Edited().contains(own_id)) {
    const bool differs = !config->listen_peer_explicit && config->listen_peer.port != 0 && config->listen_peer != own;
    if (differs && !CanListen(config->listen_peer)) config->listen_peer = own;
    return;
  }
  if (!IsAnyHost(own.host)) config->advertise_peer = own;
  if (!config->listen_peer_explicit && (config->listen_peer.port != 0 || record.latest.size() > 1))
    config->listen_peer = own;
}

}  // namespace quorate::server::zookeeper
