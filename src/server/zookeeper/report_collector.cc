#include "server/zookeeper/report_collector.h"

#include <chrono>
#include <utility>

#include "node/config/secrets.h"
#include "node/membership/join.h"

namespace quorate::server::zookeeper {

void ReportCollector::Ask(const std::vector<env::HostPort>& peers, bool has_edit) {
  for (const env::HostPort& peer : peers) {
    Channel& channel = channels_[peer.ToString()];
    if (channel.answer.valid()) continue;
    if (channel.tls == nullptr) {
      Result<std::shared_ptr<env::TlsContext>> tls = OpenTls("peer-", config_.peer_tls);
      if (!tls.ok()) continue;  // The certificate may be in the middle of a renewal.
      channel.tls = *std::move(tls);
    }
    std::string request = EncodeReportRequest({config_.token, has_edit});
    channel.answer = std::async(std::launch::async, [peer, tls = channel.tls, request = std::move(request)] {
      const Result<std::string> answer = AskPeer(peer, tls.get(), request);
      return Answer{peer, answer.ok() ? DecodeServerReport(*answer) : std::nullopt};
    });
  }
}

std::vector<ReportCollector::Answer> ReportCollector::TakeAnswers() {
  std::vector<Answer> answers;
  for (auto& [address, channel] : channels_) {
    if (channel.answer.valid() && channel.answer.wait_for(std::chrono::seconds(0)) == std::future_status::ready)
      answers.push_back(channel.answer.get());
  }
  return answers;
}

}  // namespace quorate::server::zookeeper
