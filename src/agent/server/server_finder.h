// ServerFinder keeps a Consul server informed about the other servers. In each round, it requests the status of every
// server that `retry_join` names, that another server lists, or that has sent such a request itself. An address is only
// a hint: what the finder reports was said by a server that passed the TLS checks.
//
// The rounds run on the executor's thread. The public methods may be called on any other thread.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "agent/server/discovery_file.h"
#include "agent/server/founding.h"
#include "env/posix/asio_executor.h"
#include "env/scoped_timer.h"
#include "net/client/http_client.h"
#include "net/resolver.h"
#include "optional"

namespace quorate::cli::consul {

// Carries the LAN address of the server that requests a status.
inline constexpr char kSenderAddressHeader[] = "x-quorate-server";

class ServerFinder {
 public:
  struct Context {
    env::AsioExecutor& executor;
    net::Reactor& reactor;
    DiscoveryFile& file;
    std::vector<env::HostPort> seeds;      // A name stands for all its addresses.
    std::shared_ptr<env::TlsContext> tls;  // May be null.
    std::string proof;
  };
  struct Round {
    std::vector<ServerStatus> servers;  // Without this server.
    std::string failures;               // Says why addresses did not answer.
  };

  ServerFinder(Context context, ServerStatus self);

  ServerStatus self() const;
  void EditSelf(const std::function<void(ServerStatus&)>& edit);
  Round last_round() const;
  // Returns a round that began after this call. Polls `cancelled` while it waits, and returns nullopt if that is true.
  std::optional<Round> WaitForRound(const std::function<bool()>& cancelled);
  void AddAddress(const env::HostPort& address);

 private:
  struct Target {
    net::HttpClient client;
    std::unique_ptr<net::HttpClient::Call> call = nullptr;
    std::uint64_t round = 0;  // The last round that has sent it a request.
    int failures = 0;         // In a row.
  };

  void BeginRound();
  void ResolveSeed(const env::HostPort& seed);
  void Probe(const env::HostPort& address);
  void OnStatus(const std::string& address, const Result<ServerStatus>& status);
  void EndRoundIfComplete();
  void Publish();

  const Context context_;
  net::Resolver resolver_;
  env::ScopedTimer timer_;
  std::map<std::string, Target> targets_;
  std::map<std::string, std::shared_ptr<net::Resolver::Done>> lookups_;  // By seed. Null between lookups.
  std::set<std::string> first_lookups_, seed_addresses_, reported_clusters_;
  std::uint64_t round_ = 0;
  bool in_round_ = false;
  Round current_;

  mutable std::mutex mutex_;  // Guards the fields below.
  std::condition_variable round_ended_;
  ServerStatus self_;
  Round last_;
  std::uint64_t rounds_begun_ = 0, rounds_ended_ = 0, rounds_wanted_ = 0;
};

}  // namespace quorate::cli::consul
