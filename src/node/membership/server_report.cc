#include "node/membership/server_report.h"

#include <utility>

#include "lifecycle/lineage.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::string_view kReportMagic = "QRTZOOR1";  // The other requests on this port begin differently.

}  // namespace

std::string EncodeReportRequest(const ReportRequest& request) {
  Writer w;
  w.PutRaw(kReportMagic);
  w.PutBytes(request.token);
  w.PutBool(request.has_edit);
  return std::move(w).Take();
}

std::optional<ReportRequest> DecodeReportRequest(std::string_view input, std::string_view own_token) {
  Reader r(input);
  if (r.GetRaw(kReportMagic.size()) != kReportMagic) return std::nullopt;
  ReportRequest request{std::string(r.GetBytes()), r.GetBool()};
  const bool related = OriginOf(own_token) == OriginOf(request.token);
  return r.Done() && related ? std::optional(std::move(request)) : std::nullopt;
}

std::string EncodeServerReport(const ServerReport& report) {
  Writer w;
  w.PutRaw(kReportMagic);
  w.PutVarint(report.id);
  w.PutId(report.cluster);
  w.PutId(report.member);
  w.PutBool(report.has_log);
  w.PutBool(report.caught_up);
  PutServerListRecord(report.record, &w);
  w.PutVarint(report.mark);
  w.PutBool(report.unused);
  return std::move(w).Take();
}

std::optional<ServerReport> DecodeServerReport(std::string_view input) {
  Reader r(input);
  if (r.GetRaw(kReportMagic.size()) != kReportMagic) return std::nullopt;
  ServerReport report{r.GetVarint(), r.GetId<ClusterId>(),    r.GetId<ReplicaId>(), r.GetBool(),
                      r.GetBool(),   GetServerListRecord(&r), r.GetVarint(),        r.GetBool()};
  return r.Done() ? std::optional(std::move(report)) : std::nullopt;
}

}  // namespace quorate::server::zookeeper
