// Writes the snapshot file that `etcdutl snapshot restore` reads.
#include <algorithm>
#include <fstream>
#include <list>
#include <optional>
#include <tuple>
#include <utility>

#include "backup/etcd/download.h"
#include "base/codec.h"
#include "export/source.h"
#include "export/writers.h"
#include "store/record.h"
#include "store/timeline.h"

namespace quorate::cli {
namespace {

constexpr std::uint64_t kEtcdDefaultQuotaBytes = std::uint64_t{2} << 30;

using RowPosition = std::pair<std::uint8_t, std::string>;

// FileSnapshotSource serves the rows of a snapshot file to EtcdFileDownload. That class reads at three positions in
// turn, and each of them only advances, so the source keeps one open file for each.
class FileSnapshotSource final : public replica::SnapshotSource {
 public:
  FileSnapshotSource(std::string path, replica::SnapshotHeader header)
      : path_(std::move(path)), header_(std::move(header)) {}

  LogIndex applied() const override { return header_.meta.last; }
  Revision revision() const override { return header_.revision; }
  std::uint64_t state_hash() const override { return header_.state_hash; }
  std::uint64_t size_estimate_bytes() const override { return 0; }

  // The reply waits for Poll, because a direct call would recurse once for each chunk of the file.
  void Read(std::uint8_t table, std::string key, std::size_t /*bytes_max*/,
            std::function<void(Result<std::vector<replica::SnapshotRow>>)> done) override {
    pending_ = [this, after = RowPosition(table, std::move(key)), done = std::move(done)] { done(ReadAfter(after)); };
  }

  // Runs reads until none is pending.
  void Poll() {
    while (pending_) std::exchange(pending_, nullptr)();
  }

 private:
  struct Cursor {
    std::ifstream file;
    replica::SnapshotReader reader;
    RowPosition position;  // Of the last row that was returned.
  };

  Result<std::vector<replica::SnapshotRow>> ReadAfter(const RowPosition& after) {
    constexpr std::size_t kPieceBytes = 64 << 10;
    auto cursor = std::ranges::find(cursors_, after, &Cursor::position);
    if (cursor == cursors_.end()) {
      cursor = cursors_.emplace(cursors_.end());
      cursor->file.open(path_, std::ios::binary);
    }

    std::vector<replica::SnapshotRow> rows;
    std::string piece(kPieceBytes, '\0');
    while (rows.empty() && !cursor->reader.complete()) {
      cursor->file.read(piece.data(), kPieceBytes);
      if (cursor->file.gcount() == 0) return Status::Internal("cannot read the temporary file " + path_);
      RETURN_IF_ERROR(cursor->reader.Add({piece.data(), static_cast<std::size_t>(cursor->file.gcount())}));
      rows = cursor->reader.TakeRows();
      std::erase_if(rows, [&after](const replica::SnapshotRow& row) {
        return std::tie(row.table, row.key) <= std::tie(after.first, after.second);
      });
    }
    if (!rows.empty()) cursor->position = {rows.back().table, rows.back().key};
    return rows;
  }

  const std::string path_;
  const replica::SnapshotHeader header_;
  std::list<Cursor> cursors_;
  std::function<void()> pending_;
};

struct EtcdContents {
  std::uint64_t records = 0;
  Revision revision = 1;  // The revision at which etcd would start.
};

Result<EtcdContents> ReadEtcdContents(const server::SourceState& state) {
  EtcdContents contents;
  RETURN_IF_ERROR(ForEachRow(state, [&contents](const replica::SnapshotRow& row) {
    if (IsInTable(row, store::Table::kMeta) && row.key == store::kCompactRevisionKey)
      contents.revision = std::max(contents.revision, static_cast<Revision>(Reader(row.value.view()).GetOrdered64()));
    if (!IsInTable(row, store::Table::kKv)) return Status::Ok();

    const std::optional<store::RecordRow> record = store::DecodeRow(row.value.view());
    if (!record) return Status::DataLoss("a record of the keyspace is damaged");
    if (record->model != store::Model::kEtcd) return Status::Ok();
    ++contents.records;
    contents.revision = std::max(contents.revision, record->revision);
    return Status::Ok();
  }));
  return contents;
}

Status WriteOwnSnapshot(const server::SourceState& state, Revision bump, StagedFile* file) {
  const auto append = [file](std::string_view bytes) { return file->Append(bytes); };
  if (bump != 0) return server::WriteRestored(state, state.header, bump, {}, append).status();

  replica::SnapshotWriter writer;
  RETURN_IF_ERROR(append(writer.Header(state.header)));
  RETURN_IF_ERROR(state.walk([&](const std::vector<replica::SnapshotRow>& rows) { return append(writer.Rows(rows)); }));
  return append(writer.End());
}

Status ConvertToEtcdFile(const std::shared_ptr<FileSnapshotSource>& source, StagedFile* file) {
  using Piece = coord::SnapshotDownload::Piece;
  server::etcd_file::EtcdFileDownload download(source, nullptr);
  for (bool is_last = false; !is_last;) {
    Result<Piece> next = Status::Internal("the conversion has stalled");
    download.Next([&next](Result<Piece> piece) { next = std::move(piece); });
    source->Poll();
    RETURN_IF_ERROR(next.status());
    RETURN_IF_ERROR(file->Append(next->bytes.view()));
    is_last = next->last;
  }
  return file->Close();
}

}  // namespace

Result<WrittenExport> WriteEtcdSnapshot(const server::SourceState& state, Revision bump, StagingDirectory& staging) {
  constexpr char kRowsFile[] = "rows.snap";
  ASSIGN_OR_RETURN(const EtcdContents contents, ReadEtcdContents(state));
  // If locks, znodes or Consul keys used the last revisions, etcd would use them again. A compaction prevents that.
  if (bump == 0 && contents.revision < state.header.revision) bump = 1;

  ASSIGN_OR_RETURN(StagedFile rows, staging.CreateFile(kRowsFile));
  RETURN_IF_ERROR(WriteOwnSnapshot(state, bump, &rows));
  RETURN_IF_ERROR(rows.Close());
  ASSIGN_OR_RETURN(StagedFile result, staging.CreateFile(StagingDirectory::kResult));
  RETURN_IF_ERROR(
      ConvertToEtcdFile(std::make_shared<FileSnapshotSource>(staging.PathOf(kRowsFile), state.header), &result));

  WrittenExport written;
  written.contents = CountOf(contents.records, "version") + " of keys, and the leases, users and roles";
  written.continues_from = state.header.revision + bump;
  if (bump != 0) written.left_out.emplace_back("the history of the keys, which counts as compacted");
  if (result.size() > kEtcdDefaultQuotaBytes) {
    written.needs.push_back("Start etcd with --quota-backend-bytes well above " + std::to_string(result.size()) +
                            ", or it refuses all writes.");
  }
  return written;
}

}  // namespace quorate::cli
