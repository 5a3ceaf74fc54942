#include "wal/archive.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/log.h"
#include "wal/durable_file.h"
#include "wal/group_log.h"
#include "wal/segment_jobs.h"
#include "wal/segment_scan.h"
#include "wal/segments.h"

namespace quorate::wal {
namespace {

constexpr std::uint64_t kReadMax = std::uint64_t{8} << 30;

using GroupLogs = std::map<GroupId, GroupLog>;

std::map<GroupId, ArchiveRange> RangesOf(const GroupLogs& groups) {
  std::map<GroupId, ArchiveRange> ranges;
  for (const auto& [id, group] : groups) {
    ArchiveRange& range = ranges[id];
    range = {group.index.last(), group.index.last(), group.snapshot, group.end(), group.spec, group.hard_state};
    for (auto slot = group.index.end(); slot != group.index.begin();) {
      --slot;
      if (slot->index.value + 1 < range.first.value) break;
      range.first = slot->index;
    }
  }
  return ranges;
}

class ArchiveReaderImpl final : public ArchiveReader {
 public:
  ArchiveReaderImpl(env::Disk& disk, std::string directory)
      : disk_(disk),
        directory_(std::move(directory)),
        reader_([this](SegmentNumber segment, std::uint32_t offset, std::uint64_t length) {
          return ReadAt(segment, offset, length);
        }) {}

  Status Start();

  const Identity& identity() const override { return identity_; }
  std::map<GroupId, ArchiveRange> ranges() const override { return ranges_; }
  std::map<GroupId, ArchiveRange> removed_ranges() const override { return RangesOf(removed_); }
  const std::string& gap() const override { return gap_; }
  const std::string& damage() const override { return damage_; }
  bool has_lost_end() const override { return has_lost_end_; }
  Result<std::vector<consensus::Entry>> Read(GroupId group, LogIndex first, std::uint64_t bytes_max) override;
  Result<std::vector<consensus::Entry>> ReadRun(GroupId group, LogIndex first, std::uint64_t bytes_max) override {
    return ReadFrom((groups_.contains(group) ? groups_ : removed_), group, first, bytes_max);
  }
  Result<std::vector<consensus::Entry>> ReadBeforeGap(GroupId group, LogIndex first, std::uint64_t bytes_max) override;

 private:
  Result<std::map<SegmentNumber, std::string>> Look() const;  // the path of each segment
  Status Scan(SegmentNumber number);
  Status ReplayWrite(SegmentNumber number, std::uint32_t offset, const ParsedWrite& write);
  bool ReplayRecord(RecordPlace place, const Record& record);
  void NoteDamage(const std::string& what);
  void NoteEnd(const SegmentContent& segment, const WritePlace& place, const ParsedWrite& write);
  void CheckLastWrite(Incarnation last_start, std::uint64_t durable);
  Result<std::vector<consensus::Entry>> ReadFrom(const GroupLogs& groups, GroupId group, LogIndex first,
                                                 std::uint64_t bytes_max);
  Result<std::string> ReadAt(SegmentNumber segment, std::uint32_t offset, std::uint64_t length);

  env::Disk& disk_;
  std::string directory_;
  Identity identity_;
  std::map<SegmentNumber, std::string> paths_;
  GroupLogs groups_, removed_;
  std::vector<GroupLogs> before_gaps_;
  std::map<GroupId, ArchiveRange> ranges_;
  std::string gap_;
  std::string damage_;  // The first damage after last_write_. It becomes the gap if the log goes on.
  bool has_lost_end_ = false;
  WriteHeader last_write_;
  SegmentNumber last_segment_ = 0;        // The segment that has last_write_.
  std::optional<std::string> torn_;       // a bad write that nothing has followed so far
  std::optional<std::string> cut_short_;  // A truncated segment that nothing has followed so far.
  SegmentNumber open_segment_ = 0;
  std::unique_ptr<env::File> open_file_;
  RecordReader reader_;
};

Result<std::map<SegmentNumber, std::string>> ArchiveReaderImpl::Look() const {
  std::map<SegmentNumber, std::string> paths;
  const std::string archive = directory_ + "/" + std::string(kArchiveName);
  if (disk_.Exists(archive)) {
    const Result<std::vector<std::string>> names = disk_.List(archive);
    if (!names.ok()) return names.status();
    for (const std::string& name : *names) {
      if (const auto archived = ParseArchivedSegmentName(name)) {
        paths[archived->number] = std::string(archive).append("/").append(name);
      }
    }
  }
  const Result<std::vector<std::string>> names = disk_.List(directory_);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (const auto number = ParseSegmentName(name)) paths[*number] = std::string(directory_).append("/").append(name);
  }
  return paths;
}

Status ArchiveReaderImpl::Start() {
  Result<IdentityFile> identity = ReadIdentity(disk_, directory_);
  if (!identity.ok()) return identity.status();
  identity_ = identity->identity;
  // This precedes the segments, so that the number is not ahead of them if a server is still writing.
  const Result<std::uint64_t> durable = ReadDurableNumber(disk_, directory_, identity_);
  Result<std::map<SegmentNumber, std::string>> paths = Look();
  if (!paths.ok()) return paths.status();
  if (paths->empty()) return Status::NotFound(directory_ + ": there are no log segments");
  paths_ = std::move(*paths);
  for (auto at = paths_.begin(); at != paths_.end(); ++at) {
    if (at != paths_.begin() && std::prev(at)->first + 1 != at->first) {
      NoteDamage(directory_ + "/" + SegmentName(at->first - 1) + ": the segment is missing");
    }
    RETURN_IF_ERROR(Scan(at->first));
  }
  if (last_write_.number == 0)
    return Status::DataLoss(damage_.empty() ? directory_ + ": no write in the log can be read" : damage_);
  CheckLastWrite(identity->incarnation, durable.ok() ? *durable : 0);
  if (!damage_.empty()) LogWarn(damage_ + ". The rest of the log is skipped, and may hold acknowledged writes");
  ranges_ = RangesOf(groups_);
  return Status::Ok();
}

void ArchiveReaderImpl::NoteDamage(const std::string& what) {
  if (damage_.empty()) damage_ = what;
}

// Tells the ordinary end of a segment, and a torn write, from damage.
void ArchiveReaderImpl::NoteEnd(const SegmentContent& segment, const WritePlace& place, const ParsedWrite& write) {
  const std::string where = segment.path + ": offset " + std::to_string(place.offset) + ": ";
  if (write.kind == ParsedWrite::Kind::kBad) {
    if (torn_ || HasLaterWrite(segment, place, last_write_.number)) NoteDamage(torn_.value_or(where + write.reason));
    torn_ = where + write.reason;
  }
  if (EndsEarly(segment, place.offset, write) && segment.size < LogOptions().segment_bytes)
    cut_short_ = where + "the file is cut short";
}

// Looks for evidence that the log went on after the last write that can be read.
void ArchiveReaderImpl::CheckLastWrite(Incarnation last_start, std::uint64_t durable) {
  has_lost_end_ = damage_.empty() && last_write_.number < durable;
  const SegmentNumber newest = paths_.rbegin()->first;
  if (cut_short_) NoteDamage(*cut_short_);
  if (disk_.Exists(directory_ + "/" + std::string(kCutShortName)))
    NoteDamage(directory_ + ": a start found the newest segment cut short");
  if (last_write_.newest_segment > newest)
    NoteDamage(directory_ + "/" + SegmentName(newest + 1) + ": the segment is missing");
  if (newest > last_segment_ + 1)
    NoteDamage(directory_ + "/" + SegmentName(last_segment_ + 1) + ": the segment's writes are missing");
  if (last_write_.incarnation < last_start)
    NoteDamage(paths_[last_segment_] + ": the log ends before the member's last start");
  if (last_write_.number < durable)
    NoteDamage(paths_[last_segment_] + ": the log ends before write " + std::to_string(durable) +
               ", which had been synced");
}

// A file that cannot be read is as good as missing, unless it is of a newer build.
Status ArchiveReaderImpl::Scan(SegmentNumber number) {
  const std::string& path = paths_[number];
  Result<SegmentContent> segment = ReadSegment(disk_, path, number);
  if (!segment.ok()) {
    NoteDamage(segment.status().message());
    return Status::Ok();
  }
  const Result<SegmentHeader> header = HeaderOf(*segment);
  if (header.status().code() == StatusCode::kUnimplemented) {
    return {StatusCode::kUnimplemented, path + ": " + header.status().message()};
  }
  if (!header.ok() || header->number != number || header->cluster != identity_.cluster ||
      header->self != identity_.self) {
    NoteDamage(path + ": offset 0: " + (header.ok() ? "this is another log's segment" : header.status().message()));
    return Status::Ok();
  }
  std::uint32_t offset = kSegmentHeaderBytes;
  for (;;) {
    const WritePlace place{identity_.cluster, identity_.self, number, offset};
    const ParsedWrite write = ParseWrite(*segment, place);
    if (write.kind != ParsedWrite::Kind::kGood) {
      NoteEnd(*segment, place, write);
      return Status::Ok();
    }
    if (last_write_.number != 0 && write.header.number != last_write_.number + 1)
      NoteDamage(torn_.value_or(path + ": offset " + std::to_string(offset) + ": writes are missing before it"));
    if (!damage_.empty()) {
      if (offset != kSegmentHeaderBytes) return Status::Ok();  // Only a segment's first write has all groups' states.
      gap_ = std::exchange(damage_, {});
      before_gaps_.push_back(std::exchange(groups_, {}));
    }
    torn_.reset();
    cut_short_.reset();
    last_write_ = write.header;
    last_segment_ = number;
    RETURN_IF_ERROR(ReplayWrite(number, offset, write));
    offset += static_cast<std::uint32_t>(write.bytes.size());
  }
}

Status ArchiveReaderImpl::ReplayWrite(SegmentNumber number, std::uint32_t offset, const ParsedWrite& write) {
  const Status newer{StatusCode::kUnimplemented, paths_[number] + ": offset " + std::to_string(offset) +
                                                     ": written by a newer build: use that one to read it"};
  if (write.header.version != kFormatVersion) return newer;
  for (const Record& record : write.records) {
    const auto at = offset + static_cast<std::uint32_t>(record.body.data() - kRecordHeaderBytes - write.bytes.data());
    if (record.version != kFormatVersion || !ReplayRecord({number, at}, record)) return newer;
  }
  return Status::Ok();
}

bool ArchiveReaderImpl::ReplayRecord(RecordPlace place, const Record& record) {
  const Bytes body = Bytes::Copy(record.body);
  switch (static_cast<RecordType>(record.type)) {
    case RecordType::kBatch: {
      std::optional<Batch> batch = DecodeBatch(body);
      if (!batch) return false;
      GroupLog& group = groups_[batch->group];
      if (batch->batch.hard_state) group.hard_state = Bytes::Copy(batch->batch.hard_state->view());
      for (consensus::LogOp& op : batch->batch.ops) {
        if (const auto* put = std::get_if<consensus::PutEntry>(&op)) {
          if (group.NotePut(put->entry.index)) group.index.Put(put->entry.index, place, 0);
        } else if (const auto* truncate = std::get_if<consensus::TruncateAfter>(&op)) {
          group.NoteTruncation(truncate->last_kept);
          group.index.TruncateAfter(truncate->last_kept);
        } else {
          group.NoteInstall(std::move(std::get<consensus::InstallSnapshot>(op).meta));
          group.index.Clear();
        }
      }
      return true;
    }
    case RecordType::kGroupState: {
      std::optional<GroupState> state = DecodeGroupState(body);
      if (!state) return false;
      GroupLog& group = groups_[state->group];
      group.hard_state = std::move(state->hard_state);
      group.snapshot = std::move(state->snapshot);
      group.last = state->last;
      return true;
    }
    case RecordType::kRelease: {
      const std::optional<Release> release = DecodeRelease(body);
      if (release) groups_[release->group].NoteRelease(release->snapshot);
      return release.has_value();
    }
    case RecordType::kRewritten: {
      const std::optional<Rewritten> rewritten = DecodeRewritten(body);
      if (!rewritten) return false;
      for (const consensus::Entry& entry : rewritten->entries) {
        groups_[rewritten->group].index.Put(entry.index, place, 0);
      }
      return true;
    }
    case RecordType::kBegins: {
      const std::optional<Begins> begins = DecodeBegins(body);
      if (begins) groups_[begins->group].spec = begins->spec;
      return begins.has_value();
    }
    case RecordType::kGone: {
      const std::optional<GroupId> gone = DecodeGone(body);
      if (gone && groups_.contains(*gone)) removed_[*gone] = std::move(groups_.extract(*gone).mapped());
      return gone.has_value();
    }
  }
  return false;
}

Result<std::string> ArchiveReaderImpl::ReadAt(SegmentNumber segment, std::uint32_t offset, std::uint64_t length) {
  if (open_segment_ != segment) {
    Result<std::unique_ptr<env::File>> file = disk_.Open(paths_[segment]);
    if (!file.ok()) return file.status();
    open_file_ = std::move(*file);
    open_segment_ = segment;
  }
  return open_file_->Read(offset, std::min(length, kReadMax));
}

Result<std::vector<consensus::Entry>> ArchiveReaderImpl::Read(GroupId group, LogIndex first, std::uint64_t bytes_max) {
  const auto range = ranges_.find(group);
  if (range == ranges_.end() || first > range->second.last) return std::vector<consensus::Entry>();
  if (first < range->second.first) {
    return Status::OutOfRange(directory_ + ": entry " + std::to_string(first.value) + " of group " +
                              std::to_string(group.value) + " is not there: entries " +
                              std::to_string(range->second.first.value) + " to " +
                              std::to_string(range->second.last.value) + " are" + (gap_.empty() ? "" : "; " + gap_));
  }
  return ReadRun(group, first, bytes_max);
}

Result<std::vector<consensus::Entry>> ArchiveReaderImpl::ReadBeforeGap(GroupId group, LogIndex first,
                                                                       std::uint64_t bytes_max) {
  for (auto groups = before_gaps_.rbegin(); groups != before_gaps_.rend(); ++groups) {
    Result<std::vector<consensus::Entry>> entries = ReadFrom(*groups, group, first, bytes_max);
    if (!entries.ok() || !entries->empty()) return entries;
  }
  return std::vector<consensus::Entry>();
}

Result<std::vector<consensus::Entry>> ArchiveReaderImpl::ReadFrom(const GroupLogs& groups, GroupId group,
                                                                  LogIndex first, std::uint64_t bytes_max) {
  std::vector<consensus::Entry> entries;
  if (!groups.contains(group)) return entries;
  const EntryIndex& index = groups.at(group).index;
  RecordPlace place;
  std::map<LogIndex, consensus::Entry> record;
  std::uint64_t bytes = 0;
  for (auto slot = index.From(first); slot != index.end() && slot->index.value == first.value + entries.size();
       ++slot) {
    if (slot->place != place) {
      Result<std::map<LogIndex, consensus::Entry>> read = reader_.Read(slot->place);
      if (!read.ok()) {
        return Status{read.status().code(), paths_[slot->place.segment] + ": offset " +
                                                std::to_string(slot->place.offset) +
                                                ": a record that was good is not any more"};
      }
      place = slot->place;
      record = std::move(*read);
    }
    const auto entry = record.find(slot->index);
    CHECK(entry != record.end()) << "entry " << slot->index.value << " is not where the index says";
    bytes += entry->second.payload.size();
    if (!entries.empty() && bytes > bytes_max) break;
    entries.push_back(std::move(entry->second));
  }
  return entries;
}

}  // namespace

Result<std::unique_ptr<ArchiveReader>> ArchiveReader::Open(env::Disk& disk, std::string directory) {
  auto reader = std::make_unique<ArchiveReaderImpl>(disk, std::move(directory));
  RETURN_IF_ERROR(reader->Start());
  return std::unique_ptr<ArchiveReader>(std::move(reader));
}

Status CreateRestored(env::Disk& disk, const RestoredLog& wanted) {
  const std::string path = wanted.directory + "/" + SegmentName(1);
  const std::string unfinished = path + std::string(kUnfinishedSuffix);
  if (!disk.Exists(wanted.directory)) RETURN_IF_ERROR(disk.CreateDirectory(wanted.directory));
  const Result<std::vector<std::string>> names = disk.List(wanted.directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (name == kLockName || name.ends_with(kUnfinishedSuffix)) continue;
    return Status::FailedPrecondition(wanted.directory + "/" + name +
                                      ": there is a log already: restore into an empty " + "directory");
  }
  Writer batch;
  consensus::WriteBatch install;
  install.seq = PersistSeq(1);
  install.hard_state = wanted.hard_state;
  install.ops = {consensus::InstallSnapshot{wanted.meta}};
  AppendBatch(wanted.group, Incarnation(1), install, &batch);
  install.hard_state.reset();
  for (const RestoredLog::Begun& other : wanted.begun) {
    install.ops = {consensus::InstallSnapshot{other.meta}};
    AppendBatch(other.group, Incarnation(1), install, &batch);
    AppendBegins({other.group, other.spec}, &batch);
  }
  // What a log has that was started once and took one batch: the start's own write, the batch, and the mark behind it.
  std::string content = EncodeSegmentHeader({wanted.identity.cluster, wanted.identity.self, 1});
  const std::string records[] = {"", batch.str(), ""};
  std::uint64_t number = 0;
  for (const std::string& body : records) {
    WriteHeader header;
    header.body_bytes = static_cast<std::uint32_t>(body.size());
    header.number = ++number;
    header.durable = number - 1;
    header.incarnation = Incarnation(1);
    header.oldest_segment = header.newest_segment = 1;
    const WritePlace place{wanted.identity.cluster, wanted.identity.self, 1,
                           static_cast<std::uint32_t>(content.size())};
    content.resize(content.size() + kWriteHeaderBytes);
    EncodeWriteHeader(header, place, content.data() + place.offset);
    content += body;
  }
  if (disk.Exists(unfinished)) RETURN_IF_ERROR(disk.Remove(unfinished));
  Result<std::unique_ptr<env::File>> file = disk.Create(unfinished);
  if (!file.ok()) return file.status();
  RETURN_IF_ERROR((*file)->Preallocate(wanted.segment_bytes));
  RETURN_IF_ERROR((*file)->Write(0, content));
  RETURN_IF_ERROR((*file)->Sync());
  RETURN_IF_ERROR(disk.Rename(unfinished, path));
  const auto slash = wanted.directory.rfind('/');
  RETURN_IF_ERROR(disk.SyncDirectory(slash == std::string::npos ? "." : wanted.directory.substr(0, slash)));
  RETURN_IF_ERROR(disk.SyncDirectory(wanted.directory));
  return WriteIdentity(disk, wanted.directory, {wanted.identity, Incarnation(1)});
}

}  // namespace quorate::wal
