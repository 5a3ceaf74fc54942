#include "store/sweeper.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <utility>

#include "base/check.h"

namespace quorate::store {

Status Sweeper::Load(const EngineView& view) {
  return ScanDeadLists(ScanOf(view), 0, std::numeric_limits<Revision>::max(), [this](const DeadList& list) {
    AddDead(list.records.front().key.revision, list.bytes);
    return true;
  });
}

void Sweeper::AddLive(Revision revision, std::uint64_t bytes) {
  regions_.try_emplace(regions_.end(), RegionOf(revision))->second.live_bytes += bytes;
}

void Sweeper::RemoveLive(Revision revision, std::uint64_t bytes) {
  const auto region = regions_.find(RegionOf(revision));
  CHECK(region != regions_.end() && region->second.live_bytes >= bytes);
  region->second.live_bytes -= bytes;
  if (region->second.live_bytes == 0 && region->second.dead_bytes == 0) regions_.erase(region);
}

void Sweeper::AddDead(Revision revision, std::uint64_t bytes) {
  regions_[RegionOf(revision)].dead_bytes += bytes;
  dead_bytes_ += bytes;
}

void Sweeper::SweepAll() {
  for (auto& [region, usage] : regions_) usage.owed_bytes = usage.dead_bytes;
  SweepDueRegions();
}

void Sweeper::Defragment() {
  defragments_ = true;
  SweepAll();
}

void Sweeper::SweepDueRegions() {
  if (!std::exchange(is_running_, true)) Continue();
}

std::vector<Revision> Sweeper::DueRegions() const {
  std::vector<Revision> due;
  for (const auto& [region, usage] : regions_) {
    if (usage.owed_bytes != 0 || usage.dead_bytes >= usage.live_bytes) due.push_back(region);
  }
  return due;
}

bool Sweeper::OwesBytes() const {
  return std::ranges::any_of(regions_, [](const auto& region) { return region.second.owed_bytes != 0; });
}

// Each round starts with a flush. The engine then has all lists that were counted so far, and none that was swept.
void Sweeper::Continue() {
  std::vector<Revision> due = DueRegions();
  if (due.empty() && !defragments_) {
    is_running_ = false;
    return;
  }

  buffer_.Flush(lifetime_.Guard([this, due = std::move(due)](const Status& status) {
    if (!status.ok()) {
      RetryLater();
      return;
    }

    if (defragments_ && !OwesBytes()) {
      defragments_ = false;
      buffer_.engine().ReclaimSpace();
    }
    if (due.empty()) {
      Continue();
    } else {
      ReadLists(due);
    }
  }));
}

void Sweeper::ReadLists(std::vector<Revision> regions) {
  const auto lists = std::make_shared<std::vector<DeadList>>();
  auto read = [lists, regions = std::move(regions), size = buffer_.options().region_revisions,
               records_max = batch_records_](const EngineView& view) -> Status {
    std::size_t records = 0;
    for (const Revision region : regions) {
      const std::size_t lists_before = lists->size();
      RETURN_IF_ERROR(ScanDeadLists(ScanOf(view), region, region + (size - 1), [&](DeadList list) {
        records += list.records.size();
        lists->push_back(std::move(list));
        return records < records_max;
      }));
      if (lists->size() == lists_before) return Status::DataLoss("a list of compacted records is missing");
      if (records >= records_max) break;
    }
    return {};
  };

  buffer_.engine().Read(nullptr, std::move(read), lifetime_.Guard([this, lists](const Status& status) {
    if (status.ok()) {
      Sweep(std::move(*lists));
    } else {
      RetryLater();
    }
  }));
}

void Sweeper::Sweep(std::vector<DeadList> lists) {
  for (const DeadList& list : lists) {
    const auto region = regions_.find(RegionOf(list.records.front().key.revision));
    if (region == regions_.end() || region->second.dead_bytes < list.bytes) {
      (void)buffer_.ReportDamage(Status::DataLoss("a list of compacted records was not found at the start"));
      return;
    }

    Usage& usage = region->second;
    usage.dead_bytes -= list.bytes;
    usage.owed_bytes -= std::min(usage.owed_bytes, list.bytes);
    dead_bytes_ -= list.bytes;
    if (usage.live_bytes == 0 && usage.dead_bytes == 0) regions_.erase(region);
  }

  buffer_.Sweep(std::move(lists));
  Continue();
}

void Sweeper::RetryLater() {
  buffer_.engine().executor().After(buffer_.options().retry_ns, lifetime_.Guard([this] { Continue(); }));
}

}  // namespace quorate::store
