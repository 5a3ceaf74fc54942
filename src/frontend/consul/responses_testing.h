// Functions that check the responses of a TestApi. Tests only. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "frontend/consul/api_testing.h"
#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

inline std::string StatusAndBody(const net::HttpResponse& response) {
  return std::to_string(response.status) + " " + response.body;
}

struct ExpectedResponse {
  std::string line, body, status_and_body;
};

// Sends the requests in order.
inline void ExpectResponses(TestApi& server, const std::vector<ExpectedResponse>& cases,
                            const std::string& token = TestApi::kMaster) {
  for (const auto& [line, body, expected] : cases)
    EXPECT_EQ(StatusAndBody(server.RoundTrip(line, body, token)), expected) << line << " " << body;
}

// Returns the text of `field` in each item of the response's JSON array.
inline Strings FieldOfEachItem(const net::HttpResponse& response, const char* field) {
  Input in(response.body);
  Strings texts;
  for (const Value& item : in.root().Items()) texts.push_back(item[field].Text());
  EXPECT_TRUE(in.status().ok()) << StatusAndBody(response);
  return texts;
}

// Stores a token that has `rules`, and returns its secret.
inline std::string AddTokenWithRules(TestApi& server, const std::string& name, const std::string& rules) {
  server.Apply({Op(Verb::kSet, Policy{name, name, "", rules}), Op(Verb::kSet, Token{name, name, "", {{name}}})});
  return name;
}

}  // namespace quorate::frontend::consul
