#include "sim/workloads/txn/appenders.h"

#include <algorithm>

#include "base/prefix.h"
#include "coord/errors.h"

namespace quorate::sim::across {
namespace {

using ListFate = ListTransaction::Fate;

constexpr std::uint64_t kListsInUse = 3;  // of a space
constexpr std::uint64_t kListLength = 10;
constexpr std::uint64_t kForbidden = 999'999'999;
constexpr std::int64_t kCommittedMin = 30;

coord::RangeRequest ReadOf(const std::string& list) {
  return {.key = list, .end = PrefixEnd(list), .target = coord::RangeRequest::SortTarget::kCreate};
}

coord::PutRequest AppendOf(const std::string& list, std::uint64_t element) {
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

std::size_t Appenders::Begin() {
  history_.push_back({.called_ns = callers_.cluster.scheduler().now(), .fate = ListFate::kUnknown});
  submissions_.emplace_back().transaction.id = callers_.NewId();
  return history_.size() - 1;
}

void Appenders::DrawOperations(std::size_t number, bool writes, txn::Part* part) {
  SeededRandom& random = callers_.random;
  const std::uint64_t which = appended_[part->group] / kListLength + random.Below(kListsInUse);
  const std::string list = part->space + Numbered(".", part->group.value % 1'000'000) + Numbered("/", which) + "/";
  lists_[list] = part->group;
  std::vector<coord::RequestOp>& ops = part->request.success;
  if (writes) {
    ++appended_[part->group];
    history_[number].appends[list] = {number};
    ops = {coord::PutRequest{list, {}}, AppendOf(list, number)};
  }
  if (!writes || random.Chance(500)) ops.insert(random.Chance(500) ? ops.begin() : ops.end(), ReadOf(list));
}

void Appenders::AddOtherBranch(Submission* submission) {
  std::vector<txn::Part>& parts = submission->transaction.parts;
  submission->succeeds = callers_.random.Chance(400);
  parts.front().request.compares.push_back({.key = "never", .end = {}, .number = submission->succeeds ? 0 : 1, .value = {}});
  for (txn::Part& part : parts) {
    if (const auto* put = std::get_if<coord::PutRequest>(&part.request.success.front()))
      part.request.failure = {AppendOf(put->key, kForbidden)};
    if (!submission->succeeds) std::swap(part.request.success, part.request.failure);
  }
}

void Appenders::RunTransaction(const Then& then) {
  SeededRandom& random = callers_.random;
  std::vector<txn::Part> spaces = callers_.Spaces();
  if (spaces.empty()) return then();
  const std::size_t number = Begin();
  txn::Transaction& transaction = submissions_[number].transaction;
  const bool may_write = random.Chance(750);
  for (std::uint64_t left = random.Between(1, 3); left > 0 && !spaces.empty(); --left) {
    std::swap(spaces[random.Below(spaces.size())], spaces.back());
    DrawOperations(number, may_write && random.Chance(650), &transaction.parts.emplace_back(std::move(spaces.back())));
    spaces.pop_back();
  }
  if (random.Chance(30)) return callers_.UnderRecord(transaction, Listener(number, then));
  if (random.Chance(200)) AddOtherBranch(&submissions_[number]);
  if (transaction.parts.size() == 1 && random.Chance(700))
    return callers_.Plainly(transaction.parts.front(), Listener(number, then));
  callers_.Run(transaction, Listener(number, then));
  if (history_[number].appends.empty() || !random.Chance(300)) return;
  callers_.Within(random.Chance(500) ? 5 * kMillisecond : 10 * kSecond, [this, number] {
    if (!stopped_) callers_.Run(submissions_[number].transaction, Listener(number, [] {}));
  });
}

AnswerCallback Appenders::Listener(std::size_t number, const Then& then) {
  ++submissions_[number].calls;
  return [this, number, then](const Result<txn::TransactionResult>& answer) {
    if (answer.ok()) OnAnswer(number, *answer);
    if (!answer.ok() && !coord::MayHaveHappened(answer.status())) --submissions_[number].calls;
    then();
  };
}

void Appenders::OnAnswer(std::size_t number, const txn::TransactionResult& answer) {
  Monitor& monitor = callers_.cluster.monitor();
  const Submission& submission = submissions_[number];
  ListTransaction& noted = history_[number];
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
  if (noted.fate != ListFate::kCommitted) {
    noted = {noted.appends, reads, noted.called_ns, callers_.cluster.scheduler().now(), ListFate::kCommitted};
  } else if (reads != noted.reads) {
    monitor.Report("repeat", "transaction " + answer.id + " has read something else the second time");
  }
}

bool Appenders::has_done_enough() const {
  const auto counts = [](const ListTransaction& one) {
    return one.fate == ListFate::kCommitted && one.appends.size() > 1;
  };
  return std::ranges::count_if(history_, counts) >= kCommittedMin;
}

void Appenders::ReadAll() {
  for (txn::Part& part : callers_.Spaces()) {
    for (const auto& [list, group] : lists_) {
      if (group != part.group) continue;
      part.request.success = {ReadOf(list)};
      ++unread_;
      ReadUntilAnswered(part);
    }
  }
}

void Appenders::ReadUntilAnswered(const txn::Part& part) {
  const std::size_t number = Begin();
  submissions_[number].transaction.parts = {part};
  callers_.Plainly(part, Listener(number, [this, number, part] {
                     if (history_[number].fate != ListFate::kCommitted)
                       return callers_.Within(kSecond, [this, part] { ReadUntilAnswered(part); });
                     --unread_;
                   }));
}

// With a space that is deleted by force go its lists, and what was promised about its transactions: but for their being
// whole in the others.
void Appenders::CheckAtEnd(const Witness& witness) {
  for (std::size_t number = 0; number < history_.size(); ++number) {
    ListTransaction& one = history_[number];
    if (submissions_[number].calls == 0) one.fate = ListFate::kRefused;

    for (const txn::Part& part : submissions_[number].transaction.parts) {
      if (witness.WasForced(part.group)) one.fate = ListFate::kUnknown;
    }
  }
  Monitor& monitor = callers_.cluster.monitor();
  if (std::string anomaly = FindAnomaly(history_); !anomaly.empty())
    monitor.Report("serializability", std::move(anomaly));
}

}  // namespace quorate::sim::across
