// ResponseCache keeps the last responses to the reads that a Consul agent answers without servers: those with ?cached,
// and the lists of members and events. It runs on the agent's thread.
//
// The agent still forwards each read, and uses the cache only if no server answers in time. A response is returned only
// for the token that received it. If the cache is full, the response that was confirmed longest ago is dropped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/result.h"
#include "frontend/consul/request.h"
#include "net/http/http_server.h"

namespace quorate::cli::consul {

class ResponseCache {
 public:
  struct Query {
    std::string key = {};  // Empty if the response is not cached.
    bool reports_age = false;
    std::uint64_t age_max_ns = UINT64_MAX;
    std::uint64_t index = 0;  // Of a blocking query, which accepts only a newer response.
  };
  // Fails if the Cache-Control header is invalid.
  static Result<Query> QueryOf(const std::string& path, const frontend::consul::Request& request,
                               const net::HttpHeaders& headers);

  // Stores a server's response and sets its cache headers. An error removes the stored response.
  void Update(const Query& query, net::HttpResponse* response);
  std::optional<net::HttpResponse> Find(const Query& query) const;

 private:
  struct Entry {
    net::HttpResponse response;
    std::uint64_t index = 0, stored_ns = 0, initial_age_ns = 0;
  };

  bool Erase(const std::string& key);

  std::map<std::string, Entry> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate::cli::consul
