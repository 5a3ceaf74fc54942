#include "cli/etcd_commands/report.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <cstdio>
#include <memory>
#include <utility>

#include "base/reason.h"

namespace quorate::cli::etcdctl {

int ReportError(int exit, const std::string& reason) {
  PrintErrorLine("Error: " + reason);
  return exit;
}

int ReportRpcError(const Status& status, int exit, const std::string& error_prefix) {
  const std::string message = EtcdctlWords(status);
  if (status.reason() == Reason::kAuthFailed) return ReportError(kExitBadConnection, message);
  return ReportError(exit, error_prefix.empty() ? message : error_prefix + " (" + message + ")");
}

int FailUsage(const Invocation& call, const std::string& reason, int exit) {
  return call.as_etcdctl ? ReportError(exit, reason) : FailToRun(call.name, reason);
}

int FailUsage(const Invocation& call, const Status& status) {
  int exit = kExitBadArguments;
  if (status.code() == StatusCode::kUnimplemented) exit = kExitBadFeature;
  if (status.code() == StatusCode::kOutOfRange) exit = kExitInvalidInput;
  return FailUsage(call, status.message(), exit);
}

int FailUnsupportedFormat(const Invocation& call) {
  return FailUsage(call, call.connection.write_out + " not supported as output format", kExitBadFeature);
}

int FailRequest(const Invocation& call, const Status& status, int exit, const std::string& error_prefix) {
  return call.as_etcdctl ? ReportRpcError(status, exit, error_prefix) : Fail(call.name, status);
}

int PrepareConnection(Invocation& call) {
  const auto read = std::exchange(call.read_connection, nullptr);
  return read == nullptr ? 0 : read(call);
}

int WithClient(Invocation& call, const std::function<int(client::EtcdClient& client)>& run) {
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(call.connection);
  return client.ok() ? run(**client) : FailUsage(call, client.status().message());
}

void PrintResult(const Invocation& call, const JsonObject& json, const std::string& text) {
  PrintLine(call.connection.json ? json.Line() : text);
}

void PrintErrorLine(const std::string& text) {
  std::fflush(stdout);
  std::fprintf(stderr, "%s\n", text.c_str());
}

void PrintTable(std::vector<std::string> header, const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (std::string& title : header) {
    for (char& c : title) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    widths.push_back(title.size());
  }
  for (const std::vector<std::string>& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string line = "+";
  for (const std::size_t width : widths) line += std::string(width + 2, '-') + "+";
  std::string text = line + "\n|";
  for (std::size_t i = 0; i < header.size(); ++i) {
    const std::size_t gap = widths[i] - header[i].size();
    text += " " + std::string(gap / 2, ' ') + header[i] + std::string(gap - gap / 2, ' ') + " |";
  }
  text += "\n" + line + "\n";
  for (const std::vector<std::string>& row : rows) {
    text += "|";
    for (std::size_t i = 0; i < row.size(); ++i)
      text += " " + std::string(widths[i] - row[i].size(), ' ') + row[i] + " |";
    text += "\n";
  }
  PrintLine(text + line);
}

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

}  // namespace quorate::cli::etcdctl
