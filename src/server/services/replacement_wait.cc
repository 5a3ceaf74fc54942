#include "server/services/replacement_wait.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>

#include "base/log.h"
#include "coord/space/types.h"
#include "lifecycle/loss_report.h"
#include "node/membership/join.h"
#include "wal/archive.h"

namespace quorate::server {
namespace {

constexpr std::size_t kPathBytesMax = 256;  // The report must fit into a handshake frame.

// If the log cannot be read, the report says that it is empty.
LossReport MakeLossReport(const ServeConfig& config, env::Disk& disk) {
  LossReport report{config.token, config.cluster, config.self, config.advertise_peer, 0, LogIndex(), ""};
  if (config.data_dir.size() <= kPathBytesMax) report.data_dir = config.data_dir;
  const Result<std::unique_ptr<wal::ArchiveReader>> log = wal::ArchiveReader::Open(disk);
  if (!log.ok()) return report;

  const wal::ArchiveRange range = (*log)->ranges()[coord::kSystemGroup];
  report.log_index = std::max(range.last, range.snapshot.last);
  report.log_term = range.snapshot.ballot.number;
  const Result<std::vector<consensus::Entry>> last = (*log)->ReadRun(coord::kSystemGroup, range.last, 1);
  if (last.ok() && !last->empty()) report.log_term = std::max(report.log_term, last->front().ballot.number);
  return report;
}

std::string DescribeLogEnd(const LossReport& report) {
  return "its log ends at term " + std::to_string(report.log_term) + ", entry " +
         std::to_string(report.log_index.value);
}

Inquiry MakeInquiry(const ServeConfig& config, const LossReport& report) {
  Inquiry::Options options = InquiryOptionsOf(config, Inquiry::Goal::kBeReplaced);
  options.loss = report;
  return Inquiry(std::move(options));
}

std::vector<HostPort> PeersToAsk(const ServeConfig& config, const std::vector<Member>& seen) {
  std::vector<HostPort> peers;
  for (const std::vector<Member>* members : {&config.members, &config.flag_members, &seen}) {
    for (const Member& member : *members) {
      const bool is_self = member.id == config.self || member.peer == config.advertise_peer;
      if (!is_self && std::ranges::count(peers, member.peer) == 0) peers.push_back(member.peer);
    }
  }
  return peers;
}

}  // namespace

ReplacementWait::ReplacementWait(ServeConfig config, env::Disk& disk, const std::string& loss,
                                 std::shared_ptr<env::TlsContext> tls)
    : config_(std::move(config)),
      tls_(std::move(tls)),
      report_(MakeLossReport(config_, disk)),
      inquiry_(MakeInquiry(config_, report_)) {
  LogError("member " + config_.name + " does not vote, and " + kAwaitsReplacementStatus + ": " + loss +
           ". It keeps its files, and " + DescribeLogEnd(report_) + ". The others replace it after " +
           std::to_string(kReplacementGraceNs / kSecond) +
           " s if they have a majority and its address is unchanged; otherwise run quorate doctor. If this is a copy "
           "of a member that runs elsewhere, stop this process");
}

std::string ReplacementWait::status() const {
  return std::string(kAwaitsReplacementStatus) + "; " + DescribeLogEnd(report_);
}

bool ReplacementWait::ReportOnce(const std::vector<Member>& seen) {
  const Inquiry::Step step = RunRound(inquiry_, PeersToAsk(config_, seen), tls_.get());
  if (step.kind == Inquiry::Step::Kind::kReplaced) return true;
  std::this_thread::sleep_for(std::chrono::nanoseconds(step.pause_ns));
  return false;
}

}  // namespace quorate::server
