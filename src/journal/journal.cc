#include "journal/journal.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "txn/sql/ledger.h"

namespace quorate::journal {
namespace {

constexpr std::size_t kNumberDigits = 12;
constexpr std::uint64_t kFilesMin = 8;  // Rotation then removes at most an eighth of the size or the age.
constexpr std::uint64_t kFileBytesMax = 2 << 20;
constexpr std::uint64_t kReadBytesMax = 16 << 20;        // For one file.
constexpr std::uint64_t kPageReadBytes = kFileBytesMax;  // Even a busy member must read a page before the timeout.

// Leaves out a last line that has no newline, because its write was interrupted.
std::vector<std::string_view> SplitLines(std::string_view text) {
  std::vector<std::string_view> lines;
  for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
    lines.push_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  return lines;
}

// Returns nullopt if the file cannot be interpreted.
std::optional<Line> HeaderOf(const std::vector<std::string_view>& lines) {
  std::optional<Line> header = lines.empty() ? std::nullopt : ParseLine(lines.front());
  if (!header || header->type != Line::Type::kHeader || header->version != kFormatVersion) return std::nullopt;
  return header;
}

}  // namespace

Journal::Journal(Options options, env::Disk& disk, const env::Clock& clock)
    : options_(std::move(options)), disk_(disk), clock_(clock) {
  budget_->free_bytes = options_.queue_bytes_max;
}

std::shared_ptr<coord::ChangeObserver> Journal::Observe(GroupId group, const std::string& space) {
  coord::ChangeScope scope = options_.scope;
  scope.excluded.emplace_back(txn::kLedgerPrefix);  // Its cleanup would displace the deletions by users.
  const std::lock_guard lock(mutex_);
  return new_recorders_.emplace_back(std::make_shared<Recorder>(group, space, std::move(scope), clock_, budget_));
}

Stats Journal::stats() const {
  const std::lock_guard lock(mutex_);
  return {bytes_, budget_->dropped_lines, error_};
}

std::string Journal::FileSuffix() const {
  return "-" + Hex(options_.id, 16) + ".jsonl";
}

std::uint64_t Journal::FileBytesMax() const {
  return std::min(kFileBytesMax, options_.bytes_max / kFilesMin);
}

// ---- Reading

std::string Journal::ReadFile(const std::string& path) const {
  const Result<std::unique_ptr<env::File>> file = disk_.Open(path);
  const Result<std::uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  Result<std::string> text = size.ok() ? (*file)->Read(0, std::min(*size, kReadBytesMax)) : size.status();
  return text.ok() ? *std::move(text) : "";
}

Status Journal::LoadFiles() {
  RETURN_IF_ERROR(disk_.CreateDirectory(kDirectory));
  ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(kDirectory));
  for (const std::string& name : names) {
    const auto number = ParseInteger<std::uint64_t>(name.substr(0, kNumberDigits));
    if (!number || name.size() != kNumberDigits + FileSuffix().size() || !name.ends_with(".jsonl")) continue;
    last_number_ = *number;
    JournalFile& file = files_.emplace_back(JournalFile{std::string(kDirectory) + "/" + name});
    const std::string text = ReadFile(file.path);
    file.bytes = text.size();
    bytes_ += file.bytes;
    const std::vector<std::string_view> lines = SplitLines(text);
    const std::optional<Line> header = HeaderOf(lines);
    file.last_ms = header ? header->time_ms : NsToMs(clock_.WallNs());
    for (auto at = lines.rbegin(); header && at != lines.rend(); ++at) {
      const std::optional<Line> line = file.positions.contains(GroupOfLine(*at)) ? std::nullopt : ParseLine(*at);
      if (!line) continue;
      file.positions[line->group] = {line->index, line->last_ms()};
      file.last_ms = std::max(file.last_ms, line->last_ms());
    }
    if (!name.ends_with(FileSuffix())) file.positions.clear();
    for (const auto& [group, position] : file.positions) written_[group] = position;
  }
  is_loaded_ = true;
  return Status::Ok();
}

Page Journal::Read(const Query& query) {
  Flush();
  PageBuilder page(query);
  std::uint64_t read_bytes = 0;
  for (const JournalFile& file : files_) {
    const auto position = file.positions.find(query.group);
    if (position == file.positions.end() || position->second.index < query.after) continue;
    // A line without new entries can still say how long a revision lasted.
    if (position->second.index == query.after && query.revision_at_ms == 0) continue;
    if (page.has_advanced() && (page.full() || read_bytes >= kPageReadBytes))
      return std::move(page).Finish(/*more=*/true);
    const std::string text = ReadFile(file.path);
    read_bytes += text.size();
    const std::vector<std::string_view> lines = SplitLines(text);
    const std::optional<Line> header = HeaderOf(lines);
    if (!header) continue;
    for (const std::string_view line_text : lines) {
      if (GroupOfLine(line_text) != query.group) continue;
      const bool was_read = IndexOfLine(line_text) < query.after;
      if (was_read && line_text.find(R"("prepare")") == std::string_view::npos) continue;  // That may name a caller.
      if (std::optional<Line> line = ParseLine(line_text)) page.Add(*std::move(line), header->scope);
    }
  }
  for (const Line& position : live_positions_) {
    if (position.group == query.group) page.Add(position, options_.scope);
  }
  return std::move(page).Finish(/*more=*/false);
}

// ---- Writing

void Journal::Flush(bool is_final) {
  const Status loaded = is_loaded_ ? Status::Ok() : LoadFiles();
  {
    const std::lock_guard lock(mutex_);
    if (!loaded.ok()) error_ = loaded.message();
    std::ranges::move(std::exchange(new_recorders_, {}), std::back_inserter(recorders_));
  }
  live_positions_.clear();
  const std::uint64_t now_ns = clock_.MonotonicNs();
  for (std::shared_ptr<Recorder>& recorder : recorders_) {
    const bool is_released = recorder.use_count() == 1;
    Recorder::Batch batch = recorder->Take(now_ns, is_final || is_released);
    std::int64_t bytes = 0;
    for (const QueuedLine& line : batch.lines) {
      bytes += std::ssize(line.text);
      if (is_loaded_) Append(batch.position, line);
    }
    budget_->free_bytes += bytes;
    if (!is_loaded_) budget_->dropped_lines += batch.lines.size();
    live_positions_.push_back(std::move(batch.position));
    if (is_released) recorder = nullptr;
  }
  std::erase(recorders_, nullptr);
  WriteBuffer();
  RemoveOldFiles();
}

void Journal::Append(const Line& space, const QueuedLine& line) {
  const auto buffered = buffered_.find(space.group);
  const Position last = buffered != buffered_.end() ? buffered->second : written_[space.group];
  // A start applies entries again. If a later entry has an old index, the log has lost its end, and it is no repeat.
  const bool is_old_change = line.index <= last.index && line.last_ms <= last.last_ms;
  if (line.type == Line::Type::kChange ? is_old_change : line.index < last.index) return;
  if (line.previous > last.index)
    buffer_ += FormatLine({Line::Type::kGap, line.last_ms, space.space, space.group, last.index, line.previous});
  buffer_ += line.text;
  ++buffered_lines_;
  buffered_[space.group] = {line.index, line.last_ms};
  if ((open_file_ == nullptr ? 0 : files_.back().bytes) + buffer_.size() >= FileBytesMax()) WriteBuffer();
}

void Journal::WriteBuffer() {
  if (buffer_.empty()) return;
  const Status status = WriteToFile();
  {
    const std::lock_guard lock(mutex_);
    error_ = status.message();
    if (!status.ok()) budget_->dropped_lines += buffered_lines_;
  }
  buffer_.clear();
  buffered_.clear();
  buffered_lines_ = 0;
  RemoveOldFiles();
}

Status Journal::WriteToFile() {
  const bool is_old = clock_.MonotonicNs() - file_started_ns_ > options_.retention_ns / kFilesMin;
  if (open_file_ == nullptr || is_old || !disk_.Exists(files_.back().path)) RETURN_IF_ERROR(StartFile());
  JournalFile& file = files_.back();
  file.last_ms = NsToMs(clock_.WallNs());
  if (file.bytes == 0)
    buffer_.insert(0, FormatLine({.type = Line::Type::kHeader, .time_ms = file.last_ms, .scope = options_.scope}));
  if (Status written = open_file_->Write(file.bytes, buffer_); !written.ok()) {
    // Without the sync, a power loss could join sectors of this write and of the next into a well-formed, wrong line.
    if (!open_file_->Truncate(file.bytes).ok() || !open_file_->Sync().ok()) open_file_ = nullptr;
    // Empty files never reach the size limit, so a failing disk would collect one for each attempt.
    if (open_file_ == nullptr && file.bytes == 0 && disk_.Remove(file.path).ok()) files_.pop_back();
    return written;
  }
  file.bytes += buffer_.size();
  bytes_ += buffer_.size();
  for (const auto& [group, position] : buffered_) {
    file.positions[group] = position;
    written_[group] = position;
  }
  if (file.bytes >= FileBytesMax()) open_file_ = nullptr;
  return Status::Ok();
}

Status Journal::StartFile() {
  open_file_ = nullptr;
  std::string number = std::to_string(++last_number_);
  number.insert(0, kNumberDigits - std::min(kNumberDigits, number.size()), '0');
  const std::string path = std::string(kDirectory) + "/" + number + FileSuffix();
  RETURN_IF_ERROR(disk_.CreateDirectory(kDirectory));
  ASSIGN_OR_RETURN(open_file_, disk_.Create(path));
  files_.push_back({path});
  file_started_ns_ = clock_.MonotonicNs();
  return Status::Ok();
}

void Journal::RemoveOldFiles() {
  const std::int64_t oldest_ms = NsToMs(clock_.WallNs()) - static_cast<std::int64_t>(NsToMs(options_.retention_ns));
  while (!files_.empty()) {
    const JournalFile& file = files_.front();
    const bool is_too_large = bytes_ > options_.bytes_max && files_.size() > 1;
    if (!is_too_large && file.last_ms >= oldest_ms) return;
    if (!disk_.Remove(file.path).ok() && disk_.Exists(file.path)) return;
    bytes_ -= file.bytes;
    files_.pop_front();
  }
  open_file_ = nullptr;
}

}  // namespace quorate::journal
