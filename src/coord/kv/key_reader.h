// KeyReader answers the ranges and read-only transactions of etcd's keys, outside the log. Runs on the space's strand.
//
// Each read is first tried in one step, with a bound on the index entries that it may visit. If it lacks records, they
// are loaded, and the read is repeated. A read that exceeds the bound is long: its revision is pinned, and it runs in
// slices (sliced_read.h). A space runs its long reads one after the other, so that they need the memory of only one.
//
// A list in key order comes as a series of pages, which share a RangeCursor. Neighbouring keys may lie far apart on the
// disk, so a page that lacks values loads those of the following pages too, as far as the memory allows.

#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime_guard.h"
#include "base/limits/sliced_task.h"
#include "base/limits/working_memory.h"
#include "base/result.h"
#include "coord/auth/types.h"
#include "coord/query.h"
#include "store/keyspace.h"

namespace quorate::coord {

struct State;

struct ReadLimits {
  std::uint64_t answer_bytes_max = 0;  // Of the values in one answer. Zero means no limit.
  std::uint64_t short_read_visits = 8'192;
  std::uint64_t slice_work = kSliceWork;
};

// Says that a range is one page of a list.
struct ListPage {
  std::shared_ptr<RangeCursor> cursor;
  std::optional<std::string> list_end;  // Unset for the last page.
};

class KeyReader {
 public:
  using Done = std::function<void(Result<Answer>)>;

  KeyReader(State& state, const ReadLimits& limits, std::shared_ptr<MemoryAccount> account);
  ~KeyReader();  // Fails the long reads.
  KeyReader(const KeyReader&) = delete;
  KeyReader& operator=(const KeyReader&) = delete;

  // Switches to the state of a snapshot, and fails the long reads. Call it while the old state still exists.
  void Rebase(State& state);

  // Both call `done` before they return if the read is short and its records are in memory. The body of the answer is
  // a RangeAnswer or a TxnResponse.
  void Read(const Identity& who, RangeRequest request, ListPage page, Done done);
  void Read(const Identity& who, TxnRequest request, Done done);

  // Returns nullopt where Read would not answer at once.
  std::optional<Result<RangeResponse>> ReadIfInMemory(const Identity& who, const RangeRequest& request) const;

  // These ask for no permission, block on the disk when they must, and take one step however long that is.
  Result<RangeResponse> ReadBlocking(const RangeRequest& request) const;
  Result<TxnResponse> ReadBlocking(const TxnRequest& request) const;

 private:
  struct Pending;
  using PendingPtr = std::shared_ptr<Pending>;

  Result<RangeResponse> TryRange(const Identity& who, const RangeRequest& request,
                                 const std::shared_ptr<RangeCursor>& cursor, store::ReadSet* reads,
                                 store::ReadBudget* budget) const;
  Result<TxnResponse> TryTxn(const Identity& who, const TxnRequest& request, store::ReadSet* reads,
                             store::ReadBudget* budget) const;
  void Try(const PendingPtr& read);
  std::function<void()> TryAgainLater(const PendingPtr& read);
  void LoadAndTryAgain(const PendingPtr& read);

  bool StartReadAhead(const PendingPtr& read);

  void QueueLongRead(const PendingPtr& read);
  void StartLongRead();
  void OnLongReadDone(const Status& status);
  void FailLongReads(const Status& status);

  store::ReadBudget Budget(std::uint64_t visits = UINT64_MAX) const;
  store::Keyspace& keys() const;

  State* state_;
  const ReadLimits limits_;
  const std::shared_ptr<MemoryAccount> account_;
  std::deque<PendingPtr> long_reads_;  // The first one is running.
  std::list<PendingPtr> reading_ahead_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::coord
