#include "frontend/consul/output.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstddef>

namespace quorate::frontend::consul {
namespace {

TEST(ConsulOutputTest, IndentationLeavesStringsAndEmptyContainersIntact) {
  Output out;
  out.Object()
      .Key("<")
      .Text({}, R"(a",:{\)")
      .Text("E", "")
      .Object("O")
      .End()
      .List("L", {})
      .Array("A")
      .List({}, {}, "null")
      .Signed({}, -1);
  out.Indent();
  EXPECT_EQ(out.Take(), R"({
    "\u003c": "a\",:{\\",
    "E": "",
    "O": {},
    "L": [],
    "A": [
        null,
        -1
    ]
}
)");
}

TEST(ConsulOutputTest, TextAndWorkShareTheBudget) {
  Output out(std::size_t{10}), idle(std::size_t{10});
  EXPECT_TRUE(out.Raw({}, "1234").ChargeWork(6));
  EXPECT_FALSE(out.ChargeWork(1));
  EXPECT_TRUE(idle.ChargeWork(10));
  EXPECT_FALSE(idle.ChargeWork(1));
  EXPECT_FALSE(idle.ChargeWork(0));
}

TEST(ConsulOutputTest, OutputWithoutABudgetStopsOnlyWhenCancelled) {
  std::atomic<bool> cancelled = false;
  Output out(&cancelled);
  EXPECT_TRUE(Output().ChargeWork(1 << 30));
  EXPECT_TRUE(out.ChargeWork(1 << 30));
  cancelled = true;
  EXPECT_FALSE(out.ChargeWork(0));
}

TEST(ConsulOutputTest, FullOutputStopsGrowingAndStaysFull) {
  Output out(std::size_t{3}), nested(std::size_t{20});
  out.Number({}, 1'234).Text("A", "a").Base64("B", "b").Tags("C", {"c"}).Indent();
  EXPECT_TRUE(out.full());
  EXPECT_EQ(out.Take(), "1234");
  nested.Raw({}, "[[[[[[[1]]]]]]]").Indent();
  EXPECT_TRUE(nested.full());
  EXPECT_LT(nested.Take().size(), 40U);
}

}  // namespace
}  // namespace quorate::frontend::consul
