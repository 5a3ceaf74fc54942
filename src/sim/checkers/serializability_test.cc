// Tests FindAnomaly on hand-written histories, and against a brute-force search on random ones.
#include "sim/checkers/serializability.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <random>

namespace quorate::sim {
namespace {

using ListOutcome = ListTransaction::Outcome;

std::string AnomalyOf(const std::vector<ListTransaction>& history) {
  const std::string description = FindAnomaly(history);
  return description.substr(0, description.find(':'));
}
Lists OnX(std::vector<std::uint64_t> x) {
  return {{"x", std::move(x)}};
}
Lists OnY(std::vector<std::uint64_t> y) {
  return {{"y", std::move(y)}};
}
Lists OnBoth(std::vector<std::uint64_t> x, std::vector<std::uint64_t> y) {
  return {{"x", std::move(x)}, {"y", std::move(y)}};
}

TEST(Serializability, DetectsAnomaliesVisibleInOneRead) {
  EXPECT_EQ(AnomalyOf({{.appends = OnX({1}), .outcome = ListOutcome::kRefused}, {{}, OnX({1})}}), "G1a");
  EXPECT_EQ(AnomalyOf({{OnX({1, 2})}, {{}, OnX({1})}}), "G1b");
  EXPECT_EQ(AnomalyOf({{OnX({1})}, {{}, OnX({7})}}), "never-appended");
  EXPECT_EQ(AnomalyOf({{OnX({1})}, {{}, OnX({1, 1})}}), "appended-twice");
  EXPECT_EQ(AnomalyOf({{OnX({1})}, {OnX({2})}, {{}, OnX({1, 2})}, {{}, OnX({2})}}), "two-orders");
}

TEST(Serializability, DetectsDependencyCycles) {
  EXPECT_EQ(AnomalyOf({{OnBoth({1}, {1})}, {OnBoth({2}, {2})}, {{}, OnBoth({1, 2}, {2, 1})}}), "G0");
  EXPECT_EQ(AnomalyOf({{OnX({1}), OnY({2})}, {OnY({2}), OnX({1})}}), "G1c");
  EXPECT_EQ(AnomalyOf({{OnX({1}), OnY({})}, {OnY({2}), OnX({})}}), "G2") << "write skew";
  EXPECT_EQ(AnomalyOf({{OnX({1}), OnX({})}, {OnX({2}), OnX({})}}), "G2") << "a lost update";
  EXPECT_EQ(AnomalyOf({{OnBoth({1}, {1})}, {{}, OnBoth({1}, {})}}), "G2") << "half of it";
  EXPECT_EQ(AnomalyOf({{OnX({1})}, {OnY({2})}, {{}, OnBoth({1}, {})}, {{}, OnBoth({}, {2})}}), "G2") << "a long fork";
}

TEST(Serializability, DetectsRealTimeCycles) {
  for (const std::uint64_t called : {2, 3}) {  // At the first transaction's response, and after it.
    const auto if_after = [called](const char* name) { return called == 3 ? name : ""; };
    EXPECT_EQ(AnomalyOf({{OnX({1}), {}, 1, 2}, {OnX({2}), {}, called, 4}, {{}, OnX({2, 1})}}), if_after("G0-realtime"));
    EXPECT_EQ(AnomalyOf({{{}, OnX({1}), 1, 2}, {OnX({1}), {}, called, 4}}), if_after("G1c-realtime"));
    EXPECT_EQ(AnomalyOf({{OnX({1}), {}, 1, 2}, {{}, OnX({}), called, 4}}), if_after("G2-realtime"));
  }
}

TEST(Serializability, UnansweredTransactionMayCommitAtomicallyOrNotAtAll) {
  const ListTransaction unknown{OnBoth({1}, {1}), {}, 1, 2, ListOutcome::kUnknown};
  EXPECT_EQ(AnomalyOf({unknown, {{}, OnBoth({}, {}), 3, 4}}), "");
  EXPECT_EQ(AnomalyOf({unknown, {{}, OnX({}), 3, 4}, {{}, OnY({1}), 5, 6}}), "");
  EXPECT_EQ(AnomalyOf({unknown, {{}, OnX({1}), 3, 4}, {{}, OnY({}), 5, 6}}), "G2-realtime");
}

bool HasSerialOrder(const std::vector<ListTransaction>& history) {
  std::vector<std::size_t> order(history.size());
  std::iota(order.begin(), order.end(), 0);
  do {
    Lists lists;
    std::uint64_t now = 0;
    bool fits = true;
    for (const std::size_t number : order) {
      const ListTransaction& transaction = history[number];
      now = std::max(now, transaction.called_ns);
      fits = fits && now <= transaction.answered_ns;
      for (const auto& [name, read] : transaction.reads) fits = fits && lists[name] == read;
      for (const auto& [name, elements] : transaction.appends) lists[name].push_back(elements.front());
    }
    if (fits) return true;
  } while (std::ranges::next_permutation(order).found);
  return false;
}

TEST(Serializability, AgreesWithBruteForceSearch) {
  std::mt19937 random(1);
  int serializable_runs = 0;
  for (int run = 0; run < 2'000; ++run) {
    std::vector<ListTransaction> history(4);
    Lists lists;
    for (std::uint64_t number = 0; number < history.size(); ++number) {
      ListTransaction& transaction = history[number];
      transaction.called_ns = number + random() % 6;
      transaction.answered_ns = transaction.called_ns + random() % 5;
      for (const char* name : {"x", "y"}) {
        if (random() % 2 == 0)
          (transaction.reads[name] = lists[name]).resize(std::min(lists[name].size(), random() % 5));
        if (random() % 2 == 0) lists[name].push_back(transaction.appends[name].emplace_back(number));
      }
    }
    const bool serializable = HasSerialOrder(history);
    ASSERT_EQ(FindAnomaly(history).empty(), serializable) << "run " << run << " " << FindAnomaly(history);
    serializable_runs += serializable ? 1 : 0;
  }
  EXPECT_GT(serializable_runs, 200);
  EXPECT_LT(serializable_runs, 1'800);
}

}  // namespace
}  // namespace quorate::sim
