#include "sim/workloads/txn/list_append_workload.h"

#include <algorithm>

#include "base/prefix.h"
#include "base/time_units.h"
#include "coord/errors.h"

namespace quorate::sim::cross_space {
namespace {

using ListOutcome = ListTransaction::Outcome;

constexpr std::uint64_t kListsInUse = 3;  // Per space.
constexpr std::uint64_t kListLength = 10;
constexpr std::uint64_t kForbiddenElement = 999'999'999;
constexpr std::int64_t kCommittedMin = 30;

coord::RangeRequest ListRead(const std::string& list) {
  return {.key = list, .end = PrefixEnd(list), .target = coord::RangeRequest::SortTarget::kCreate};
}

coord::PutRequest ListAppend(const std::string& list, std::uint64_t element) {
  return {Numbered(list, element), Bytes(std::to_string(element))};
}

std::vector<std::uint64_t> ElementsIn(const coord::ResponseOp& read) {
  std::vector<std::uint64_t> elements;
  for (const store::KeyValue& kv : std::get<coord::RangeResponse>(read).kvs) {
    if (!kv.value.empty()) elements.insert(elements.end(), kv.version, std::stoull(kv.value.ToString()));
  }
  return elements;
}

}  // namespace

std::size_t ListAppendWorkload::Begin() {
  history_.push_back({.called_ns = driver_.cluster.scheduler().now(), .outcome = ListOutcome::kUnknown});
  submissions_.emplace_back().transaction.id = driver_.NewId();
  return history_.size() - 1;
}

void ListAppendWorkload::DrawOperations(std::size_t number, bool writes, txn::Part* part) {
  SeededRandom& random = driver_.random;
  const std::uint64_t list_number = appended_[part->group] / kListLength + random.Below(kListsInUse);
  const std::string list =
      part->space + Numbered(".", part->group.value % 1'000'000) + Numbered("/", list_number) + "/";
  lists_[list] = part->group;
  std::vector<coord::RequestOp>& ops = part->request.success;
  if (writes) {
    ++appended_[part->group];
    history_[number].appends[list] = {number};
    ops = {coord::PutRequest{list, {}}, ListAppend(list, number)};
  }
  if (!writes || random.Chance(500)) ops.insert(random.Chance(500) ? ops.begin() : ops.end(), ListRead(list));
}

void ListAppendWorkload::AddOtherBranch(Submission* submission) {
  std::vector<txn::Part>& parts = submission->transaction.parts;
  submission->succeeds = driver_.random.Chance(400);
  parts.front().request.compares.push_back(
      {.key = "never", .end = {}, .number = submission->succeeds ? 0 : 1, .value = {}});
  for (txn::Part& part : parts) {
    if (const auto* put = std::get_if<coord::PutRequest>(&part.request.success.front()))
      part.request.failure = {ListAppend(put->key, kForbiddenElement)};
    if (!submission->succeeds) std::swap(part.request.success, part.request.failure);
  }
}

void ListAppendWorkload::RunTransaction(const DoneCallback& done) {
  SeededRandom& random = driver_.random;
  std::vector<txn::Part> spaces = driver_.Spaces();
  if (spaces.empty()) return done();
  const std::size_t number = Begin();
  txn::Transaction& transaction = submissions_[number].transaction;
  const bool may_write = random.Chance(750);
  for (std::uint64_t left = random.Between(1, 3); left > 0 && !spaces.empty(); --left) {
    std::swap(spaces[random.Below(spaces.size())], spaces.back());
    DrawOperations(number, may_write && random.Chance(650), &transaction.parts.emplace_back(std::move(spaces.back())));
    spaces.pop_back();
  }
  if (random.Chance(30)) return driver_.RunWithRecord(transaction, MakeCallback(number, done));
  if (random.Chance(200)) AddOtherBranch(&submissions_[number]);
  if (transaction.parts.size() == 1 && random.Chance(700))
    return driver_.RunSingleSpace(transaction.parts.front(), MakeCallback(number, done));
  driver_.Run(transaction, MakeCallback(number, done));
  if (history_[number].appends.empty() || !random.Chance(300)) return;
  driver_.AfterRandomDelay(random.Chance(500) ? 5 * kMillisecond : 10 * kSecond, [this, number] {
    if (!stopped_) driver_.Run(submissions_[number].transaction, MakeCallback(number, [] {}));
  });
}

AnswerCallback ListAppendWorkload::MakeCallback(std::size_t number, const DoneCallback& done) {
  ++submissions_[number].calls;
  return [this, number, done](const Result<txn::TransactionResult>& answer) {
    if (answer.ok()) OnAnswer(number, *answer);
    if (!answer.ok() && !coord::MayHaveHappened(answer.status())) --submissions_[number].calls;
    done();
  };
}

void ListAppendWorkload::OnAnswer(std::size_t number, const txn::TransactionResult& answer) {
  Monitor& monitor = driver_.cluster.monitor();
  const Submission& submission = submissions_[number];
  ListTransaction& recorded = history_[number];
  if (answer.succeeded != submission.succeeds)
    return monitor.Report("serializability", Numbered("T", number) + " has taken the wrong branch");
  Lists reads;
  for (std::size_t part = 0; part < answer.parts.size(); ++part) {
    const coord::TxnRequest& request = submission.transaction.parts[part].request;
    const std::vector<coord::RequestOp>& ops = submission.succeeds ? request.success : request.failure;
    if (answer.parts[part].responses.size() != ops.size())
      return monitor.Report("serializability", Numbered("T", number) + " lacks responses");
    for (std::size_t op = 0; op < ops.size(); ++op) {
      const auto* range = std::get_if<coord::RangeRequest>(&ops[op]);
      if (range == nullptr) continue;
      std::vector<std::uint64_t>& read = reads[range->key] = ElementsIn(answer.parts[part].responses[op]);
      if (op == 0) continue;
      if (read.empty() || read.back() != number)
        return monitor.Report("serializability", Numbered("T", number) + " does not read its own append last");
      read.pop_back();
    }
  }
  if (recorded.outcome != ListOutcome::kCommitted) {
    recorded = {recorded.appends, reads, recorded.called_ns, driver_.cluster.scheduler().now(),
                ListOutcome::kCommitted};
  } else if (reads != recorded.reads) {
    monitor.Report("repeat", "transaction " + answer.id + " has read something else the second time");
  }
}

bool ListAppendWorkload::has_enough_coverage() const {
  const auto is_cross_space_commit = [](const ListTransaction& entry) {
    return entry.outcome == ListOutcome::kCommitted && entry.appends.size() > 1;
  };
  return std::ranges::count_if(history_, is_cross_space_commit) >= kCommittedMin;
}

void ListAppendWorkload::ReadAll() {
  for (txn::Part& part : driver_.Spaces()) {
    for (const auto& [list, group] : lists_) {
      if (group != part.group) continue;
      part.request.success = {ListRead(list)};
      ++pending_reads_;
      ReadUntilAnswered(part);
    }
  }
}

void ListAppendWorkload::ReadUntilAnswered(const txn::Part& part) {
  const std::size_t number = Begin();
  submissions_[number].transaction.parts = {part};
  driver_.RunSingleSpace(part, MakeCallback(number, [this, number, part] {
                           if (history_[number].outcome != ListOutcome::kCommitted)
                             return driver_.AfterRandomDelay(kSecond, [this, part] { ReadUntilAnswered(part); });
                           --pending_reads_;
                         }));
}

// A force-deleted space loses its lists, so a transaction that involved it has an unknown outcome. That transaction
// must still be atomic across the other spaces.
void ListAppendWorkload::CheckAtEnd(const TransactionObserver& observer) {
  for (std::size_t number = 0; number < history_.size(); ++number) {
    ListTransaction& entry = history_[number];
    if (submissions_[number].calls == 0) entry.outcome = ListOutcome::kRefused;

    for (const txn::Part& part : submissions_[number].transaction.parts) {
      if (observer.WasForceDeleted(part.group)) entry.outcome = ListOutcome::kUnknown;
    }
  }
  Monitor& monitor = driver_.cluster.monitor();
  if (std::string anomaly = FindAnomaly(history_); !anomaly.empty())
    monitor.Report("serializability", std::move(anomaly));
}

}  // namespace quorate::sim::cross_space
