#include "journal/line.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>

#include "base/hex.h"
#include "base/json_string.h"
#include "base/quantities.h"
#include "frontend/json/scanner.h"
#include "requests/request.h"

namespace quorate::journal {
namespace {

namespace chrono = std::chrono;
namespace json = frontend::json;

constexpr std::array<std::string_view, 4> kTypeNames{"header", "change", "revision", "gap"};
constexpr std::string_view kTimePattern = R"("0000-00-00T00:00:00.000Z")";

// In these three functions, `name` is the JSON text that precedes the value.
void AppendText(std::string_view name, std::string_view text, std::string* out) {
  const auto is_plain = [](unsigned char byte) { return byte > '"' && byte < 0x7f && byte != '\\'; };
  *out += name;
  if (std::ranges::all_of(text, is_plain)) {
    *out += '"';
    *out += text;
    *out += '"';
  } else {
    AppendJsonString(requests::EscapeText(text, SIZE_MAX), JsonEscaping::kMinimal, out);
  }
}

void AppendNumber(std::string_view name, std::uint64_t number, std::string* out) {
  std::array<char, 20> digits{};
  const char* const end = std::to_chars(digits.begin(), digits.end(), number).ptr;
  out->append(name).append(digits.data(), end - digits.data());
}

// strftime would cost as much as the rest of the line.
void AppendTime(std::string_view name, std::int64_t ms, std::string* out) {
  const chrono::sys_time<chrono::milliseconds> time{chrono::milliseconds(ms)};
  const chrono::sys_days day = chrono::floor<chrono::days>(time);
  const chrono::year_month_day date(day);
  const chrono::hh_mm_ss clock(time - day);
  out->append(name).append(kTimePattern);
  char* const text = out->data() + out->size() - kTimePattern.size();
  const auto put = [text](int last_digit, unsigned number) {
    for (; number != 0; number /= 10) text[last_digit--] = static_cast<char>('0' + number % 10);
  };
  put(4, std::clamp(static_cast<int>(date.year()), 0, 9999));
  put(7, static_cast<unsigned>(date.month()));
  put(10, static_cast<unsigned>(date.day()));
  put(13, clock.hours().count());
  put(16, clock.minutes().count());
  put(19, clock.seconds().count());
  put(23, clock.subseconds().count());
}

void AppendChange(const coord::AppliedChange& change, std::string* out) {
  // The operation and the kind are the server's own words, which need no escaping.
  out->append(R"({"operation":")").append(change.operation).append(R"(","kind":")").append(change.kind);
  AppendText(R"(","key":)", change.key, out);
  if (!change.end.empty()) AppendText(R"(,"end":)", change.end, out);
  if (change.count != 0) AppendNumber(R"(,"count":)", change.count, out);
  AppendNumber(R"(,"revision":)", change.revision, out);
  if (!change.origin.caller.empty()) AppendText(R"(,"caller":)", change.origin.caller, out);
  if (!change.origin.address.empty()) AppendText(R"(,"address":)", change.origin.address, out);
  if (!change.detail.empty()) AppendText(R"(,"detail":)", change.detail, out);
  *out += '}';
}

// Users' text has no quotes, so it cannot imitate a field.
std::uint64_t NumberAfter(std::string_view field, std::string_view text, int base) {
  const std::size_t at = text.find(field);
  return at == std::string_view::npos ? 0 : ParseLeadingInteger<std::uint64_t>(text.substr(at + field.size()), base);
}

// A value in a scanned line. If it is absent or has the wrong type, it reads as empty or as zero.
struct JsonValue {
  const json::Document& document;
  const json::Node* node;

  bool Is(json::Kind kind) const { return node != nullptr && node->kind == kind; }
  std::string_view raw() const { return node == nullptr ? "" : document.TextOf(*node); }
  const json::Node* After(const json::Node* other) const { return document.nodes.data() + other->next; }

  JsonValue operator[](std::string_view name) const {
    if (!Is(json::Kind::kObject)) return {document, nullptr};
    for (const json::Node* key = node + 1; key < After(node); key = After(key + 1)) {
      const std::string_view quoted = document.TextOf(*key);
      if (quoted.substr(1, quoted.size() - 2) == name) return {document, key + 1};
    }
    return {document, nullptr};
  }

  std::vector<JsonValue> Items() const {
    std::vector<JsonValue> items;
    if (!Is(json::Kind::kArray)) return items;
    for (const json::Node* item = node + 1; item < After(node); item = After(item)) items.push_back({document, item});
    return items;
  }

  std::string Text() const {
    if (!Is(json::Kind::kString)) return {};
    if (raw().find('\\') == std::string_view::npos) return std::string(raw().substr(1, raw().size() - 2));
    return requests::UnescapeText(json::Unescape(raw()));
  }

  std::int64_t Number() const { return std::max<std::int64_t>(ParseLeadingInteger<std::int64_t>(raw()), 0); }

  std::int64_t TimeMs() const {
    if (raw().size() != kTimePattern.size()) return 0;
    const auto at = [this](std::size_t offset) { return ParseLeadingInteger<std::uint16_t>(raw().substr(offset, 4)); };
    const chrono::sys_days day = chrono::year(at(1)) / at(6) / at(9);
    const auto time = day + chrono::hours(at(12)) + chrono::minutes(at(15)) + chrono::seconds(at(18));
    return (time + chrono::milliseconds(at(21))).time_since_epoch().count();
  }
};

}  // namespace

std::string FormatLine(const Line& line, std::span<const coord::AppliedChange> changes) {
  constexpr std::size_t kUsualPartBytes = 190;
  std::string out;
  out.reserve(kUsualPartBytes * (1 + changes.size()));
  out.append(R"({"type":")").append(kTypeNames.at(static_cast<std::size_t>(line.type)));
  AppendTime(R"(","time":)", line.time_ms, &out);
  if (line.type == Line::Type::kHeader) {
    AppendNumber(R"(,"version":)", line.version, &out);
    AppendText(R"(,"level":)", line.scope.all_writes ? "all" : "deletions", &out);
    out += R"(,"exclude":[)";
    for (const std::string& prefix : line.scope.excluded) AppendText(out.ends_with('[') ? "" : ",", prefix, &out);
    return out + "]}\n";
  }
  AppendText(R"(,"space":)", line.space, &out);
  out.append(R"(,"space_id":")").append(Hex(line.group.value));
  AppendNumber(R"(","index":)", line.index.value, &out);
  AppendNumber(R"(,"previous":)", line.previous.value, &out);
  if (line.type == Line::Type::kRevision) {
    AppendNumber(R"(,"revision":)", line.revision, &out);
    if (line.until_ms != 0) AppendTime(R"(,"until":)", line.until_ms, &out);
  }
  for (const coord::AppliedChange& change : changes) {
    out += &change == changes.data() ? R"(,"changes":[)" : ",";
    AppendChange(change, &out);
  }
  out += changes.empty() ? "}\n" : "]}\n";
  return out;
}

std::optional<Line> ParseLine(std::string_view text) {
  json::Document document{text, {}};
  if (std::string error; !json::ScanWhole(&document, &error)) return std::nullopt;
  const JsonValue root{document, document.nodes.data()};
  const auto* const type = std::ranges::find(kTypeNames, root["type"].Text());
  if (type == kTypeNames.end()) return std::nullopt;
  Line line{static_cast<Line::Type>(type - kTypeNames.begin()), root["time"].TimeMs()};
  if (line.type == Line::Type::kHeader) {
    line.version = root["version"].Number();
    line.scope.all_writes = root["level"].Text() == "all";
    for (const JsonValue& prefix : root["exclude"].Items()) line.scope.excluded.push_back(prefix.Text());
    return line;
  }
  line.group = GroupOfLine(text);
  line.previous = LogIndex(root["previous"].Number());
  line.index = LogIndex(root["index"].Number());
  line.revision = root["revision"].Number();
  line.until_ms = root["until"].TimeMs();
  for (const JsonValue& item : root["changes"].Items()) {
    line.changes.push_back({item["kind"].Text(),
                            item["operation"].Text(),
                            item["key"].Text(),
                            item["detail"].Text(),
                            item["revision"].Number(),
                            item["end"].Text(),
                            item["count"].Number(),
                            {item["caller"].Text(), item["address"].Text()}});
  }
  const bool has_range = root["previous"].Is(json::Kind::kNumber) && line.previous <= line.index;
  if (!has_range || (line.type == Line::Type::kChange) == line.changes.empty()) return std::nullopt;
  return line;
}

GroupId GroupOfLine(std::string_view text) {
  return GroupId(NumberAfter(R"(,"space_id":")", text, 16));
}

LogIndex IndexOfLine(std::string_view text) {
  return LogIndex(NumberAfter(R"(,"index":)", text, 10));
}

}  // namespace quorate::journal
