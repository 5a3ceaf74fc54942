#include "coord/kv/key_reader.h"

#include <limits>
#include <utility>
#include <variant>

#include "base/bug.h"
#include "base/check.h"
#include "base/time_units.h"
#include "coord/checks.h"
#include "coord/errors.h"
#include "coord/kv/range.h"
#include "coord/kv/sliced_read.h"
#include "coord/state.h"

namespace quorate::coord {

// The records that were loaded for the keys [first_key, end_key) of a list.
struct ReadAhead {
  std::shared_ptr<const store::ReadSet> records;
  std::shared_ptr<MemoryReservation> memory;
  std::string first_key;
  std::string end_key;  // Empty if the records reach to the end of the list.
  bool has_values = false;
};

namespace {

constexpr int kLoadsPerReadMax = 100;
constexpr std::uint64_t kReadAheadBytesMax = 256 << 20;
constexpr std::uint64_t kReadAheadBytesMin = 1 << 20;
constexpr std::uint64_t kReadAheadShare = 3;  // Of what the account could get. Reading ahead only saves time.
constexpr int kMemoryWaitsMax = 8;            // They take five seconds together.
constexpr std::uint64_t kFirstMemoryWaitNs = 20 * kMillisecond;

bool ReturnsValues(const RangeRequest& request) {
  return !request.keys_only && !request.sizes_only;
}

bool Covers(const ReadAhead& read_ahead, const RangeRequest& page) {
  return read_ahead.first_key <= page.key && (read_ahead.end_key.empty() || page.key < read_ahead.end_key) &&
         (read_ahead.has_values || !ReturnsValues(page));
}

// Returns zero if the account has too little to spare.
std::uint64_t ReadAheadBytes(const std::shared_ptr<MemoryAccount>& account) {
  MemoryReservation probe(account);
  for (std::uint64_t bytes = kReadAheadBytesMax; bytes >= kReadAheadBytesMin; bytes = bytes / 4 * 3) {
    if (probe.TryResize(kReadAheadShare * bytes)) return bytes;
  }
  return 0;
}

template <class Response>
Result<AnswerBody> ToAnswerBody(Result<Response> response) {
  if (!response.ok()) return response.status();
  if constexpr (std::is_same_v<Response, RangeResponse>) {
    return AnswerBody(RangeAnswer{*std::move(response), {}});
  } else {
    return AnswerBody(*std::move(response));
  }
}

}  // namespace

struct KeyReader::Pending {
  Identity who;
  std::variant<RangeRequest, TxnRequest> request;
  ListPage page;
  Done done;
  std::shared_ptr<store::ReadSet> reads = std::make_shared<store::ReadSet>();
  int loads = 0;
  bool has_read_ahead = false;

  // The rest is for a read that runs in slices.
  std::optional<ReadOnlyTxn> txn = {};
  Revision header_revision = 0;
  SlicedRead::Options options = {};
  int memory_waits = 0;
  Result<AnswerBody> body = AnswerBody();
  std::unique_ptr<SlicedRead> sliced = nullptr;  // It is the last field, because its body uses the others.
};

KeyReader::KeyReader(State& state, const ReadLimits& limits, std::shared_ptr<MemoryAccount> account)
    : state_(&state), limits_(limits), account_(std::move(account)) {}

KeyReader::~KeyReader() {
  FailLongReads(Status::Unavailable("the server is stopping"));
}

void KeyReader::Rebase(State& state) {
  FailLongReads(Status::Unavailable("the keyspace was replaced by a snapshot meanwhile"));
  state_ = &state;
}

store::Keyspace& KeyReader::keys() const {
  return state_->timeline->keyspace(store::Model::kEtcd);
}

store::ReadBudget KeyReader::Budget(std::uint64_t visits) const {
  const std::uint64_t bytes = limits_.answer_bytes_max == 0 ? UINT64_MAX : limits_.answer_bytes_max;
  return {.remaining = bytes, .counts_scanned_keys = false, .visits_left = visits};
}

// ---- Reads in one step

Result<RangeResponse> KeyReader::TryRange(const Identity& who, const RangeRequest& request,
                                          const std::shared_ptr<RangeCursor>& cursor, store::ReadSet* reads,
                                          store::ReadBudget* budget) const {
  RETURN_IF_ERROR(state_->admission.JudgeRead(who, request));
  RETURN_IF_ERROR(CheckRange(request));
  const bool is_pinned =
      cursor != nullptr && keys().PinRevision(cursor, request.revision > 0 ? request.revision : keys().revision());
  if (request.revision > 0 && !is_pinned) RETURN_IF_ERROR(CheckRevision(keys(), request.revision));

  RangeResponse response = ExecuteRange(keys(), request, reads, budget);
  if (budget->exceeded) return errors::AnswerTooLarge(limits_.answer_bytes_max);
  return response;
}

Result<TxnResponse> KeyReader::TryTxn(const Identity& who, const TxnRequest& request, store::ReadSet* reads,
                                      store::ReadBudget* budget) const {
  CHECK(IsReadOnly(request)) << "a transaction that writes goes through the log";
  RETURN_IF_ERROR(CheckTxn(request, std::numeric_limits<std::size_t>::max()));
  RETURN_IF_ERROR(state_->admission.JudgeRead(who, request));

  Result<TxnResponse> response = ReadOnlyTxn(keys(), state_->fencing, request).Execute(reads, budget);
  if (budget->exceeded) return errors::AnswerTooLarge(limits_.answer_bytes_max);
  return response;
}

Result<RangeResponse> KeyReader::ReadBlocking(const RangeRequest& request) const {
  store::ReadBudget budget = Budget();
  return TryRange(ServerIdentity(), request, nullptr, nullptr, &budget);
}

Result<TxnResponse> KeyReader::ReadBlocking(const TxnRequest& request) const {
  store::ReadBudget budget = Budget();
  return TryTxn(ServerIdentity(), request, nullptr, &budget);
}

std::optional<Result<RangeResponse>> KeyReader::ReadIfInMemory(const Identity& who, const RangeRequest& request) const {
  if (state_->buffer->in_long_entry()) return std::nullopt;

  store::ReadSet reads;
  store::ReadBudget budget = Budget(limits_.short_read_visits);
  Result<RangeResponse> response = TryRange(who, request, nullptr, &reads, &budget);
  if (budget.is_long || !reads.missing.empty()) return std::nullopt;
  return response;
}

void KeyReader::Read(const Identity& who, RangeRequest request, ListPage page, Done done) {
  Try(std::make_shared<Pending>(who, std::move(request), std::move(page), std::move(done)));
}

void KeyReader::Read(const Identity& who, TxnRequest request, Done done) {
  Try(std::make_shared<Pending>(who, std::move(request), ListPage(), std::move(done)));
}

void KeyReader::Try(const PendingPtr& read) {
  if (state_->buffer->in_long_entry() && !QUORATE_BUG(coord_read_between_slices)) {
    state_->buffer->AfterLongEntry(TryAgainLater(read));
    return;
  }

  const std::shared_ptr<RangeCursor>& cursor = read->page.cursor;
  store::ReadSet* const reads = read->reads.get();
  reads->read_ahead = cursor != nullptr && cursor->read_ahead != nullptr ? cursor->read_ahead->records : nullptr;
  store::ReadBudget budget = Budget(limits_.short_read_visits);
  const auto* range = std::get_if<RangeRequest>(&read->request);
  Result<AnswerBody> body = range != nullptr
                                ? ToAnswerBody(TryRange(read->who, *range, cursor, reads, &budget))
                                : ToAnswerBody(TryTxn(read->who, std::get<TxnRequest>(read->request), reads, &budget));

  // While records are missing, a transaction may have taken the wrong branch, and so have met a wrong error.
  if (budget.is_long) {
    QueueLongRead(read);
  } else if (!reads->missing.empty() && !(budget.exceeded && range != nullptr)) {
    if (!StartReadAhead(read)) LoadAndTryAgain(read);
  } else if (body.ok()) {
    read->done(Answer{keys().revision(), *std::move(body)});
  } else {
    read->done(body.status());
  }
}

std::function<void()> KeyReader::TryAgainLater(const PendingPtr& read) {
  return [this, read, alive = lifetime_.token()] {
    if (alive.expired()) {
      read->done(Status::Unavailable("the server is stopping"));
    } else {
      Try(read);
    }
  };
}

void KeyReader::LoadAndTryAgain(const PendingPtr& read) {
  if (++read->loads > kLoadsPerReadMax) {
    read->done(Status::DataLoss("the index names records that the disk does not hold"));
    return;
  }

  state_->timeline->Load(read->reads, [read, try_again = TryAgainLater(read)](const Status& status) {
    if (status.ok()) {
      try_again();
    } else {
      read->done(status);
    }
  });
}

// ---- Reading ahead

// Returns false if the read should load only its own records.
bool KeyReader::StartReadAhead(const PendingPtr& read) {
  const std::shared_ptr<RangeCursor>& cursor = read->page.cursor;
  if (cursor == nullptr || !read->page.list_end || std::exchange(read->has_read_ahead, true)) return false;
  const RangeRequest& page = std::get<RangeRequest>(read->request);
  if (HasRevisionBounds(page) || (cursor->read_ahead != nullptr && Covers(*cursor->read_ahead, page))) return false;

  read->reads->read_ahead = nullptr;
  state_->timeline->FreeLater(std::move(cursor->read_ahead));
  const std::uint64_t bytes_max = ReadAheadBytes(account_);
  if (bytes_max == 0) return false;

  read->reads->ClearMissing();
  store::RangeOptions options = RangeOptionsOf(page);
  options.scan_limit = 0;
  if (options.revision == 0) options.revision = keys().revision();
  const auto ahead = std::make_shared<ReadAhead>(nullptr, std::make_shared<MemoryReservation>(account_), page.key, "",
                                                 ReturnsValues(page));
  read->sliced = std::make_unique<SlicedRead>(
      *state_, SlicedRead::Options{options.revision, cursor, ahead->memory, limits_.slice_work});

  auto load = [&keys = keys(), &page, &end = *read->page.list_end, options, bytes_max, ahead](store::ReadSet* reads) {
    ahead->end_key = keys.ReadAhead(page.key, end, options, bytes_max, reads);
  };
  // After a failure, the page loads its own records, and so meets the error itself if that lasts.
  auto on_loaded = [this, ahead, position = reading_ahead_.insert(reading_ahead_.end(), read)](const Status& status) {
    const PendingPtr waiting = std::move(*position);
    reading_ahead_.erase(position);
    ahead->records = std::exchange(waiting->sliced, nullptr)->reads();
    if (status.ok()) waiting->page.cursor->read_ahead = ahead;
    Try(waiting);
  };
  read->sliced->Start(std::move(load), std::move(on_loaded));
  return true;
}

// ---- Long reads

// The revision is fixed now, because the caller has checked that no transaction across spaces locks the keys now.
void KeyReader::QueueLongRead(const PendingPtr& read) {
  read->reads = nullptr;
  read->header_revision = keys().revision();
  read->options = {read->header_revision, std::make_shared<bool>(), nullptr, limits_.slice_work};
  if (const auto* txn = std::get_if<TxnRequest>(&read->request)) {
    read->options.oldest_revision = read->txn.emplace(keys(), state_->fencing, *txn).oldest_revision();
  } else if (const Revision revision = std::get<RangeRequest>(read->request).revision; revision > 0) {
    read->options.oldest_revision = revision;
  }
  if (read->page.cursor != nullptr) read->options.pin_owner = read->page.cursor;
  keys().PinRevision(read->options.pin_owner, read->options.oldest_revision);

  long_reads_.push_back(read);
  if (long_reads_.size() == 1) StartLongRead();
}

void KeyReader::StartLongRead() {
  Pending& read = *long_reads_.front();
  read.options.memory = std::make_shared<MemoryReservation>(account_);
  read.sliced = std::make_unique<SlicedRead>(*state_, read.options);

  auto execute = [this, &read, &keys = keys()](store::ReadSet* reads) {
    store::ReadBudget budget = Budget();
    if (read.txn) {
      read.body = ToAnswerBody(read.txn->Execute(reads, &budget));
    } else {
      const RangeRequest& range = std::get<RangeRequest>(read.request);
      read.body = AnswerBody(RangeAnswer{ExecuteRange(keys, range, reads, &budget, read.header_revision), {}});
    }
    if (budget.exceeded) read.body = errors::AnswerTooLarge(limits_.answer_bytes_max);
  };
  read.sliced->Start(std::move(execute), [this](const Status& status) { OnLongReadDone(status); });
}

void KeyReader::OnLongReadDone(const Status& status) {
  const PendingPtr read = long_reads_.front();
  const bool lacked_memory = read->sliced->lacked_memory();
  const WorkTimes times{.apply_ns = read->sliced->estimated_work_ns()};
  state_->timeline->FreeLater(std::exchange(read->sliced, nullptr)->reads());
  Result<AnswerBody> body = std::exchange(read->body, AnswerBody());
  std::shared_ptr<MemoryReservation> memory = std::move(read->options.memory);

  // The memory of the earlier answers becomes free when they are encoded.
  if (lacked_memory && !memory->is_alone_in_account() && read->memory_waits < kMemoryWaitsMax) {
    const std::uint64_t wait_ns = kFirstMemoryWaitNs << read->memory_waits++;
    state_->buffer->engine().executor().After(wait_ns, lifetime_.Guard([this, weak = std::weak_ptr(read)] {
      if (!long_reads_.empty() && long_reads_.front() == weak.lock()) StartLongRead();
    }));
    return;
  }

  long_reads_.pop_front();
  if (!long_reads_.empty()) StartLongRead();
  if (status.ok() && body.ok()) {
    read->done(Answer{read->header_revision, *std::move(body), times, std::move(memory)});
  } else {
    read->done(status.ok() ? body.status() : status);
  }
}

void KeyReader::FailLongReads(const Status& status) {
  std::list<PendingPtr> failed = std::exchange(reading_ahead_, {});
  failed.append_range(std::exchange(long_reads_, {}));
  for (const PendingPtr& read : failed) {
    read->sliced = nullptr;
    state_->buffer->engine().executor().Post([done = std::move(read->done), status] { done(status); });
  }
}

}  // namespace quorate::coord
