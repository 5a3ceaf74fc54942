// Frontend sets up an etcd frontend on a fake one-member backend, for fuzz targets that act as clients. Auth is
// enabled: `root` may do anything, and `ann` may read and write the prefix "a/". The store has the keys "a/1" and "b",
// both attached to the lease kLease. Not thread-safe.
#pragma once

#include <openssl/sha.h>

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "frontend/etcd/etcd_frontend.h"
#include "frontend/etcd/testing/fake_backend.h"
#include "fuzz/target.h"

namespace quorate::fuzz {

class Frontend {
 public:
  // The auth tokens are fixed, so that seeds can contain them.
  static constexpr std::string_view kRootToken = "rootrootrootroot.12";
  static constexpr std::string_view kAnnToken = "annannannannanna.13";
  static constexpr std::int64_t kLease = 7;

  Frontend() : etcd_(backend_, executor_, random_, QuickOptions()) {
    backend_.RaiseFeatureLevel({{ReplicaId(0xA), "n1", {"http://n1"}}}, coord::kFeatureLevelMax);
    Apply(coord::AddUser{"root", HashOf("rootpw"), false});
    Apply(coord::GrantRole{"root", "root"});
    Apply(coord::AddRole{"anns"});
    Apply(coord::GrantPermission{"anns", {coord::Permission::Type::kReadWrite, "a/", "a0"}});
    Apply(coord::AddUser{"ann", HashOf("annpw"), false});
    Apply(coord::GrantRole{"ann", "anns"});
    Apply(coord::LeaseGrantRequest{kLease, 60});
    coord::PutRequest put;
    for (const char* key : {"a/1", "b"}) {
      put.key = key;
      put.value = Bytes(std::string("value"));
      put.lease = kLease;
      Apply(put);
    }
    Apply(coord::AuthEnable{});
    AssignToken("root", kRootToken);
    AssignToken("ann", kAnnToken);
  }

  frontend::etcd::EtcdFrontend& etcd() { return etcd_; }
  // Runs the pending callbacks, so that outstanding requests are answered.
  void RunReady() { executor_.RunReady(); }
  void AdvanceTime(std::uint64_t ns) { executor_.Advance(ns); }

 private:
  static frontend::etcd::Options QuickOptions() {
    frontend::etcd::Options options;
    options.auth.bcrypt_cost = frontend::etcd::kBcryptCostMin;
    options.auth.hash_apart = false;
    options.auth.wall_seconds = [] { return std::int64_t{1}; };
    return options;
  }
  static std::string HashOf(const std::string& password) {
    static std::map<std::string, std::string> cache;  // bcrypt takes longer than most fuzz runs.
    std::string& hash = cache[password];
    if (hash.empty()) {
      hash = frontend::etcd::HashPassword(password, frontend::etcd::kBcryptCostMin, std::string(16, 's'));
    }
    return hash;
  }
  void AssignToken(const std::string& user, std::string_view token) {
    const std::string_view secret = token.substr(0, token.find('.'));
    std::string digest(SHA256_DIGEST_LENGTH, '\0');
    SHA256(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(),
           reinterpret_cast<unsigned char*>(digest.data()));
    Apply(coord::AssignToken{user, digest, 300'000});
    CHECK(std::to_string(backend_.machine().applied().value) == token.substr(secret.size() + 1)) << token;
  }
  void Apply(coord::CommandBody body) {
    coord::RequestContext context;
    context.who = coord::Identity{{}, backend_.machine().auth().revision()};
    if (!std::holds_alternative<coord::AssignToken>(body)) context.who = coord::ServerIdentity();
    backend_.Propose(context, coord::Command{{}, std::move(body)}, [](const Result<coord::CommandOutcome>& outcome) {
      CHECK(outcome.ok() && outcome->status.ok()) << outcome->status.message();
    });
    executor_.RunReady();
  }

  frontend::etcd::ManualExecutor executor_;
  frontend::etcd::CountingRandom random_;
  frontend::etcd::FakeBackend backend_{executor_};
  frontend::etcd::EtcdFrontend etcd_;
};

}  // namespace quorate::fuzz
