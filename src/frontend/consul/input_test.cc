#include "frontend/consul/input.h"

#include <gtest/gtest.h>

namespace quorate::frontend::consul {
namespace {

TEST(ConsulInputTest, MemberMatchesTheExactNameAfterUnescaping) {
  Input in(R"({"a\/b":1,"\u0063":2,"D":3,"e_f":4})");
  EXPECT_EQ(in.root().Member("a/b").value().Number(), 1);
  EXPECT_EQ(in.root().Member("c").value().Number(), 2);
  EXPECT_EQ(in.root().Member("D").value().Number(), 3);
  for (const char* name : {R"(a\/b)", "d", "ef"}) EXPECT_FALSE(in.root().Member(name)) << name;
}

TEST(ConsulInputTest, UnreadFieldsOmitEmptyValuesAndValuesThatWereReadRaw) {
  Input in(R"({"Raw":{"A":1},"Read":{"A":1,"B":2},"List":[{"A":1},{"A":2,"B":3},{"B":4}],"Other":{"A":[0,1]},
               "Empty":{"A" : [null,"",false,0,{}],"B":"0s","C":"0001-01-01T00:00:00Z"}})");
  EXPECT_EQ(in["Raw"].ReadRaw(), R"({"A":1})");
  EXPECT_EQ(in["Read"]["A"].Number(), 1);
  EXPECT_EQ(in["List"].Items().at(0).ReadRaw(), R"({"A":1})");
  EXPECT_EQ(in["List"].Items().at(1)["A"].Number(), 2);
  EXPECT_EQ(in.root().UnreadFields(), (Strings{"Read.B", "List.B", "List.B", "Other"}));
}

TEST(ConsulInputTest, TimesAndDurationsConvertToNanoseconds) {
  EXPECT_EQ(Input(R"("1970-01-01T01:00:02.25+01:00")").root().Time(), 2'250'000'000);
  EXPECT_EQ(Input(R"("0001-01-01T00:00:00Z")").root().Time(), 0);
  for (const char* invalid : {R"("1970-01-01")", R"("1970-01-01T00:00:00")", R"("1970-01-01T00:00:00Zx")"}) {
    Input in(invalid);
    EXPECT_EQ(in.root().Time(), 0);
    EXPECT_FALSE(in.status().ok()) << invalid;
  }
  for (const char* json : {R"("1.5s")", R"("+1500ms")", "1500000000", "1.5e9"})
    EXPECT_EQ(Input(json).root().Duration(), 1'500'000'000U) << json;
  for (const char* json : {R"("-1s")", "-1", R"("")", "null"}) {
    Input in(json);
    EXPECT_EQ(in.root().Duration(), 0U) << json;
    EXPECT_TRUE(in.status().ok()) << json;
  }
}

}  // namespace
}  // namespace quorate::frontend::consul
