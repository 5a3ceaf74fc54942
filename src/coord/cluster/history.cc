#include "coord/cluster/history.h"

#include <utility>

#include "base/check.h"
#include "base/codec.h"

namespace quorate::coord {
namespace {

constexpr std::uint8_t kHistoryRowVersion = 1;

}  // namespace

std::string History::EncodeMark(const RestoreMark& mark) {
  Writer out;
  out.Put8(kHistoryRowVersion);
  out.PutSigned(mark.restored_revision);
  out.PutSigned(mark.source_revision);
  out.PutSigned(mark.written_ns);
  return std::move(out).Take();
}

History::History(Tables& tables) : tables_(tables) {
  if (const std::optional<Bytes> row = tables_.Get(store::Table::kMeta, kIdKey)) {
    Reader in(row->view());
    const std::uint8_t version = in.Get8();
    id_ = in.Get64();
    if (!in.Done() || version != kHistoryRowVersion || id_ == 0) tables_.Damaged("the history id");
  }

  if (const std::optional<Bytes> row = tables_.Get(store::Table::kMeta, kMarkKey)) {
    Reader in(row->view());
    in.Get8();
    const RestoreMark mark{in.GetSigned(), in.GetSigned(), in.GetSigned()};
    const bool is_in_range = mark.source_revision >= 0 && mark.source_revision <= mark.restored_revision;
    if (EncodeMark(mark) != row->view() || !is_in_range) tables_.Damaged("the mark of a restore");
    mark_ = mark;
  }
}

std::optional<RestoreMark> History::PendingRestore(Revision revision) const {
  return mark_ && mark_->restored_revision == revision ? mark_ : std::nullopt;
}

void History::Begin(std::uint64_t id) {
  CHECK(id_ == 0 && id != 0);
  id_ = id;
  Writer row;
  row.Put8(kHistoryRowVersion);
  row.Put64(id);
  tables_.Insert(store::Table::kMeta, kIdKey, std::move(row).TakeBytes());

  if (mark_) tables_.Erase(store::Table::kMeta, kMarkKey, EncodeMark(*mark_));
  mark_.reset();
}

}  // namespace quorate::coord
