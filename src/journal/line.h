// Line is one line of a journal file. docs/reference/journal.md defines the format. The functions may be called on any
// thread.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "coord/changes/change_list.h"

namespace quorate::journal {

inline constexpr std::uint64_t kFormatVersion = 1;

struct Line {
  enum class Type : std::uint8_t { kHeader, kChange, kRevision, kGap };

  Type type = Type::kRevision;
  std::int64_t time_ms = 0;  // For kRevision, a time by which the space had reached `revision`.
  std::string space = {};
  GroupId group = {};
  // A line covers the log entries in (previous, index]. Only a kChange has anything to record, and only for the last of
  // them. For kGap, nothing is known of these entries.
  LogIndex previous = {}, index = {};
  Revision revision = 0;
  std::int64_t until_ms = 0;  // For kRevision, a time at which the space still had that revision. Zero if unknown.
  std::vector<coord::AppliedChange> changes = {};

  // ---- For kHeader
  std::uint64_t version = kFormatVersion;
  coord::ChangeScope scope = {};

  std::int64_t last_ms() const { return std::max(time_ms, until_ms); }
};

// Ends with a newline. `changes` takes the place of `line.changes`, which saves the recorder a copy.
std::string FormatLine(const Line& line, std::span<const coord::AppliedChange> changes = {});

// Returns nullopt if the line is damaged or has an unknown type.
std::optional<Line> ParseLine(std::string_view text);
// These two are much faster than ParseLine. They return zero for a header.
GroupId GroupOfLine(std::string_view text);
LogIndex IndexOfLine(std::string_view text);

}  // namespace quorate::journal
