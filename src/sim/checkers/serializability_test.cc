#include "sim/checkers/serializability.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <random>

namespace quorate::sim {
namespace {

using ListFate = ListTransaction::Fate;

std::string AnomalyOf(const std::vector<ListTransaction>& history) {
  const std::string words = FindAnomaly(history);
  return words.substr(0, words.find(':'));
}
Lists OfX(std::vector<std::uint64_t> x) {
  return {{"x", std::move(x)}};
}
Lists OfY(std::vector<std::uint64_t> y) {
  return {{"y", std::move(y)}};
}
Lists OfBoth(std::vector<std::uint64_t> x, std::vector<std::uint64_t> y) {
  return {{"x", std::move(x)}, {"y", std::move(y)}};
}

TEST(Serializability, NamesWhatOneReadShows) {
  EXPECT_EQ(AnomalyOf({{.appends = OfX({1}), .fate = ListFate::kRefused}, {{}, OfX({1})}}), "G1a");
  EXPECT_EQ(AnomalyOf({{OfX({1, 2})}, {{}, OfX({1})}}), "G1b");
  EXPECT_EQ(AnomalyOf({{OfX({1})}, {{}, OfX({7})}}), "never-appended");
  EXPECT_EQ(AnomalyOf({{OfX({1})}, {{}, OfX({1, 1})}}), "appended-twice");
  EXPECT_EQ(AnomalyOf({{OfX({1})}, {OfX({2})}, {{}, OfX({1, 2})}, {{}, OfX({2})}}), "two-orders");
}

TEST(Serializability, NamesCycles) {
  EXPECT_EQ(AnomalyOf({{OfBoth({1}, {1})}, {OfBoth({2}, {2})}, {{}, OfBoth({1, 2}, {2, 1})}}), "G0");
  EXPECT_EQ(AnomalyOf({{OfX({1}), OfY({2})}, {OfY({2}), OfX({1})}}), "G1c");
  EXPECT_EQ(AnomalyOf({{OfX({1}), OfY({})}, {OfY({2}), OfX({})}}), "G2") << "write skew";
  EXPECT_EQ(AnomalyOf({{OfX({1}), OfX({})}, {OfX({2}), OfX({})}}), "G2") << "a lost update";
  EXPECT_EQ(AnomalyOf({{OfBoth({1}, {1})}, {{}, OfBoth({1}, {})}}), "G2") << "half of it";
  EXPECT_EQ(AnomalyOf({{OfX({1})}, {OfY({2})}, {{}, OfBoth({1}, {})}, {{}, OfBoth({}, {2})}}), "G2") << "a long fork";
}

TEST(Serializability, NamesCyclesThatOnlyTheClockShows) {
  for (const std::uint64_t called : {2, 3}) {  // at the first one's answer, and after
    const auto if_after = [called](const char* name) { return called == 3 ? name : ""; };
    EXPECT_EQ(AnomalyOf({{OfX({1}), {}, 1, 2}, {OfX({2}), {}, called, 4}, {{}, OfX({2, 1})}}), if_after("G0-realtime"));
    EXPECT_EQ(AnomalyOf({{{}, OfX({1}), 1, 2}, {OfX({1}), {}, called, 4}}), if_after("G1c-realtime"));
    EXPECT_EQ(AnomalyOf({{OfX({1}), {}, 1, 2}, {{}, OfX({}), called, 4}}), if_after("G2-realtime"));
  }
}

TEST(Serializability, WhatWasNotAnsweredHappensWholeAtAnyTimeOrNever) {
  const ListTransaction unknown{OfBoth({1}, {1}), {}, 1, 2, ListFate::kUnknown};
  EXPECT_EQ(AnomalyOf({unknown, {{}, OfBoth({}, {}), 3, 4}}), "");
  EXPECT_EQ(AnomalyOf({unknown, {{}, OfX({}), 3, 4}, {{}, OfY({1}), 5, 6}}), "");
  EXPECT_EQ(AnomalyOf({unknown, {{}, OfX({1}), 3, 4}, {{}, OfY({}), 5, 6}}), "G2-realtime");
}

bool HasSerialOrder(const std::vector<ListTransaction>& history) {
  std::vector<std::size_t> order(history.size());
  std::iota(order.begin(), order.end(), 0);
  do {
    Lists lists;
    std::uint64_t now = 0;
    bool fits = true;
    for (const std::size_t number : order) {
      const ListTransaction& one = history[number];
      now = std::max(now, one.called_ns);
      fits = fits && now <= one.answered_ns;
      for (const auto& [name, read] : one.reads) fits = fits && lists[name] == read;
      for (const auto& [name, elements] : one.appends) lists[name].push_back(elements.front());
    }
    if (fits) return true;
  } while (std::ranges::next_permutation(order).found);
  return false;
}

TEST(Serializability, AgreesWithTryingEveryOrder) {
  std::mt19937 random(1);
  int good = 0;
  for (int run = 0; run < 2'000; ++run) {
    std::vector<ListTransaction> history(4);
    Lists lists;
    for (std::uint64_t number = 0; number < history.size(); ++number) {
      ListTransaction& one = history[number];
      one.called_ns = number + random() % 6;
      one.answered_ns = one.called_ns + random() % 5;
      for (const char* name : {"x", "y"}) {
        if (random() % 2 == 0) (one.reads[name] = lists[name]).resize(std::min(lists[name].size(), random() % 5));
        if (random() % 2 == 0) lists[name].push_back(one.appends[name].emplace_back(number));
      }
    }
    const bool explained = HasSerialOrder(history);
    ASSERT_EQ(FindAnomaly(history).empty(), explained) << "run " << run << " " << FindAnomaly(history);
    good += explained ? 1 : 0;
  }
  EXPECT_GT(good, 200);
  EXPECT_LT(good, 1'800);
}

}  // namespace
}  // namespace quorate::sim
