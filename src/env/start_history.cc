#include "env/start_history.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/crc32c.h"
#include "base/log.h"

namespace quorate::env {
namespace {

constexpr std::string_view kMagic = "QRTSTAR1";  // The last character is the format version.
const std::string kStartsFileName = "starts";

Result<StartHistory> ReadStartHistory(Disk& disk) {
  if (!disk.Exists(kStartsFileName)) return StartHistory();
  ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Open(kStartsFileName));
  ASSIGN_OR_RETURN(const std::uint64_t size, file->Size());
  ASSIGN_OR_RETURN(const std::string content, file->Read(0, size));
  std::string_view body = content;
  if (body.starts_with(kMagic) && body.size() >= kMagic.size() + 4) {
    Reader checksum(body.substr(body.size() - 4));
    body.remove_suffix(4);
    Reader r(body.substr(kMagic.size()));
    StartHistory starts = GetStartHistory(&r);
    if (checksum.Get32() == Crc32c(body) && r.Done()) return starts;
  }
  LogWarn("the file \"" + kStartsFileName + "\" in the data directory is damaged and will be recreated");
  return StartHistory();
}

}  // namespace

void PutStartHistory(const StartHistory& starts, Writer* w) {
  w->PutVarint(starts.size());
  for (const StartRecord& start : starts) {
    w->PutId(start.incarnation);
    w->PutVarint(start.log_position);
  }
}

StartHistory GetStartHistory(Reader* r) {
  StartHistory starts;
  for (std::size_t left = r->GetCount(2); left > 0 && starts.size() < kStartHistoryMax; --left) {
    StartRecord& start = starts.emplace_back();
    start.incarnation = r->GetId<Incarnation>();
    start.log_position = r->GetVarint();
  }
  return starts;
}

Result<StartHistory> RecordStart(Disk& disk, const StartRecord& start) {
  Result<StartHistory> starts = ReadStartHistory(disk);
  if (!starts.ok()) return starts.status();
  if (starts->size() == kStartHistoryMax) starts->erase(starts->begin());
  starts->push_back(start);
  Writer w;
  w.PutRaw(kMagic);
  PutStartHistory(*starts, &w);
  w.Put32(Crc32c(w.str()));
  const std::string temporary = kStartsFileName + ".new";
  if (disk.Exists(temporary)) RETURN_IF_ERROR(disk.Remove(temporary));
  {
    ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.Create(temporary));
    RETURN_IF_ERROR(file->Write(0, std::move(w).Take()));
    RETURN_IF_ERROR(file->Sync());
  }
  RETURN_IF_ERROR(disk.Rename(temporary, kStartsFileName));
  RETURN_IF_ERROR(disk.SyncDirectory(""));
  return starts;
}

}  // namespace quorate::env
