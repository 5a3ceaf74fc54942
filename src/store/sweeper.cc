#include "store/sweeper.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/log.h"

namespace quorate::store {

Status Sweeper::Load(const EngineView& view) {
  return ScanDeadLists(ScanOf(view), 0, std::numeric_limits<Revision>::max(), [this](const DeadList& list) {
    AddDead(list.records.front().key.revision, list.bytes);
    return true;
  });
}

void Sweeper::AddLive(Revision revision, std::uint64_t bytes) {
  // Revisions ascend, so the stripe is nearly always the last one.
  const Revision stripe = StripeOf(revision);
  const bool is_last = !stripes_.empty() && stripes_.rbegin()->first == stripe;
  Usage& usage = is_last ? stripes_.rbegin()->second : stripes_[stripe];
  usage.live_bytes += bytes;
}

void Sweeper::RemoveLive(Revision revision, std::uint64_t bytes) {
  const auto stripe = stripes_.find(StripeOf(revision));
  CHECK(stripe != stripes_.end() && stripe->second.live_bytes >= bytes);
  stripe->second.live_bytes -= bytes;
  if (stripe->second.live_bytes == 0 && stripe->second.dead_bytes == 0) stripes_.erase(stripe);
}

void Sweeper::AddDead(Revision revision, std::uint64_t bytes) {
  stripes_[StripeOf(revision)].dead_bytes += bytes;
  dead_bytes_ += bytes;
}

void Sweeper::SweepAll() {
  if (!is_defragment_pending_) RequestAll();  // Repeated calls must not keep a defragmentation from ending.
}

void Sweeper::RequestAll() {
  for (auto& [stripe, usage] : stripes_) usage.requested_bytes = usage.dead_bytes;
  SweepDueStripes();
}

void Sweeper::Defragment() {
  is_defragment_pending_ = true;
  RequestAll();
}

void Sweeper::SweepDueStripes() {
  if (!std::exchange(is_running_, true)) Continue();
}

std::vector<Revision> Sweeper::DueStripes() const {
  std::vector<Revision> due;
  for (auto first = stripes_.begin(); first != stripes_.end();) {
    const Revision region = RoundDown(first->first, kRegionRevisions);
    Usage part;
    auto end = first;
    do {
      part.live_bytes += end->second.live_bytes;
      part.dead_bytes += end->second.dead_bytes;
      ++end;
    } while (end != stripes_.end() && end->first - region < kRegionRevisions &&
             part.live_bytes + part.dead_bytes < part_bytes_);

    const bool is_half_dead = part.dead_bytes >= part.live_bytes;
    for (; first != end; ++first) {
      const auto& [stripe, usage] = *first;
      if (usage.requested_bytes != 0 || (is_half_dead && usage.dead_bytes != 0)) due.push_back(stripe);
    }
  }
  return due;
}

bool Sweeper::HasRequestedBytes() const {
  return std::ranges::any_of(stripes_, [](const auto& stripe) { return stripe.second.requested_bytes != 0; });
}

// Each round starts with a flush. The engine then has all lists that were counted so far, and none that was swept.
void Sweeper::Continue() {
  std::vector<Revision> due = DueStripes();
  if (due.empty() && !is_defragment_pending_) {
    is_running_ = false;
    return;
  }

  buffer_.Flush(lifetime_.Guard([this, due = std::move(due)](const Status& status) {
    if (!status.ok()) {
      RetryLater();
      return;
    }

    if (is_defragment_pending_ && !HasRequestedBytes()) {
      is_defragment_pending_ = false;
      buffer_.engine().ReclaimSpace();
    }
    if (due.empty()) {
      Continue();
    } else {
      ReadLists(due);
    }
  }));
}

void Sweeper::ReadLists(std::vector<Revision> stripes) {
  const auto lists = std::make_shared<std::vector<DeadList>>();
  auto read = [lists, stripes = std::move(stripes), size = buffer_.options().stripe_revisions,
               records_max = batch_records_](const EngineView& view) -> Status {
    std::size_t records = 0;
    for (const Revision stripe : stripes) {
      RETURN_IF_ERROR(ScanDeadLists(ScanOf(view), stripe, stripe + (size - 1), [&](DeadList list) {
        records += list.records.size();
        lists->push_back(std::move(list));
        return records < records_max;
      }));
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

// The lists are checked here and not in the pool, where a read may meet a state that a snapshot has just replaced.
void Sweeper::Sweep(std::vector<DeadList> lists) {
  if (buffer_.in_long_entry()) {
    buffer_.AfterLongEntry(lifetime_.Guard([this, later = std::move(lists)]() mutable { Sweep(std::move(later)); }));
    return;
  }
  if (lists.empty()) {
    (void)buffer_.ReportDamage(Status::DataLoss("a list of compacted records is missing"));
    return;
  }

  const std::uint64_t dead_bytes_before = dead_bytes_;
  for (const DeadList& list : lists) {
    const auto stripe = stripes_.find(StripeOf(list.records.front().key.revision));
    if (stripe == stripes_.end() || stripe->second.dead_bytes < list.bytes) {
      (void)buffer_.ReportDamage(Status::DataLoss("a list of compacted records was not found at the start"));
      return;
    }

    Usage& usage = stripe->second;
    usage.dead_bytes -= list.bytes;
    usage.requested_bytes -= std::min(usage.requested_bytes, list.bytes);
    dead_bytes_ -= list.bytes;
    if (usage.live_bytes == 0 && usage.dead_bytes == 0) stripes_.erase(stripe);
  }

  LogDebug("deleting " + std::to_string(dead_bytes_before - dead_bytes_) + " bytes of compacted records; " +
           std::to_string(dead_bytes_) + " are left");
  buffer_.Sweep(std::move(lists));
  Continue();
}

void Sweeper::RetryLater() {
  buffer_.engine().executor().After(buffer_.options().retry_ns, lifetime_.Guard([this] { Continue(); }));
}

}  // namespace quorate::store
