#include "lifecycle/loss_report.h"

#include <utility>

#include "base/codec.h"

namespace quorate::server {
namespace {

constexpr std::uint8_t kLossReportVersion = 3;  // A JoinRequest begins with 1, and a Claim with 2.

}  // namespace

std::string EncodeLossReport(const LossReport& report) {
  Writer w;
  w.Put8(kLossReportVersion);
  w.PutBytes(report.token);
  w.Put64(report.cluster.value);
  w.PutId(report.member);
  w.PutBytes(report.peer.host);
  w.PutVarint(report.peer.port);
  w.PutVarint(report.log_term);
  w.PutId(report.log_index);
  w.PutBytes(report.data_dir);
  return std::move(w).Take();
}

std::optional<LossReport> DecodeLossReport(std::string_view input) {
  Reader r(input);
  if (r.Get8() != kLossReportVersion) return std::nullopt;
  LossReport report;
  report.token = r.GetBytes();
  report.cluster = ClusterId(r.Get64());
  report.member = r.GetId<ReplicaId>();
  report.peer.host = r.GetBytes();
  report.peer.port = static_cast<std::uint16_t>(r.GetVarint());
  report.log_term = r.GetVarint();
  report.log_index = r.GetId<LogIndex>();
  report.data_dir = r.GetBytes();
  return r.Done() ? std::optional(std::move(report)) : std::nullopt;
}

}  // namespace quorate::server
