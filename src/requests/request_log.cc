// The part of Request that writes log lines.
#include <algorithm>

#include "base/hex.h"
#include "base/limits/log_topics.h"
#include "base/utf8.h"
#include "requests/request.h"

namespace quorate::requests {
namespace {

void AppendTextField(const char* name, std::string_view value, std::string* line) {
  if (!value.empty()) line->append(" ").append(name).append("=\"").append(EscapeText(value)).append("\"");
}

void AppendTimeField(const char* name, std::uint64_t ns, std::string* line) {
  const std::uint64_t tenths_of_ms = ns / 100'000;
  line->append(" ").append(name).append("=").append(std::to_string(tenths_of_ms / 10));
  line->append(".").append(std::to_string(tenths_of_ms % 10)).append("ms");
}

bool IsSafeToPrint(const Utf8& character) {
  const std::uint32_t code = character.code;
  const bool is_control = code < ' ' || (code >= 0x7f && code < 0xa0);
  const bool changes_layout = (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
  return character.valid && !is_control && !changes_layout && code != '"' && code != '\\';
}

}  // namespace

std::string EscapeText(std::string_view text, std::size_t bytes_max) {
  std::string out;
  while (!text.empty() && out.size() < bytes_max) {
    const Utf8 character = DecodeUtf8(text);
    const bool safe = IsSafeToPrint(character);
    const std::string_view bytes = text.substr(0, safe ? character.length : 1);
    out += safe ? std::string(bytes) : "\\x" + HexBytes(bytes);
    text.remove_prefix(bytes.size());
  }
  return text.empty() ? out : out + "...";
}

std::string UnescapeText(std::string_view text) {
  std::string bytes;
  while (!text.empty()) {
    const auto escaped = text.size() >= 4 && text.starts_with("\\x") ? ParseHexBytes(text.substr(2, 2)) : std::nullopt;
    bytes += escaped ? escaped->front() : text.front();
    text.remove_prefix(escaped ? 4 : 1);
  }
  return bytes;
}

std::string Request::OperationText() const {
  return std::string(method).append(method.empty() ? "" : " ").append(operation);
}

std::string Request::ToString() const {
  std::string line = "protocol=" + std::string(NameOf(protocol));
  AppendTextField("space", space, &line);
  AppendTextField("operation", OperationText(), &line);
  AppendTextField("key", std::string(key()).append(key_size_ == kKeyBytesMax ? "..." : ""), &line);
  const LogDetails details = log_details_ == nullptr ? LogDetails() : *log_details_;
  AppendTextField("target", details.target, &line);
  AppendTextField("caller", caller_name(), &line);
  AppendTextField("address", client_->is_relayed ? client_->address + " (reported)" : client_->address, &line);
  if (!details.reported_address.empty()) AppendTextField("for", details.reported_address + " (reported)", &line);
  AppendTextField("user_agent", client_->user_agent, &line);
  AppendTextField("trace", details.trace_id, &line);
  // An error's message is left out, because it may quote the request.
  if (outcome) line.append(" outcome=").append(kStatusCodeNames.at(static_cast<std::size_t>(*outcome)));
  return line;
}

void Request::LogOutcome() const {
  const bool is_denied = denied || outcome == StatusCode::kPermissionDenied || outcome == StatusCode::kUnauthenticated;
  if (!is_denied && !Has(kAdminChange)) return;
  LogTopic topic = LogTopic::kAdminChange;
  if (is_denied) topic = Has(kLogin) ? LogTopic::kFailedLogin : LogTopic::kPermissionDenied;
  if (ReserveLogLine(topic)) WriteLogLine(topic, ToString());
}

void Request::LogTimes(LogTopic topic, std::uint64_t end_ns) const {
  if (!ReserveLogLine(topic)) return;
  const std::uint64_t serving_ns = std::max(first_output_ns_, admitted_ns_) - admitted_ns_;
  std::string line = ToString() + " bytes_in=" + std::to_string(bytes_in_) + " bytes_out=" + std::to_string(bytes_out_);
  AppendTimeField("total", end_ns - begin_ns_, &line);
  AppendTimeField("queued", admitted_ns_ - begin_ns_, &line);
  AppendTimeField(Has(kWaits) ? "waiting" : "committing",
                  serving_ns - std::min(serving_ns, work_.apply_ns + work_.disk_ns), &line);
  AppendTimeField("applying", work_.apply_ns, &line);
  AppendTimeField("disk", work_.disk_ns, &line);
  AppendTimeField("sending", end_ns - first_output_ns_, &line);
  WriteLogLine(topic, line);
}

}  // namespace quorate::requests
