// Functions that check the responses of a TestApi. Tests only. Not thread-safe.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "frontend/consul/api_testing.h"
#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

inline std::string StatusAndBody(const net::HttpResponse& response) {
  return std::to_string(response.status) + " " + response.body;
}

// Returns the value of the header `name`, or "absent".
inline std::string ResponseHeader(const net::HttpResponse& response, std::string_view name) {
  for (const auto& [key, value] : response.headers) {
    if (key == name) return value;
  }
  return "absent";
}

// Returns whether `text` equals `pattern`, in which "..." stands for any text.
inline bool MatchesWithGaps(std::string_view text, std::string_view pattern) {
  const std::size_t gap = pattern.find("...");
  if (gap == std::string_view::npos) return text == pattern;
  if (!text.starts_with(pattern.substr(0, gap))) return false;
  for (std::size_t rest = gap; rest <= text.size(); ++rest) {
    if (MatchesWithGaps(text.substr(rest), pattern.substr(gap + 3))) return true;
  }
  return false;
}

// In `status_and_body`, "..." stands for any text.
struct ExpectedResponse {
  std::string line, body, status_and_body;
};

// Sends the requests in order.
inline void ExpectResponses(TestApi& server, const std::vector<ExpectedResponse>& cases,
                            const std::string& token = TestApi::kMaster) {
  for (const auto& [line, body, expected] : cases)
    EXPECT_PRED2(MatchesWithGaps, StatusAndBody(server.RoundTrip(line, body, token)), expected) << line << " " << body;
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
