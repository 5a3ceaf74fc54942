#include "frontend/etcd/http/unknown_fields.h"

#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include "base/quantities.h"

namespace quorate::frontend::etcd {
namespace {

TEST(UnknownFieldsTest, EveryRowNamesARealFieldAndOnlyUnknownAlternatives) {
  for (const LikelyMistake& mistake : LikelyMistakes()) {
    const auto* type =
        google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(std::string(mistake.message));
    ASSERT_NE(type, nullptr) << mistake.message;
    EXPECT_NE(type->FindFieldByName(std::string(mistake.field)), nullptr) << mistake.field;
    for (const std::string_view wrong : SplitList(mistake.wrong_names)) {
      EXPECT_EQ(type->FindFieldByName(std::string(wrong)), nullptr) << wrong;
      EXPECT_FALSE(UnknownFields().Add(mistake.message, wrong, /*value_is_empty=*/false).ok()) << wrong;
    }
  }
}

TEST(UnknownFieldsTest, HeaderIsBoundedAndCannotBeSplit) {
  UnknownFields fields;
  ASSERT_TRUE(fields.Add("quorate.v1.Part", "a\r\nb, c", false).ok());
  EXPECT_EQ(fields.HeaderValue(), "a%0D%0Ab%2C%20c");
  for (int i = 0; i < 1000; ++i)
    ASSERT_TRUE(fields.Add("quorate.v1.Part", std::to_string(i) + std::string(1000, ' '), false).ok());
  EXPECT_LT(fields.HeaderValue().size(), 4096U);
}

}  // namespace
}  // namespace quorate::frontend::etcd
