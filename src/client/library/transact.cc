// Implements Transact (quorate/across.h) with optimistic concurrency control. Each read carries the condition that
// everything read earlier is unchanged. All reads are therefore valid at the time of the last read, and a read-only
// transaction needs no commit.
#include <quorate/across.h>

#include <algorithm>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <random>
#include <utility>

#include "client/library/space_draft.h"

namespace quorate {
namespace {

using std::chrono::nanoseconds;
using std::chrono::steady_clock;

constexpr int kInitialPauseFactor = 16;  // The first backoff, in multiples of an attempt's duration.
constexpr nanoseconds kConflictPauseMax = std::chrono::seconds(1);  // The limit of the exponential growth.

class TransactAttempt final : public Draft {
 public:
  TransactAttempt(Client& client, const TransactOptions& options, steady_clock::time_point start)
      : client_(client), options_(options), start_(start) {}

  // A result with `succeeded` false means a conflict.
  Reply<CommittedAcross> Run(const std::function<void(Draft&)>& body) {
    try {
      body(*this);
    } catch (const AttemptAborted&) {
      if (!result_) throw;  // The exception belongs to an enclosing Transact.
    }
    if (result_) return *result_;
    if (std::ranges::none_of(spaces_, [](const auto& entry) { return entry.second.writes(); })) {
      return CommittedAcross{.succeeded = true};
    }
    Across commit{.parts = {}, .revisions = options_.revisions, .classic = options_.classic};
    for (const auto& [name, space] : spaces_) commit.parts.push_back(space.ToCommitPart(name));
    return Send(std::move(commit));
  }

  std::vector<Found> Get(const std::vector<SpaceKeys>& reads) override {
    if (result_) throw AttemptAborted();
    if (reads.empty()) return {};
    Across read;
    for (const auto& [name, space] : spaces_) {
      if (space.has_read()) read.parts.push_back(space.ToValidationPart(name));
    }
    std::vector<std::pair<std::size_t, std::size_t>> positions;  // The part and step index of each read.
    for (const auto& [space, keys] : reads) {
      auto part = std::ranges::find(read.parts, space, &SpacePart::space);
      if (part == read.parts.end()) part = read.parts.insert(part, SpacePart{space});
      positions.emplace_back(part - read.parts.begin(), part->txn.then_steps.size());
      part->txn.then_steps.push_back({quorate::Get{keys}});
    }
    const Reply<CommittedAcross> reply = Send(std::move(read));
    if (!reply.ok() || !reply->succeeded) AbortAttempt(reply);
    std::vector<Found> found;
    for (std::size_t i = 0; i < reads.size(); ++i) {
      const CommittedInSpace& part = reply->parts[positions[i].first];
      if (part.results_lost)
        AbortAttempt(Error{ErrorCode::kResourceExhausted, "that is too much to read in one request"});
      found.push_back(spaces_[reads[i].space].Read(reads[i].keys, part.at<Found>(positions[i].second), part));
    }
    return found;
  }

  void Put(const std::string& space, const std::string& key, std::string value, std::int64_t lease) override {
    spaces_[space].Write({key, std::move(value), lease});
  }
  void Delete(const std::string& space, const Keys& keys) override { spaces_[space].Erase(keys); }
  void Fence(const std::string& space, FencingToken token) override { spaces_[space].AddFence(std::move(token)); }

 private:
  struct AttemptAborted {};  // Not a std::exception, so that the body's handlers for those do not catch it.

  [[noreturn]] void AbortAttempt(const Reply<CommittedAcross>& result) {
    result_ = result;
    throw AttemptAborted();
  }
  Reply<CommittedAcross> Send(Across request) {
    if (options_.stop.stop_requested()) return Error{ErrorCode::kCancelled, "context canceled"};
    const nanoseconds remaining = options_.timeout - (steady_clock::now() - start_);
    if (remaining.count() <= 0) return Error{ErrorCode::kDeadlineExceeded, "context deadline exceeded"};
    return client_.Do(std::move(request), {options_.timeout == kNoTimeout ? kNoTimeout : remaining, options_.stop});
  }

  Client& client_;
  const TransactOptions& options_;
  const steady_clock::time_point start_;  // The start of the first attempt.
  std::map<std::string, client::SpaceDraft> spaces_;
  std::optional<Reply<CommittedAcross>> result_;  // Set on abort, so that a body with catch (...) cannot commit.
};

void PauseUpTo(nanoseconds max_pause, const std::stop_token& stop) {
  thread_local std::mt19937_64 random{std::random_device()()};
  const nanoseconds pause(std::uniform_int_distribution<std::int64_t>(0, max_pause.count())(random));
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, pause, [] { return false; });
}

}  // namespace

Reply<CommittedAcross> Transact(Client& client, const std::function<void(Draft&)>& body,
                                const TransactOptions& options) {
  const steady_clock::time_point start = steady_clock::now();
  nanoseconds pause{0};
  for (int attempts = 1;; ++attempts) {
    const steady_clock::time_point attempt_start = steady_clock::now();
    Reply<CommittedAcross> result = TransactAttempt(client, options, start).Run(body);
    if (!result.ok() || result->succeeded) return result;
    // Scale the backoff by the attempt's duration, which estimates how long a competing transaction takes at any
    // latency.
    const nanoseconds elapsed = steady_clock::now() - attempt_start;
    const nanoseconds remaining = options.timeout - (steady_clock::now() - start);
    pause = std::min(std::max(kInitialPauseFactor * elapsed, std::min(4 * pause, kConflictPauseMax)), remaining / 4);
    if (remaining < 2 * elapsed) {
      return Error{ErrorCode::kAborted,
                   "others changed what was read, in each of " + std::to_string(attempts) + " tries"};
    }
    PauseUpTo(pause, options.stop);
  }
}

}  // namespace quorate
