#include "server/services/replacement_wait.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "base/log.h"
#include "coord/space/types.h"
#include "node/config/secrets.h"
#include "node/membership/join.h"
#include "node/membership/loss_report.h"
#include "wal/archive.h"

namespace quorate::server {
namespace {

constexpr std::size_t kPathBytesMax = 256;  // The report must fit into a handshake frame.
constexpr auto kReportInterval = std::chrono::seconds(1);

// If the log cannot be read, the report says that it is empty.
void NoteEndOfLog(env::Disk& disk, LossReport* report) {
  const Result<std::unique_ptr<wal::ArchiveReader>> log = wal::ArchiveReader::Open(disk);
  if (!log.ok()) return;
  const wal::ArchiveRange range = (*log)->ranges()[coord::kSystemGroup];
  report->log_index = std::max(range.last, range.snapshot.last);
  report->log_term = range.snapshot.ballot.number;
  const Result<std::vector<consensus::Entry>> last = (*log)->ReadRun(coord::kSystemGroup, range.last, 1);
  if (last.ok() && !last->empty()) report->log_term = std::max(report->log_term, last->front().ballot.number);
}

std::vector<HostPort> PeersToAsk(const ServeConfig& config, const ReplacementHooks& hooks) {
  std::vector<HostPort> peers;
  const std::vector<Member> seen = hooks.seen_members ? hooks.seen_members() : std::vector<Member>();
  for (const std::vector<Member>* members : {&config.members, &config.flag_members, &seen}) {
    for (const Member& member : *members) {
      const bool is_self = member.id == config.self || member.peer == config.advertise_peer;
      if (!is_self && std::ranges::count(peers, member.peer) == 0) peers.push_back(member.peer);
    }
  }
  return peers;
}

// Returns true if `peer` says that the member is replaced.
bool ReportTo(const HostPort& peer, const ServeConfig& config, env::TlsContext* tls, const LossReport& report) {
  const Result<std::string> answer = AskPeer(peer, tls, EncodeLossReport(report));
  if (!answer.ok()) return false;
  const std::optional<Standing> standing = DecodeStanding(*answer);
  if (standing == Standing::kReplaced) return true;
  if (standing == Standing::kReplacing) return false;

  // An operator may also have added this node at a new address, or to a cluster that was restored from a backup.
  const Result<std::vector<JoinAnswer>> places = AskEachOnce(config, {peer});
  return places.ok() && !places->empty() && places->front().refusal.empty() && places->front().self != config.self;
}

}  // namespace

Result<bool> AwaitReplacement(const ServeConfig& config, env::Disk& disk, const std::string& loss,
                              const ReplacementHooks& hooks) {
  ASSIGN_OR_RETURN(const std::shared_ptr<env::TlsContext> tls, OpenTls("peer-", config.peer_tls));
  LossReport report{config.token, config.cluster, config.self, config.advertise_peer, 0, LogIndex(), ""};
  if (config.data_dir.size() <= kPathBytesMax) report.data_dir = config.data_dir;
  NoteEndOfLog(disk, &report);

  const std::string log_end =
      "its log ends at term " + std::to_string(report.log_term) + ", entry " + std::to_string(report.log_index.value);
  hooks.set_status(std::string(kAwaitsReplacementStatus) + "; " + log_end);
  LogError("member " + config.name + " does not vote, and " + kAwaitsReplacementStatus + ": " + loss +
           ". It keeps its files, and " + log_end + ". The others replace it after " +
           std::to_string(kReplacementGraceNs / kSecond) +
           " s if they have a majority and its address is unchanged; otherwise run quorate doctor. If this is a copy "
           "of a member that runs elsewhere, stop this process");

  while (hooks.keep_waiting()) {
    // A node that cannot listen at the member's address must not replace that member.
    if (CanListen(config.listen_peer)) {
      for (const HostPort& peer : PeersToAsk(config, hooks)) {
        if (ReportTo(peer, config, tls.get(), report)) return true;
      }
    }
    std::this_thread::sleep_for(kReportInterval);
  }
  return false;
}

}  // namespace quorate::server
