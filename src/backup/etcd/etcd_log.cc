#include "backup/etcd/etcd_log.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

namespace quorate::server::etcd_file {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kNumberDigits = 16;  // Per number in 0000000000000002-00000000000186a1.wal.

struct WalFile {
  std::uint64_t number = 0;
  std::string path;
};

// Returns the log's files, sorted by sequence number.
std::vector<WalFile> ListWalFiles(const fs::path& directory) {
  std::vector<WalFile> files;
  std::error_code error;
  for (fs::directory_iterator at(directory, error); !error && at != fs::directory_iterator(); at.increment(error)) {
    const std::string name = at->path().filename().string();
    WalFile file{0, at->path().string()};
    const auto [end, parse_error] = std::from_chars(name.data(), name.data() + name.size(), file.number, 16);
    if (parse_error != std::errc() || end != name.data() + kNumberDigits || !name.ends_with(".wal")) continue;
    files.push_back(std::move(file));
  }
  std::sort(files.begin(), files.end(), [](const WalFile& a, const WalFile& b) { return a.number < b.number; });
  return files;
}

// A version 2 request begins with its id, its method and its path. etcd keeps its own data below /0, and that of its
// clients below /1. Only this beginning is parsed, because nearly all requests are of version 3, and may be large.
std::optional<std::string> KeySetByVersion2Request(const std::string& request) {
  constexpr std::uint32_t kIdTag = 0x08, kMethodTag = 0x12, kPathTag = 0x1a;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(request.data()),
                                            static_cast<int>(request.size()));
  const auto read_text = [&in](std::uint32_t tag, std::string* text) {
    int size = 0;
    return in.ReadTag() == tag && in.ReadVarintSizeAsInt(&size) && in.ReadString(text, size);
  };

  std::uint64_t id = 0;
  std::string method, path;
  if (in.ReadTag() != kIdTag || !in.ReadVarint64(&id)) return std::nullopt;
  if (!read_text(kMethodTag, &method) || !read_text(kPathTag, &path)) return std::nullopt;
  if ((method != "PUT" && method != "POST") || !path.starts_with("/1/")) return std::nullopt;
  return path.substr(2);
}

}  // namespace

Result<std::unique_ptr<EtcdLog>> EtcdLog::Open(const std::string& directory) {
  const std::vector<WalFile> files = ListWalFiles(directory);
  if (files.empty()) return Status::NotFound(directory + " contains no etcd WAL files");
  auto log = std::make_unique<EtcdLog>();
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (i > 0 && files[i].number != files[i - 1].number + 1) {
      return Status::DataLoss(directory + ": the file before " + files[i].path + " is missing");
    }
    log->files_.push_back(std::make_unique<LogFileReader>(files[i].path, i + 1 == files.size()));
  }
  std::uint32_t crc = 0;
  for (std::size_t i = 0; i < files.size(); ++i) RETURN_IF_ERROR(log->ReadFile(i, &crc));
  if (!log->has_metadata_)
    return Status::DataLoss(files.front().path + ": the log has no metadata record with the cluster id");
  return log;
}

Status EtcdLog::ReadFile(std::size_t number, std::uint32_t* crc) {
  LogFileReader& file = *files_[number];
  for (walpb::Record record;;) {
    ASSIGN_OR_RETURN(const bool more, file.Next(crc, &record));
    if (!more) break;
    RETURN_IF_ERROR(Add(record, number));
  }
  if (file.torn()) torn_location_ = file.path() + ", offset " + std::to_string(file.offset());
  return Status::Ok();
}

Status EtcdLog::Add(const walpb::Record& record, std::size_t file) {
  switch (record.type()) {
    case kMetadataRecord: {
      walpb::Metadata metadata;
      if (!metadata.ParseFromString(record.data()))
        return files_[file]->CorruptionError("the metadata record cannot be parsed");
      if (has_metadata_ && metadata.cluster_id() != metadata_.cluster_id()) {
        return files_[file]->CorruptionError("the cluster id differs from that of the previous file");
      }
      has_metadata_ = true;
      metadata_ = std::move(metadata);
      return Status::Ok();
    }
    case kEntryRecord: {
      walpb::Entry entry;
      if (!entry.ParseFromString(record.data())) return files_[file]->CorruptionError("the entry cannot be parsed");
      return AddEntry(entry, file);
    }
    case kSnapshotRecord: {
      walpb::Snapshot snapshot;
      if (!snapshot.ParseFromString(record.data()))
        return files_[file]->CorruptionError("the snapshot record cannot be parsed");
      AddSnapshot(snapshot);
      return Status::Ok();
    }
    case kStateRecord: {
      walpb::HardState state;
      if (!state.ParseFromString(record.data())) return files_[file]->CorruptionError("the state cannot be parsed");
      commit_ = std::max(commit_, state.commit());
      return Status::Ok();
    }
    case kCrcRecord:
      return Status::Ok();
    default:
      return files_[file]->CorruptionError("a record of kind " + std::to_string(record.type()) + ", which is unknown");
  }
}

// An entry with an existing index comes from a new leader, and replaces the tail of the log from that index on.
Status EtcdLog::AddEntry(const walpb::Entry& entry, std::size_t file) {
  if (entry.index() == 0) return files_[file]->CorruptionError("an entry has no index");
  const std::uint64_t previous_index = entry.index() - 1;
  if (previous_index < begin_ || !has_entries_) {  // etcd purges its oldest files.
    begin_term_ = previous_index == begin_ ? begin_term_ : 0;
    begin_ = previous_index;
    has_entries_ = true;
    entries_.clear();
  }
  if (previous_index > begin_ + entries_.size()) {
    return files_[file]->CorruptionError("entry " + std::to_string(entry.index()) + " follows entry " +
                                         std::to_string(begin_ + entries_.size()));
  }
  entries_.resize(previous_index - begin_);
  entries_.push_back({entry.term(), files_[file]->offset(), file});
  while (!changes_.empty() && changes_.back().position.index >= entry.index()) changes_.pop_back();
  if (entry.type() != walpb::Entry::CONF_CHANGE) {
    if (std::optional<std::string> key = KeySetByVersion2Request(entry.data()))
      last_version2_write_ = {entry.index(), *std::move(key)};
    return Status::Ok();
  }
  Change& logged = changes_.emplace_back(Change{{entry.term(), entry.index()}, {}});
  if (!logged.change.ParseFromString(entry.data()))
    return files_[file]->CorruptionError("the membership change cannot be parsed");
  return Status::Ok();
}

// A snapshot that matches an entry of the log was taken locally, and changes nothing. Any other newer snapshot was
// received from the leader, and replaces all earlier entries.
void EtcdLog::AddSnapshot(const walpb::Snapshot& snapshot) {
  const std::uint64_t index = snapshot.index();
  if (index < begin_) return;
  if (index == begin_) {
    begin_term_ = snapshot.term();
    return;
  }
  if (index <= begin_ + entries_.size() && entries_[index - begin_ - 1].term == snapshot.term()) return;
  begin_ = index;
  begin_term_ = snapshot.term();
  entries_.clear();
  changes_.clear();
}

std::uint64_t EtcdLog::TermAt(std::uint64_t index) const {
  if (index < begin_ || index - begin_ > entries_.size()) return 0;
  return index == begin_ ? begin_term_ : entries_[index - begin_ - 1].term;
}

LogEnd EtcdLog::end() const {
  return {entries_.empty() ? begin_term_ : entries_.back().term, begin_ + entries_.size()};
}

Status EtcdLog::Read(std::uint64_t index, const Visit& visit) {
  for (std::uint64_t i = index - begin_; i < entries_.size(); ++i) {
    LogFileReader& file = *files_[entries_[i].file];
    ASSIGN_OR_RETURN(const walpb::Record record, file.ReadAt(entries_[i].offset));
    walpb::Entry entry;
    if (!entry.ParseFromString(record.data()) || entry.index() != begin_ + i + 1) {
      return file.CorruptionError("the entry changed while the log was being read");
    }
    const bool is_request = entry.type() == walpb::Entry::NORMAL;
    RETURN_IF_ERROR(visit(entry.index(), is_request ? std::string_view(entry.data()) : std::string_view()));
  }
  return Status::Ok();
}

}  // namespace quorate::server::etcd_file
