#include "cli/data/endpoint_print.h"

#include <array>
#include <cmath>
#include <cstdio>

#include "absl/strings/str_join.h"
#include "toolkit/fields.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

std::string BoolText(bool value) {
  return value ? "true" : "false";
}

}  // namespace

std::string FieldLine(const std::string& name, const std::string& value) {
  return "\"" + name + "\" : " + value + "\n";
}

std::string SizeText(std::uint64_t bytes) {
  if (bytes < 10) return std::to_string(bytes) + " B";
  constexpr std::array<const char*, 7> kUnits{"B", "kB", "MB", "GB", "TB", "PB", "EB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; value >= 1000 && unit + 1 < kUnits.size(); ++unit) value /= 1000;
  value = std::floor(value * 10 + 0.5) / 10;
  char text[32];
  std::snprintf(text, sizeof text, value < 10 ? "%.1f %s" : "%.0f %s", value, kUnits[unit]);
  return text;
}

std::vector<std::string> StatusRow(const std::string& endpoint, const etcdserverpb::StatusResponse& status) {
  return {endpoint,
          Hex(status.header().member_id()),
          status.version(),
          SizeText(static_cast<std::uint64_t>(status.dbsize())),
          BoolText(status.leader() == status.header().member_id()),
          BoolText(status.islearner()),
          std::to_string(status.raftterm()),
          std::to_string(status.raftindex()),
          std::to_string(status.raftappliedindex()),
          absl::StrJoin(status.errors(), ", ")};
}

std::string StatusFields(const std::string& endpoint, const etcdserverpb::StatusResponse& status) {
  return EtcdFields(status.header()) + FieldLine("Version", GoQuoted(status.version())) +
         FieldLine("DBSize", std::to_string(status.dbsize())) + FieldLine("Leader", std::to_string(status.leader())) +
         FieldLine("IsLearner", BoolText(status.islearner())) +
         FieldLine("RaftIndex", std::to_string(status.raftindex())) +
         FieldLine("RaftTerm", std::to_string(status.raftterm())) +
         FieldLine("RaftAppliedIndex", std::to_string(status.raftappliedindex())) +
         FieldLine("Errors", "[" + absl::StrJoin(status.errors(), " ") + "]") +
         FieldLine("Endpoint", GoQuoted(endpoint));
}

}  // namespace quorate::cli
