// Tests the order and the limits of reservations.
#include "coord/txn/reservations.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/txn/intents.h"
#include "coord/txn/table_view_testing.h"

namespace quorate::coord::cross_space {
namespace {

class ReservationsTest : public TableViewTest {
 protected:
  static IntentLocks On(const std::string& key) { return {{IntentLock::Target::kKeys, true, key}}; }
  // Returns the serial of the reservation that `name` must wait for, or 0.
  std::uint64_t Earlier(const std::string& name, std::uint64_t now_ns = 100 * kMillisecond) const {
    return reservations_.FindEarlierConflict(name, On("k"), now_ns).value_or(AttemptId()).number;
  }

  Reservations reservations_{tables_};
};

TEST_F(ReservationsTest, RequestWaitsForTheYoungestEarlierReservationThatIsInEffect) {
  for (const char* name : {"c", "b", "a"}) reservations_.Reserve(name, On("k"), 10);
  reservations_.Reserve("other", On("other"), 20);
  reservations_.Reserve("c", On("k"), 30);
  EXPECT_EQ(Earlier("c"), 0U);
  EXPECT_EQ(Earlier("b"), 10U);
  EXPECT_EQ(Earlier("a"), 11U);
  EXPECT_EQ(Earlier("new", 50 * kMillisecond + 9), 0U);
  EXPECT_EQ(Earlier("new", 50 * kMillisecond + 10), 12U);
  reservations_.DropExpired(500 * kMillisecond + 10);
  EXPECT_EQ(Earlier("new"), 10U) << "it was renewed";
  EXPECT_FALSE(reservations_.Has({.number = 11}));
  auto reloaded = Reloaded<Reservations>();
  EXPECT_TRUE(reloaded.Has({.number = 20}));
  EXPECT_FALSE(reloaded.Load("csame serial", Encode(Reservation{20})));
  EXPECT_FALSE(reloaded.Drop("a"));
  EXPECT_TRUE(reloaded.Drop("c"));
}

TEST_F(ReservationsTest, ReservationAbove32KiBIsDropped) {
  const std::string key((32 << 10) - 18, 'k');  // The rest of the row has 18 bytes.
  reservations_.Reserve("a", On(key), 1);
  EXPECT_FALSE(reservations_.empty());
  reservations_.Reserve("a", On(key + "k"), 1);
  EXPECT_TRUE(reservations_.empty());
}

TEST_F(ReservationsTest, FullTableStillAcceptsRenewalsAndAsManyGates) {
  for (int i = 1; i <= 257; ++i) reservations_.Reserve(std::to_string(i), On("k"), 1);
  EXPECT_EQ(Earlier("new"), 256U);
  reservations_.Reserve("256", On("other"), 1);
  EXPECT_EQ(Earlier("new"), 255U);
  EXPECT_FALSE(reservations_.ClosedGate());
  for (int gate = 0; gate < 256; ++gate) EXPECT_TRUE(reservations_.CloseGate(gate, 1, 1).ok());
  EXPECT_EQ(reservations_.CloseGate(256, 1, 1), errors::TooManyRequests());
  EXPECT_TRUE(reservations_.Has(reservations_.ClosedGate().value()));
}

TEST_F(ReservationsTest, IntentsInTheSameTableLoadOnlyIntactRowsUnderTheirOwnKeys) {
  Intents intents(tables_);
  for (const std::uint64_t number : {1, 2, 3}) intents.Put({{{.number = number}}, {Stage::kPrepared}});
  intents.Forget({.number = 2});
  for (const std::uint64_t number : {3, 4}) intents.Erase({.number = number});
  const auto reloaded = Reloaded<Intents>();
  EXPECT_EQ(reloaded.prepared_count(), 1U);
  EXPECT_EQ(reloaded.StateOf({.number = 2}).stage, Stage::kForgotten);
  EXPECT_EQ(reloaded.StateOf({.number = 3}).stage, Stage::kUnknown);
}

}  // namespace
}  // namespace quorate::coord::cross_space
