// The demo's scenarios in which a slow client overwrites newer data: after losing a lock, and through the ABA problem.
#include "cli/local/demo.h"
#include "quorate/locks.pb.h"

namespace quorate::cli::demo {
namespace {

constexpr char kLockName[] = "billing";
constexpr char kTotalKey[] = "billing/total";
constexpr char kOwnerKey[] = "owner";

// Waits for the lock. Nothing renews it afterwards, so it expires after `ttl_ms`.
Result<v1::Ticket> AcquireLock(client::EtcdClient& client, std::uint64_t ttl_ms) {
  v1::AcquireRequest request;
  request.set_name(kLockName);
  request.set_ttl_ms(ttl_ms);
  v1::TicketResponse response;
  RETURN_IF_ERROR(Retry([&] {
    return client.Invoke(client::path::kLocksAcquire, request, &response, client::EtcdClient::Effect::kWrite);
  }));
  return response.ticket();
}

struct LateWrite {
  Status status;      // Of Alice's write.
  std::string total;  // The value afterwards.
};

// Alice acquires the lock and pauses. Bob acquires it and writes. Then Alice writes.
Result<LateWrite> WriteAfterPause(Demo& demo, bool with_tokens) {
  const auto client = demo.Connect(0);
  const auto write = [&](const v1::Ticket& ticket, const char* value) {
    return PutKey(with_tokens ? *demo.ConnectWithToken(0, ticket.token()) : *client, kTotalKey, value);
  };
  const auto describe = [with_tokens](const v1::Ticket& ticket) {
    return with_tokens ? "the lock with token " + std::to_string(ticket.token()) : "the lock";
  };
  ASSIGN_OR_RETURN(const v1::Ticket alice, AcquireLock(*client, 1'000));
  Narrate("Alice gets " + describe(alice) + " for one second, and stalls, as in a long garbage collection.");
  ASSIGN_OR_RETURN(const v1::Ticket bob, AcquireLock(*client, 60'000));
  RETURN_IF_ERROR(write(bob, "Bob's new total"));
  Narrate("Her lock expires. Bob gets " + describe(bob) + ", and writes a new total.");
  Narrate("Alice wakes up, believes that she holds the lock, and writes her old total.");
  const Status late = write(alice, "Alice's old total");

  v1::TicketRequest release;
  release.set_name(kLockName);
  release.set_ticket(bob.ticket());
  release.set_session(bob.session());
  v1::ReleaseResponse released;
  RETURN_IF_ERROR(client->Invoke(client::path::kLocksRelease, release, &released, client::EtcdClient::Effect::kWrite));
  ASSIGN_OR_RETURN(const mvccpb::KeyValue total, GetKey(*client, kTotalKey));
  return LateWrite{late, total.value()};
}

// Alice reads the key. Bob changes it and changes it back. Returns whether Alice's compare-and-swap then succeeds.
Result<bool> SwapAfterAba(client::EtcdClient& client, etcdserverpb::Compare::CompareTarget target) {
  RETURN_IF_ERROR(PutKey(client, kOwnerKey, "A"));
  ASSIGN_OR_RETURN(const mvccpb::KeyValue read, GetKey(client, kOwnerKey));
  Narrate("Alice reads owner = A, at revision " + std::to_string(read.mod_revision()) +
          ". Bob changes it to B, and back to A.");
  RETURN_IF_ERROR(PutKey(client, kOwnerKey, "B"));
  RETURN_IF_ERROR(PutKey(client, kOwnerKey, "A"));

  etcdserverpb::TxnRequest swap;
  etcdserverpb::Compare& compare = *swap.add_compare();
  compare.set_key(kOwnerKey);
  compare.set_target(target);
  if (target == etcdserverpb::Compare::VALUE) {
    compare.set_value(read.value());
    Narrate("Alice writes C if the value is still A.");
  } else {
    compare.set_mod_revision(read.mod_revision());
    Narrate("Alice writes C if the key's revision is still " + std::to_string(read.mod_revision()) + ".");
  }
  etcdserverpb::PutRequest& put = *swap.add_success()->mutable_request_put();
  put.set_key(kOwnerKey);
  put.set_value("C");
  ASSIGN_OR_RETURN(const etcdserverpb::TxnResponse response, client.Txn(swap));
  return response.succeeded();
}

}  // namespace

Status ShowFencing(Demo& demo) {
  RETURN_IF_ERROR(demo.UseCluster());
  ASSIGN_OR_RETURN(const LateWrite unfenced, WriteAfterPause(demo, /*with_tokens=*/false));
  RETURN_IF_ERROR(Confirm(unfenced.total == "Alice's old total", "The lock alone did not help: Bob's write is lost."));

  Narrate("Now the lock guards the keys below billing/, and each write presents its fencing token.");
  v1::GuardRequest guard;
  guard.set_name(kLockName);
  guard.set_prefix("billing/");
  v1::GuardResponse guarded;
  RETURN_IF_ERROR(
      demo.Connect(0)->Invoke(client::path::kLocksGuard, guard, &guarded, client::EtcdClient::Effect::kWrite));
  ASSIGN_OR_RETURN(const LateWrite fenced, WriteAfterPause(demo, /*with_tokens=*/true));
  if (!fenced.status.ok()) Narrate("The store answers: " + fenced.status.message());
  return Confirm(!fenced.status.ok() && fenced.total == "Bob's new total",
                 "Her write is refused, and Bob's total stays.");
}

Status ShowAba(Demo& demo) {
  RETURN_IF_ERROR(demo.UseCluster());
  const auto client = demo.Connect(0);
  ASSIGN_OR_RETURN(const bool by_value, SwapAfterAba(*client, etcdserverpb::Compare::VALUE));
  RETURN_IF_ERROR(Confirm(by_value, "The swap succeeds, and Alice never learns of Bob's changes."));
  ASSIGN_OR_RETURN(const bool by_revision, SwapAfterAba(*client, etcdserverpb::Compare::MOD));
  return Confirm(!by_revision, "The swap fails, because a revision never repeats. Alice reads again.");
}

}  // namespace quorate::cli::demo
