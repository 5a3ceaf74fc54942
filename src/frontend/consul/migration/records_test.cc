// Tests that an import from Consul names everything that it drops, and nothing else.
#include "frontend/consul/migration/records.h"

#include <gtest/gtest.h>

namespace quorate::frontend::consul::migration {
namespace {

struct ConversionCase {
  const char* title;
  RecordKind kind;
  const char* json;
  std::size_t rows;
  DroppedFields dropped;
};

// clang-format off
const ConversionCase kConversionCases[] = {
    {"a plain key", RecordKind::kEntry, R"({"Key":"a","Value":"dg==","Flags":7})", 1, {}},
    {"a field of a newer Consul", RecordKind::kEntry, R"({"Key":"a","Color":"red"})", 1, {{"keys: Color", {"a"}}}},
    {"an empty unknown field", RecordKind::kEntry, R"({"Key":"a","Color":"","List":[]})", 1, {}},
    {"the default namespace", RecordKind::kEntry, R"({"Key":"a","Namespace":"default"})", 1, {}},
    {"another namespace", RecordKind::kEntry, R"({"Key":"a","Namespace":"team"})", 1, {{"keys: Namespace", {"a"}}}},
    {"a service with a check", RecordKind::kService,
     R"({"Node":"n","Services":[{"ID":"web","Service":"web"}],
         "Checks":[{"Node":"n","CheckID":"c","ServiceID":"web","Interval":"10s"}]})", 2, {}},
    {"the service of Consul's servers", RecordKind::kService,
     R"({"Node":"n","Services":[{"ID":"consul","Service":"consul"}]})", 0, {}},
    {"a proxy of the service mesh", RecordKind::kService,
     R"({"Node":"n","Services":[{"ID":"p","Service":"p","Kind":"connect-proxy"}],
         "Checks":[{"Node":"n","CheckID":"c","ServiceID":"p"}]})", 0,
     {{"services: all of Kind connect-proxy, with their checks", {"n/p"}}}},
    {"a service of a peer", RecordKind::kService,
     R"({"Node":"n","PeerName":"far","Services":[{"ID":"web","Service":"web","PeerName":"far"}]})", 0,
     {{"services: all that come from a peer, with their checks", {"n/web"}}}},
    {"a policy that cannot be parsed", RecordKind::kPolicy, R"({"ID":"1","Name":"p","Rules":"key {","Hash":"x"})", 1,
     {{"policies: Rules that Quorate cannot parse, and treats as denying everything", {"p"}}}},
    {"an unknown policy template", RecordKind::kRole,
     R"({"ID":"1","Name":"r","TemplatedPolicies":[{"TemplateName":"builtin/new"}]})", 1,
     {{"roles: the rights of the templated policy builtin/new", {"r"}}}},
    {"an auth method that holds credentials", RecordKind::kAuthMethod,
     R"({"Name":"k8s","Type":"kubernetes","Config":{"ServiceAccountJWT":"secret"}})", 0,
     {{"auth methods: all of Type kubernetes, with their binding rules", {"k8s"}}}},
};
// clang-format on

TEST(ConvertRecordTest, EverythingThatIsNotKeptIsReported) {
  for (const ConversionCase& one : kConversionCases) {
    Input input(one.json);
    ConvertedRecords converted;
    ConvertRecord(one.kind, input.root(), &converted);
    EXPECT_TRUE(input.status().ok()) << one.title;
    EXPECT_EQ(converted.rows.size(), one.rows) << one.title;
    EXPECT_EQ(converted.dropped, one.dropped) << one.title;
  }
}

}  // namespace
}  // namespace quorate::frontend::consul::migration
