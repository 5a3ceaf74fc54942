// ResponseCache keeps the last responses to the reads that a Consul agent answers without servers: those with ?cached,
// and the lists of members and events. It runs on the agent's thread.
//
// The agent still forwards each read, and uses the cache only if no server answers in time. A response is returned only
// for the token that received it. If the cache is full, the response that was confirmed longest ago is dropped.
//
// Blocking queries keep a limited number of the responses about services up to date, so that an outage does not bring
// back instances that were removed before it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/result.h"
#include "env/scoped_timer.h"
#include "frontend/consul/request.h"
#include "net/http/http_server.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

class ResponseCache {
 public:
  struct Query {
    std::string key = {};  // Empty if the response is not cached.
    bool reports_age = false;
    std::string refresh_target = {}, token = {};  // The target is empty unless a blocking query can renew the response.
    std::uint64_t age_max_ns = UINT64_MAX;
    std::uint64_t index = 0;  // Of a blocking query, which accepts only a newer response.
  };
  using Converter = net::HttpResponse (*)(Result<net::HttpReply>);
  ResponseCache(ServerPool& servers, env::Executor& executor, Converter to_response)
      : servers_(servers), executor_(executor), to_response_(to_response) {}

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

  void Refresh(const Query& query);
  bool Erase(const std::string& key);

  ServerPool& servers_;
  env::Executor& executor_;
  const Converter to_response_;
  std::map<std::string, env::ScopedTimer> refreshed_;  // By key.
  std::map<std::string, Entry> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate::cli::consul
