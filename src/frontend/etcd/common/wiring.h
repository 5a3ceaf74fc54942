// What the etcd frontend is made of and with: its options, and the references that every service of it needs.
//
// Made by server/ (through EtcdFrontend) and by tests. Thread rule: the frontend's reactor.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <memory>
#include <string>

#include "base/etcd_version.h"
#include "coord/backend.h"
#include "coord/space/types.h"
#include "env/executor.h"
#include "env/random.h"
#include "frontend/etcd/common/passwords.h"
#include "requests/request_counters.h"
#include "worker/fast_path.h"

namespace quorate::frontend::etcd {

class AuthService;
class JwtKeys;
class NodeBackend;

// What the settings of a space demand beyond etcd's rules. See auth/access_rules.h.
struct alignas(4) SpaceProtection {
  coord::SpaceAdmission admission = coord::SpaceAdmission::kAnyone;
  bool guards_administration = false;
  bool has_guarded_data = false;  // The space itself serves ZooKeeper's clients, or Consul's with ACLs.
};
using SharedProtection = std::shared_ptr<std::atomic<SpaceProtection>>;  // The main thread updates it.

struct AuthOptions {
  std::shared_ptr<const JwtKeys> jwt;  // null: simple tokens
  std::function<std::int64_t()> wall_seconds = [] { return std::int64_t{std::time(nullptr)}; };
  int bcrypt_cost = kBcryptCostDefault;
  std::uint64_t token_ttl_ms = 300'000;   // of a simple token, after its last use
  bool certificate_names = false;         // who has a client certificate is the user of its common name
  bool required = false;                  // --require-auth; see AuthGate
  bool hash_apart = true;                 // false: passwords are hashed inside the calls, for tests
  Passwords* hash_with = nullptr;         // on whose thread; null: on one of its own
  SharedProtection protection = nullptr;  // Null means none.
  std::string backup_secret_file = {};    // A backup that presents the file's content passes guards_administration.
  // In another space than `default`, these belong to the frontend of `default` on the same thread.
  coord::Backend* default_backend = nullptr;
  AuthService* default_login = nullptr;

  SpaceProtection CurrentProtection() const { return protection == nullptr ? SpaceProtection() : protection->load(); }
};

struct Options {
  // What clients switch features on by: kube-apiserver asks for 3.5.13 or later before it requests watch progress.
  std::string server_version{kEtcdVersion};
  std::size_t max_learners = 1;
  std::size_t max_request_bytes = 3 << 19;     // etcd's 1.5 MiB; more is refused
  std::size_t max_response_bytes = INT32_MAX;  // What protobuf and the clients of gRPC accept.
  std::size_t max_txn_operations = 128;        // nested ones get what is left
  std::int64_t quota_bytes = std::int64_t{2} << 30;
  std::uint64_t election_timeout_ns = 1'000'000'000;  // three of them without a leader end a stream that requires one
  std::uint64_t progress_interval_ns = 600'000'000'000;  // of an idle watch that asked for progress; at least 100 ms
  std::size_t watches_per_stream = 1 << 16;
  std::size_t keep_alives_per_stream = 1 << 16;  // not yet answered
  std::uint64_t max_staleness_ns = 0;            // Bounds the age of serializable reads. Zero means no bound.
  AuthOptions auth = {};
  GroupId space{1};
  std::string space_name = "default";
  bool bound = false;                                   // its clients reach no other space
  NodeBackend* node = nullptr;                          // If null, the RPCs of the node's services are refused.
  worker::FastPath* shortcuts = nullptr;                // of a backend whose group is in another thread
  std::shared_ptr<RequestCounters> requests = nullptr;  // null: requests are not counted
  // That are being read, by all frontends that have a copy of these options.
  std::shared_ptr<std::atomic<std::size_t>> long_ranges = std::make_shared<std::atomic<std::size_t>>(0);
};

struct Wiring {
  coord::Backend& backend;
  env::Executor& executor;
  env::Random& random;
  Options options;
};

}  // namespace quorate::frontend::etcd
