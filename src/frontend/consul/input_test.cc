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

TEST(ConsulInputTest, FieldMatchesInAnyCaseWithoutUnderscoresAndTheLastDuplicateWins) {
  Input in(R"({"CheckID":1,"check_id":-2,"Check":3,"CheckIDs":4,"Null":null,"Map":{"b":"1","a":"2","b":"3"}})");
  EXPECT_EQ(in["CheckID"].Number(), -2);
  EXPECT_EQ(in["Map"].Map(), (Pairs{{"a", "2"}, {"b", "3"}}));
  EXPECT_EQ(in["Null"]["Below"].ReadRaw(), "");
  EXPECT_EQ(in["Null"].Time(), 0);
  EXPECT_TRUE(in.status().ok());
  EXPECT_EQ(in.root().UnreadFields(), (Strings{"Check", "CheckIDs"}));
  EXPECT_FALSE(Input(R"(["a",1])").root().Member("a"));
}

TEST(ConsulInputTest, ValueOfTheWrongTypeOrRangeIsReportedInGosWords) {
  const auto error = [](const char* json, auto read) {
    Input in(json);
    (in.root().*read)();
    return in.status("").message();
  };
  EXPECT_EQ(error("true", &Value::Text), "json: cannot unmarshal bool into Go value of type string");
  EXPECT_EQ(error("[]", &Value::Map), "json: cannot unmarshal array into Go value of type map");
  EXPECT_EQ(error("{}", &Value::List), "json: cannot unmarshal object into Go value of type slice");
  EXPECT_EQ(error("1", &Value::Bool), "json: cannot unmarshal number into Go value of type bool");
  EXPECT_EQ(error("false", &Value::Bool), "");
  EXPECT_EQ(error(R"("x")", &Value::Duration), R"(time: invalid duration "x")");
  EXPECT_NE(error(R"("!")", &Value::Base64), "");
  for (const char* json : {"1.5", "-1", "18446744073709551616", R"("1")"}) EXPECT_NE(error(json, &Value::Unsigned), "");
  EXPECT_EQ(Input(R"("1ns")").root().Duration(), 1U);
}

TEST(ConsulInputTest, FirstErrorIsKeptAndTheFaultyValueReadsAsAbsent) {
  Input in(R"({"A":["B",1],"C":{"D":"e"}})"), empty(" "), truncated(R"({"A":1,)");
  EXPECT_FALSE(in["A"]["B"]);
  EXPECT_TRUE(in["A"].Members().empty());
  EXPECT_TRUE(in["C"].Items().empty());
  EXPECT_EQ(in["C"].Text(), "");
  EXPECT_EQ(in.status("").message(), "json: cannot unmarshal array into Go struct field .A of type struct");
  EXPECT_EQ(empty.status(), Status::InvalidArgument("Request decode failed: EOF"));
  EXPECT_FALSE(truncated.root().is_present());
  EXPECT_FALSE(truncated.status().ok());
}

TEST(ConsulInputTest, UnknownFieldIsRejectedUnlessItIsEmptyOrIgnored) {
  Input in(R"({"Read":[1,2],"Ignored":1,"a":null,"b":"","c":false,"d":0,"e":[],"f":{},"Odd":1})");
  in["Read"].RejectUnknownFields();
  in.root().RejectUnknownFields({"Ignored"});
  EXPECT_EQ(in.status("").message(), R"(json: unknown field "Odd")");
}

}  // namespace
}  // namespace quorate::frontend::consul
