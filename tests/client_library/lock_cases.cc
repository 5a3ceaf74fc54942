// Tests quorate/locks.h and the keys of a Transaction against a real three-node cluster.
// tests/process/lock_clients_test.py starts the nodes, and passes their addresses and process ids in QUORATE_ENDPOINTS
// and MEMBER_PIDS.
#include <gtest/gtest.h>
#include <quorate/locks.h>
#include <quorate/transaction.h>

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <sstream>
#include <thread>
#include <vector>

namespace quorate {
namespace {

using namespace std::chrono_literals;

template <class Condition>
void WaitUntil(Condition condition) {
  while (!condition()) std::this_thread::sleep_for(10ms);  // The Python test enforces the timeout.
}

template <class T>
bool Ready(const std::future<T>& future) {
  return future.wait_for(0s) == std::future_status::ready;
}

void SignalMembers(int signal) {
  std::istringstream pids(std::getenv("MEMBER_PIDS"));
  for (pid_t pid = 0; pids >> pid;) kill(pid, signal);
}

struct Locks : testing::Test {
  static bool Command(const std::string& words) {
    return std::system(("\"$QUORATE_BINARY\" locks " + words).c_str()) == 0;
  }
  void AwaitWaiters(int count) const {
    WaitUntil([&] { return Command("show " + name + " | grep -q ' " + std::to_string(count) + " waiting'"); });
  }

  const std::string name = testing::UnitTest::GetInstance()->current_test_info()->name();
  const LockOptions long_ttl{.ttl = 600s, .owner = "the same text"};
  Client client{std::getenv("QUORATE_ENDPOINTS"), {.timeout = 60s}};
  const Mutex mutex{client, name, long_ttl};
};

TEST_F(Locks, ThreadsOfOneClientExcludeEachOtherAndTokensGrow) {
  std::atomic<int> inside = 0;
  std::atomic<std::int64_t> last = 0;
  std::vector<std::jthread> threads(8);
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (int i = 0; i < 15; ++i) {
        const Grant grant = mutex.Lock().value();
        EXPECT_EQ(++inside, 1);
        EXPECT_LT(last.exchange(grant.token().number), grant.token().number);
        std::this_thread::sleep_for(1ms);
        --inside;
      }
    });
  }
}

TEST_F(Locks, TimedOutOrCancelledWaiterLeavesTheQueue) {
  Grant grant = mutex.Lock().value();
  EXPECT_EQ(mutex.TryLock().error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(mutex.TryLockFor(20ms).error().code, ErrorCode::kAlreadyExists);
  EXPECT_EQ(mutex.Lock({.timeout = 20ms}).error().code, ErrorCode::kDeadlineExceeded);
  for (int i = 0; i < 100; ++i) {  // Cancel at many different stages of the request.
    std::stop_source cancel;
    auto waiter = mutex.LockAsync({.stop = cancel.get_token()});
    std::this_thread::sleep_for(i * 20us);
    cancel.request_stop();
    EXPECT_EQ(waiter.get().error().code, ErrorCode::kCancelled);
  }
  AwaitWaiters(0);
  {
    Client other(std::getenv("QUORATE_ENDPOINTS"), {.timeout = 60s});
    (void)Mutex(other, name, long_ttl).LockAsync();
    AwaitWaiters(1);
  }
  (void)mutex.LockAsync();  // The future is dropped, so its Grant is released at once.
  grant.Release().value();
  EXPECT_TRUE(mutex.Lock().ok());
}

TEST_F(Locks, ReadersShareTheLockAndDoNotOvertakeAWriter) {
  const SharedMutex shared_mutex(client, name, long_ttl);
  Grant first = shared_mutex.Lock().value();
  std::future<Reply<Grant>> requests[] = {shared_mutex.shared().LockAsync(), shared_mutex.shared().LockAsync(),
                                          shared_mutex.shared().LockAsync()};
  AwaitWaiters(3);
  auto writer = shared_mutex.LockAsync();
  AwaitWaiters(4);
  first.Release().value();
  std::vector<Grant> readers;
  for (auto& one : requests) readers.push_back(one.get().value());
  EXPECT_EQ(readers[0].token().number, readers[2].token().number);
  const TokenChecked checked = client.Do(CheckToken{readers[0].token()}).value();
  EXPECT_TRUE(checked.holds && !checked.may_write);
  EXPECT_FALSE(shared_mutex.shared().TryLock().ok());
  for (; !readers.empty(); readers.pop_back()) EXPECT_FALSE(Ready(writer));
  EXPECT_GT(writer.get().value().token().number, checked.newest_token);
}

TEST_F(Locks, FullSemaphoreRefusesUntilAHolderReleases) {
  const Semaphore two(client, name, 2, long_ttl);
  Grant a = two.Lock().value();
  Grant b = two.Lock().value();
  EXPECT_LT(a.token().number, b.token().number);
  EXPECT_EQ(two.TryLock().error().code, ErrorCode::kAlreadyExists);
  a = std::move(b);
  EXPECT_TRUE(two.TryLock().ok());
}

TEST_F(Locks, GuardedWriteSucceedsOnlyWithAValidToken) {
  const std::string odd = " a,b=c%\n ü ";
  client.Do(GuardKeys{odd, name}).value();
  Grant grant = Mutex(client, odd, long_ttl).Lock().value();
  const Grant second = mutex.Lock().value();
  const Txn write = Txn().If(grant.StillHeld()).Then(Put{name});
  EXPECT_EQ(client.Put(name, "").error().code, ErrorCode::kFailedPrecondition);
  EXPECT_TRUE(client.Do(Put{name}, {.fences = {second.token(), grant.token()}}).ok());
  EXPECT_TRUE(client.Do(write).value().succeeded);
  grant.Release().value();
  EXPECT_EQ(client.Do(Delete{name}, grant.fenced()).error().code, ErrorCode::kFailedPrecondition);
  EXPECT_FALSE(client.Do(write).value().succeeded);
  client.Do(UnguardKeys{odd, name}).value();
  EXPECT_TRUE(client.Put(name, "").ok());
}

TEST_F(Locks, TransactionTellsAConflictFromALostLock) {
  const std::string key = name + "/key";
  Grant grant = mutex.Lock().value();
  for (const bool key_changes : {true, false}) {
    client.Put(key, "old").value();
    Transaction transaction = Transaction::Begin(client, {}).value();
    EXPECT_EQ(transaction.Get(key).value().items.at(0).value, "old");
    if (key_changes) {
      client.Put(key, "new").value();
    } else {
      grant.Release().value();
    }
    EXPECT_EQ(transaction.Get(key).value().items.at(0).value, "old");
    transaction.Delete(key);
    EXPECT_TRUE(transaction.Get(key).value().items.empty());

    const Ended ended = transaction.Commit(Txn().If(grant.StillHeld()));
    EXPECT_EQ(ended.outcome, Outcome::kAborted);
    EXPECT_EQ(ended.conflict, key_changes);
    EXPECT_EQ(client.Get(key).value().count, 1);
  }
}

TEST_F(Locks, BrokenLockIsReportedBeforeTheNextRenewal) {
  std::promise<Error> lost;
  Grant grant =
      Mutex(client, name, {.ttl = 24h, .on_lost = [&](const Error& why) { lost.set_value(why); }}).Lock().value();
  ASSERT_TRUE(Command("break " + name + " --why hangs"));
  EXPECT_NE(lost.get_future().get().text.find("hangs"), std::string::npos);
  EXPECT_TRUE(grant.lost().stop_requested());
  EXPECT_EQ(grant.state(), Grant::State::kLost);
  EXPECT_EQ(grant.Release().error().code, ErrorCode::kNotFound);
}

TEST_F(Locks, DeadlockAbortsTheYoungestRequest) {
  const Mutex other(client, "other", long_ttl);
  std::jthread older;
  const Grant mine = mutex.Lock().value();
  older = std::jthread([&] {
    const Grant theirs = other.Lock().value();
    EXPECT_TRUE(mutex.Lock().ok());
  });
  AwaitWaiters(1);
  EXPECT_EQ(other.Lock().error().code, ErrorCode::kAborted);
}

TEST_F(Locks, ObserverSeesEachNewLeaderOfAnElection) {
  const Election election(client, name, long_ttl);
  EXPECT_EQ(election.Leader().error().code, ErrorCode::kNotFound);
  auto any = client.Async(FindElected{name, 0});
  Grant ann = election.Campaign("ann").value();
  const Elected first = any.get().value();
  EXPECT_EQ(first.value, "ann");
  const auto bob = election.CampaignAsync("bob");
  auto next = client.Async(FindElected{name, first.token});
  EXPECT_EQ(election.NextLeader(first, {.timeout = 50ms}).error().code, ErrorCode::kDeadlineExceeded);
  ann.Release().value();
  EXPECT_EQ(next.get().value().value, "bob");
}

TEST_F(Locks, BarrierReleasesOnlyCompleteRounds) {
  const Barrier barrier(client, name, 3);
  const auto waiting = [&] { return client.Get(Keys::Prefix(name + "/waiting/")).value().count; };
  std::stop_source cancel;
  auto quitter = barrier.WaitAsync({.stop = cancel.get_token()});
  WaitUntil([&] { return waiting() == 1; });
  cancel.request_stop();
  EXPECT_FALSE(quitter.get().ok());
  WaitUntil([&] { return waiting() == 0; });
  std::vector<std::future<Reply<Done>>> parties(8);
  for (auto& party : parties) party = barrier.WaitAsync();
  WaitUntil([&] { return std::count_if(parties.begin(), parties.end(), Ready<Reply<Done>>) == 6 && waiting() == 2; });
  EXPECT_TRUE(barrier.Wait().ok());
  for (auto& party : parties) EXPECT_TRUE(party.get().ok());
}

TEST_F(Locks, BadRequestsAreRefused) {
  for (const TakeLock& bad :
       {TakeLock{}, TakeLock{std::string(1 << 20, 'x')}, TakeLock{name, TakeLock::Mode::kSemaphore},
        TakeLock{.name = name, .options = {0s}}, TakeLock{.name = name, .options = {876'000h}}}) {
    EXPECT_EQ(client.Do(bad).error().code, ErrorCode::kInvalidArgument);
  }
  EXPECT_EQ(Barrier(client, name, 0).Wait().error().code, ErrorCode::kInvalidArgument);
}

TEST_F(Locks, DisconnectedHolderIsInDoubtThenLostAndItsCandidateFails) {
  std::atomic<int> doubts = 0;
  const Election election(client, name, {.ttl = 6s, .on_in_doubt = [&] { ++doubts; }});
  const Grant grant = election.Campaign("ann").value();
  auto candidate = election.CampaignAsync("bob");
  AwaitWaiters(1);
  SignalMembers(SIGSTOP);
  WaitUntil([&] { return grant.lost().stop_requested(); });
  EXPECT_GE(doubts, 1);
  EXPECT_EQ(candidate.get().error().code, ErrorCode::kUnavailable);
  SignalMembers(SIGCONT);
  EXPECT_GT(mutex.Lock().value().token().number, grant.token().number) << "behind its own old grant";
  EXPECT_EQ(grant.state(), Grant::State::kLost);
}

}  // namespace
}  // namespace quorate
