#include "store/hash_walk.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/crc32c.h"

namespace quorate::store {

// The walk goes on to the end of the table, beyond the revision that is hashed, because only the total is known.
Status HashWalk::ReadChunk(ImageReader& reader, std::size_t most, Cursor* cursor, Rows* rows) {
  rows->clear();
  RETURN_IF_ERROR(reader.Scan(Table::kKv, cursor->next, {}, [&](std::string_view key, std::string_view row) {
    rows->emplace_back(key, row);
    return rows->size() < most;
  }));
  cursor->records += rows->size();
  if (!rows->empty()) cursor->next = rows->back().first + '\0';
  const std::uint64_t written = reader.image().local.records;
  if (rows->size() == most || cursor->records == written) return {};
  return Status::DataLoss("a scan of the keyspace found " + std::to_string(cursor->records) + " records, but " +
                          std::to_string(written) + " were written");
}

void HashWalk::Count(const KeyspaceState& parts, Revision compacted, Revision at, const Rows& rows,
                     std::uint32_t* crc) {
  for (const auto& [table_key, row] : rows) {
    const RecordKey key = DecodeRecordKey(table_key);
    if (ModelOf(row) != parts.model || key.revision > at) continue;
    if (key.revision <= compacted) {
      const std::optional<RecordRow> decoded = DecodeRow(row);
      CHECK(decoded.has_value()) << "the record at revision " << key.revision << " is damaged";
      const KeyHistory* history = parts.index.Find(decoded->key);
      const bool kept = history != nullptr && history->Keeps(key, compacted);
      if (!kept && !QUORATE_BUG(mvcc_hash_takes_compacted)) continue;
    }
    *crc = ExtendCrc32c(ExtendCrc32c(*crc, table_key), row);
  }
}

Result<std::uint32_t> HashWalk::Blocking(const KeyspaceState& parts, Revision at) {
  ImageReader reader(parts.timeline.buffer.Pin());
  std::uint32_t crc = 0;
  Cursor cursor;
  Rows rows;
  do {
    RETURN_IF_ERROR(ReadChunk(reader, parts.timeline.rows.hash_chunk, &cursor, &rows));
    Count(parts, parts.compact_revision, at, rows, &crc);
  } while (rows.size() == parts.timeline.rows.hash_chunk);
  return crc;
}

void HashWalk::Start() {
  if (at_ < parts_.compact_revision) return done_(std::optional<Keyspace::HashResult>());
  compacted_ = parts_.compact_revision;
  reader_ = std::make_shared<ImageReader>(timeline_.buffer.Pin());
  cursor_ = std::make_shared<Cursor>();
  crc_ = 0;
  ReadNext();
}

void HashWalk::ReadNext() {
  auto rows = std::make_shared<Rows>();
  timeline_.buffer.engine().Read(
      reader_->image().view,
      [reader = reader_, most = timeline_.rows.hash_chunk, cursor = cursor_, rows](const EngineView&) {
        return ReadChunk(*reader, most, cursor.get(), rows.get());
      },
      [self = shared_from_this(), rows, alive = timeline_.lifetime.token()](const Status& status) {
        if (alive.expired())
          return self->done_(Status::Unavailable("the keyspace was replaced by a snapshot meanwhile"));
        if (!status.ok()) return self->done_(status);
        self->OnRows(*rows);
      });
}

void HashWalk::OnRows(const Rows& rows) {
  if (compacted_ != parts_.compact_revision) return Start();  // what is kept has changed
  Count(parts_, compacted_, at_, rows, &crc_);
  if (rows.size() < timeline_.rows.hash_chunk) return done_(std::optional<Keyspace::HashResult>({crc_, compacted_}));
  ReadNext();
}

}  // namespace quorate::store
