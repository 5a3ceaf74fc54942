#include "coord/snapshot.h"

#include <string>
#include <utility>

#include "base/bug.h"
#include "base/check.h"

namespace quorate::coord {
namespace {

using replica::SnapshotRow;
using store::Table;

constexpr std::size_t kRowOverheadBytes = 16;

bool LeftOut(Table table) {
  return QUORATE_BUG(store_snapshot_without_leases) && (table == Table::kSession || table == Table::kSessionKey);
}

// Overestimates a record of etcd's keys, of which only the key stays in memory.
std::uint64_t ResidentBytesOf(const SnapshotRow& row) {
  constexpr std::uint64_t kResidentOverheadBytes = 64, kConsulOverheadBytes = 256;
  const auto table = static_cast<Table>(row.table);
  if (table == Table::kValue) return 0;
  return row.key.size() + row.value.size() + (table == Table::kConsul ? kConsulOverheadBytes : kResidentOverheadBytes);
}

// The rows after (after_table, after_key).
Status ReadRows(store::ImageReader& reader, std::uint8_t after_table, const std::string& after_key,
                std::size_t bytes_max, std::vector<SnapshotRow>* rows) {
  if (after_table == 0 && after_key.empty()) {
    rows->push_back({0, std::string(store::LocalState::kKey), Bytes(reader.image().local.Encode())});
    return {};
  }
  std::size_t bytes = 0;
  for (const Table table : store::kReplicatedTables) {
    const auto number = static_cast<std::uint8_t>(table);
    if (number < after_table || LeftOut(table)) continue;
    const std::string begin = number == after_table ? after_key + '\0' : std::string();
    RETURN_IF_ERROR(reader.Scan(table, begin, {}, [&](std::string_view key, std::string_view value) {
      rows->push_back({number, std::string(key), Bytes::Copy(value)});
      bytes += key.size() + value.size() + kRowOverheadBytes;
      return bytes < bytes_max;
    }));
    if (bytes >= bytes_max) break;
  }
  return {};
}

}  // namespace

// Verifies the first pass over an image. Reads that repeat rows are not verified again: SnapshotStream compares their
// checksums with those of the first pass.
class ImageSource::FirstPass {
 public:
  // `rows` are those that follow (table, key). No rows mean the end of the image.
  Status Add(std::uint8_t table, const std::string& key, const std::vector<SnapshotRow>& rows) {
    if (table != table_ || key != key_) return {};
    for (const SnapshotRow& row : rows) {
      RETURN_IF_ERROR(verifier_.Add(static_cast<Table>(row.table), row.key, row.value.view()));
    }
    if (rows.empty()) return verifier_.CheckAll(verifier_.local().hash);
    table_ = rows.back().table;
    key_ = rows.back().key;
    // The download of an etcd database ends its first pass at the large values.
    return static_cast<Table>(table_) == Table::kValue ? verifier_.CheckHash(verifier_.local().hash) : Status();
  }

 private:
  store::StateVerifier verifier_;
  std::uint8_t table_ = 0;
  std::string key_;
};

ImageSource::ImageSource(store::Engine& engine, store::Image image, Revision revision, std::uint64_t size_bytes)
    : engine_(engine),
      reader_(std::make_shared<store::ImageReader>(std::move(image))),
      first_pass_(std::make_shared<FirstPass>()),
      revision_(revision),
      size_bytes_(size_bytes) {}

void ImageSource::Read(std::uint8_t table, std::string key, std::size_t bytes_max,
                       std::function<void(Result<std::vector<SnapshotRow>>)> done) {
  if (engine_lives_.expired()) {
    return executor_.Post([done = std::move(done)] { done(Status::Unavailable("the space has left this node")); });
  }
  auto rows = std::make_shared<std::vector<SnapshotRow>>();
  engine_.Read(
      reader_->image().view,
      [reader = reader_, pass = first_pass_, table, key = std::move(key), bytes_max, rows](const store::EngineView&) {
        rows->clear();
        RETURN_IF_ERROR(ReadRows(*reader, table, key, bytes_max, rows.get()));
        return pass->Add(table, key, *rows);
      },
      [rows, done = std::move(done)](const Status& status) {
        if (!status.ok()) return done(status);
        done(std::move(*rows));
      });
}

InstallSink::InstallSink(store::WriteBuffer& old, bool old_lives, LogIndex last, std::uint32_t level_max, Flip flip)
    : old_(&old),
      old_lives_(old_lives),
      engine_(old.engine()),
      last_(last),
      level_max_(level_max),
      flip_(std::move(flip)) {}

InstallSink::~InstallSink() {
  if (old_ != nullptr && old_lives_) old_->Resume();
}

Status InstallSink::Check(const SnapshotRow& row) {
  const auto table = static_cast<Table>(row.table);
  if (table == Table::kMeta && row.key == FeatureLevel::kKey) {
    level_ = FeatureLevel::CheckRecord(row.value.view(), level_max_);
  }
  resident_bytes_ += ResidentBytesOf(row);
  return verifier_.Add(table, row.key, row.value.view());
}

void InstallSink::Add(std::vector<SnapshotRow> rows, std::function<void(Status)> done) {
  std::vector<store::TableWrite> writes;
  writes.reserve(rows.size());
  for (SnapshotRow& row : rows) {
    if (Status checked = Check(row); !checked.ok()) {
      engine_.executor().Post([done = std::move(done), checked] { done(checked); });
      return;
    }
    if (row.table != static_cast<std::uint8_t>(Table::kLocal)) {
      writes.push_back({static_cast<Table>(row.table), std::move(row.key), std::move(row.value)});
    }
  }
  AddNow(std::move(writes), std::move(done));
}

void InstallSink::AddNow(std::vector<store::TableWrite> rows, std::function<void(Status)> done) {
  if (install_ != nullptr) return install_->Add(std::move(rows), std::move(done));
  auto shared = std::make_shared<std::vector<store::TableWrite>>(std::move(rows));
  old_->Stop([this, shared, done = std::move(done), alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired()) return;
    install_ = engine_.BeginInstall(last_);
    install_->Add(std::move(*shared), done);
  });
}

Status InstallSink::CheckWhole(std::uint64_t state_hash) const {
  RETURN_IF_ERROR(verifier_.CheckAll(state_hash));
  return level_;
}

void InstallSink::Finish(std::uint64_t state_hash, std::function<void(Status)> done) {
  const Status checked = install_ == nullptr ? Status::DataLoss("the snapshot is empty") : CheckWhole(state_hash);
  if (!checked.ok()) {
    engine_.executor().Post([done = std::move(done), checked] { done(checked); });
    return;
  }
  store::LocalState local = verifier_.local();
  local.hash = state_hash;  // a restored snapshot has other rows than the state that it was taken of
  std::vector<store::TableWrite> rows = {{Table::kLocal, std::string(store::LocalState::kKey), Bytes(local.Encode())}};
  // From here on the engine may hold the new state: whoever ends this must not let the old one write.
  store::WriteBuffer* const old = std::exchange(old_, nullptr);
  if (QUORATE_BUG(coord_old_state_writes_after_install)) old_ = old;
  install_->Finish(std::move(rows), [this, old, done = std::move(done),
                                     alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
    if (alive.expired()) return;
    if (!status.ok()) {
      old_ = old;
      return done(status);
    }
    install_.reset();
    if (QUORATE_BUG(coord_old_state_writes_after_install)) old_ = nullptr;
    flip_(resident_bytes_, done);
  });
}

}  // namespace quorate::coord
