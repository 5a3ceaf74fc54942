#include <gtest/gtest.h>
#include <quorate/client.h>
#include <quorate/locks.h>
#include <quorate/transaction.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <boost/asio/ip/tcp.hpp>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "client/paths.h"
#include "env/posix/tls_testing.h"
#include "etcd/rpc.pb.h"
#include "net/server/test_server.h"
#include "quorate/locks.pb.h"

// Tests the client library against fake members: failover, cancellation, authentication, watches, leases and locks.
namespace quorate {
namespace {

using namespace std::chrono_literals;

constexpr auto kLongTimeout = 60s;  // Never reached in a passing test.

template <class Message>
Message Parse(std::string_view bytes) {
  Message message;
  CHECK(message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
  return message;
}

// A fake member with one configurable responder per method. A call without a responder hangs. Once the server runs,
// access the member only on the server's thread.
struct FakeMember : net::GrpcService {
  using Responder = std::function<void(std::string_view message, net::ServerCall& call)>;

  class Handler : public net::CallHandler {
   public:
    Handler(FakeMember& member, std::string_view path, net::ServerCall& call)
        : member_(member), path_(path), call_(call) {
      ++member_.open_calls;
    }
    void OnMessage(std::string_view message) override {
      ++member_.request_counts[path_];
      member_.tokens.push_back(call_.metadata("token").value_or(""));
      if (const auto found = member_.responders.find(path_); found != member_.responders.end()) {
        found->second(message, call_);
      }
    }
    void OnHalfClose() override {}
    void OnDone() override { --member_.open_calls; }

   private:
    FakeMember& member_;
    const std::string path_;
    net::ServerCall& call_;
  };

  std::unique_ptr<net::CallHandler> Open(std::string_view path, net::ServerCall& call) override {
    return std::make_unique<Handler>(*this, path, call);
  }

  void On(std::string_view path, Responder responder) { responders[std::string(path)] = std::move(responder); }
  // Answers every call to `path` with `response`.
  template <class Response>
  void AlwaysRespond(std::string_view path, const Response& response) {
    On(path, [bytes = response.SerializeAsString()](std::string_view, net::ServerCall& call) {
      call.Send(bytes);
      call.Finish(Status::Ok());
    });
  }

  std::map<std::string, Responder> responders;
  std::map<std::string, int, std::less<>> request_counts;
  std::vector<std::string> tokens;
  int open_calls = 0;
};

etcdserverpb::PutResponse PutAt(std::int64_t revision) {
  etcdserverpb::PutResponse response;
  response.mutable_header()->set_revision(revision);
  return response;
}

std::string DeadAddress() {
  boost::asio::io_context context;
  boost::asio::ip::tcp::acceptor acceptor(context, {boost::asio::ip::make_address("127.0.0.1"), 0});
  return "127.0.0.1:" + std::to_string(acceptor.local_endpoint().port());
}

// A request reports a connection error at its timeout only if a connection attempt has failed by then. That time
// depends on the machine, so retry with growing timeouts.
Reply<Written> PutUntilErrorIsKnown(Client& client) {
  for (auto timeout = 50ms;; timeout *= 2) {
    Reply<Written> put = client.Do(Put{"key"}, {.timeout = timeout});
    if (put.ok() || put.error().code != ErrorCode::kDeadlineExceeded || timeout > kLongTimeout) return put;
  }
}

TEST(ClientLibrary, RequestFailsOverWhenMemberIsUnreachable) {
  FakeMember member;
  member.AlwaysRespond(client::path::kPut, PutAt(7));
  net::TestServer server(&member);
  Client client(DeadAddress() + "," + server.address());
  EXPECT_EQ(client.Put("key", "value").value().revision, 7);
  EXPECT_EQ(client.Async(Put{"key"}).get().value().revision, 7);
  std::promise<std::int64_t> result;
  client.Start(Put{"key"}, [&result](Reply<Written> written) { result.set_value(written->revision); });
  EXPECT_EQ(result.get_future().get(), 7);
}

TEST(ClientLibrary, NoReachableMemberReturnsConnectError) {
  const std::string dead_address = DeadAddress();
  Client client(dead_address);
  const Reply<Written> put = PutUntilErrorIsKnown(client);
  ASSERT_FALSE(put.ok());
  EXPECT_EQ(put.error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(put.error().text, "connect: " + dead_address + ": Connection refused");
  EXPECT_FALSE(put.error().may_have_happened);
  EXPECT_THROW((void)put.value(), Failure);
}

TEST(ClientLibrary, InvalidClientOptionsFailEveryRequest) {
  const Reply<Found> get = Client("host:port").Get("key");
  ASSERT_FALSE(get.ok());
  EXPECT_EQ(get.error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(get.error().text, "endpoint \"host:port\": expected host:port");
  ClientOptions options;
  options.tls.ca_file = "/nowhere/ca.pem";
  Client client("127.0.0.1:1", options);
  EXPECT_NE(client.Get("key").error().text.find("/nowhere/ca.pem"), std::string::npos);
  Watcher watcher = client.Watch({"key"});
  EXPECT_EQ(watcher.Next().error().code, ErrorCode::kInvalidArgument);
}

TEST(ClientLibrary, LostConnectionRetriesReadButNotInFlightWrite) {
  for (const bool reads : {true, false}) {
    FakeMember dying;
    net::TestServer first(&dying);
    FakeMember other;
    other.AlwaysRespond(client::path::kPut, PutAt(7));
    other.AlwaysRespond(client::path::kRange, etcdserverpb::RangeResponse());
    net::TestServer second(&other);
    Client client(first.address() + "," + second.address(), {.timeout = kLongTimeout});
    std::future<Reply<Found>> get;
    std::future<Reply<Written>> put;
    if (reads) get = client.Async(Get{"key"});
    if (!reads) put = client.Async(Put{"key"});
    const std::string_view path = reads ? client::path::kRange : client::path::kPut;
    ASSERT_TRUE(first.Eventually([&] { return dying.request_counts.contains(path); }));
    first.Run([&] { first.listener().Close(); });
    if (reads) {
      EXPECT_TRUE(get.get().ok());
      continue;
    }
    const Reply<Written> written = put.get();
    ASSERT_FALSE(written.ok());
    EXPECT_EQ(written.error().code, ErrorCode::kUnavailable);
    EXPECT_TRUE(written.error().may_have_happened);
    EXPECT_FALSE(second.Run([&] { return other.request_counts.contains(path); }));
    EXPECT_TRUE(client.Put("key", "value").ok());  // A new write goes to the other member.
  }
}

TEST(ClientLibrary, ReadFailsOverWhenMemberHasNoLeader) {
  FakeMember leaderless;
  leaderless.On(client::path::kRange, [](std::string_view, net::ServerCall& call) {
    call.Finish(Status::Unavailable("etcdserver: no leader"));
  });
  net::TestServer first(&leaderless);
  FakeMember healthy;
  healthy.AlwaysRespond(client::path::kRange, etcdserverpb::RangeResponse());
  net::TestServer second(&healthy);
  Client client(first.address() + "," + second.address(), {.timeout = kLongTimeout});
  EXPECT_TRUE(client.Get("key").ok());
}

TEST(ClientLibrary, ReadFailsOverWhenMemberStopsResponding) {
  FakeMember hanging;
  net::TestServer first(&hanging);
  FakeMember other;
  other.AlwaysRespond(client::path::kRange, etcdserverpb::RangeResponse());
  net::TestServer second(&other);
  Client client(first.address() + "," + second.address(), {.timeout = kLongTimeout, .connect_timeout = 100ms});
  EXPECT_TRUE(client.Get("key").ok());
}

TEST(ClientLibrary, HangingRequestEndsOnTimeoutOrCancellation) {
  FakeMember hanging;
  net::TestServer server(&hanging);
  Client client(server.address(), {.timeout = kLongTimeout});
  std::stop_source stop;
  auto put = client.Async(Put{"key"}, {.stop = stop.get_token()});
  ASSERT_TRUE(server.Eventually([&] { return hanging.open_calls == 1; }));
  stop.request_stop();
  const Reply<Written> stopped = put.get();
  EXPECT_EQ(stopped.error().code, ErrorCode::kCancelled);
  EXPECT_TRUE(stopped.error().may_have_happened);
  EXPECT_TRUE(server.Eventually([&] { return hanging.open_calls == 0; }));  // The server sees the cancellation.
  EXPECT_EQ(client.Do(Put{"key"}, {.timeout = 50ms}).error().code, ErrorCode::kDeadlineExceeded);
}

TEST(ClientLibrary, DestroyingClientCancelsOpenRequestsAndWatches) {
  FakeMember hanging;
  net::TestServer server(&hanging);
  std::future<Reply<Found>> get;
  std::optional<Watcher> watcher;
  {
    Client client(server.address(), {.timeout = kLongTimeout});
    get = client.Async(Get{"key"});
    watcher.emplace(client.Watch({"key"}));
    ASSERT_TRUE(server.Eventually([&] { return hanging.open_calls == 2; }));
  }
  EXPECT_EQ(get.get().error().code, ErrorCode::kCancelled);
  EXPECT_EQ(watcher->Next().error().code, ErrorCode::kCancelled);
}

TEST(ClientLibrary, CallbackMayDestroyClientButNotMakeBlockingCalls) {
  FakeMember member;
  member.AlwaysRespond(client::path::kRange, etcdserverpb::RangeResponse());
  net::TestServer server(&member);
  auto client = std::make_unique<Client>(server.address());
  std::promise<Error> waited;
  std::promise<void> started;
  client->Start(Get{"key"}, [&](const Reply<Found>&) {
    started.get_future().wait();  // The client must not be destroyed while Start is still running.
    const Error error = client->Get("key").error();
    client = nullptr;
    waited.set_value(error);
  });
  started.set_value();
  EXPECT_EQ(waited.get_future().get().code, ErrorCode::kFailedPrecondition);
}

TEST(ClientLibrary, RequestInForkedChildFailsWithFailedPrecondition) {
  Client client(DeadAddress());
  const pid_t child = ::fork();
  if (child == 0) ::_exit(client.Get("key").error().code == ErrorCode::kFailedPrecondition ? 0 : 1);
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST(ClientLibrary, AForkedChildDoesNotRepeatItsParentsTransactionIds) {
  const auto random_part_of_next_id = [] {
    Client client(DeadAddress());
    const Reply<Transaction> transaction = Transaction::Begin(client, {});
    const std::string& id = transaction->id();
    return id.substr(id.find('-'));
  };
  random_part_of_next_id();  // Any generator is seeded before the fork.
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);
  const pid_t child = ::fork();
  const std::string own = random_part_of_next_id();
  if (child == 0) ::_exit(::write(ends[1], own.data(), own.size()) < 0 ? 1 : 0);
  ::close(ends[1]);
  char of_child[32] = {};
  EXPECT_GT(::read(ends[0], of_child, sizeof of_child - 1), 0);
  ::close(ends[0]);
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  EXPECT_NE(own, of_child);
}

TEST(ClientLibrary, ScanHalvesAPageThatIsTooLargeAndKeepsItsRevision) {
  FakeMember member;
  member.AlwaysRespond(client::path::kWatch, etcdserverpb::WatchResponse());
  member.On(client::path::kRange, [](std::string_view message, net::ServerCall& call) {
    const auto request = Parse<etcdserverpb::RangeRequest>(message);
    if (request.limit() > 250)
      return call.Finish(Status::ResourceExhausted("quorate: the answer has more than 64 MiB"));
    const bool is_first = request.key() == "k/";
    etcdserverpb::RangeResponse page;
    page.mutable_header()->set_revision(is_first ? 7 : 9);
    page.set_more(is_first);
    page.add_kvs()->set_key("k/" + std::to_string(request.limit()) + "@" + std::to_string(request.revision()));
    call.Send(page.SerializeAsString());
    call.Finish(Status::Ok());
  });
  net::TestServer server(&member);
  Client client(server.address(), {.timeout = kLongTimeout});

  std::vector<std::string> keys;
  for (const KeyValue& item : client.Scan("k/")) keys.push_back(item.key);
  EXPECT_EQ(keys, (std::vector<std::string>{"k/250@0", "k/250@7"}));
}

TEST(ClientLibrary, RejectedAuthTokenTriggersReauthentication) {
  FakeMember member;
  int tokens_issued = 0;
  member.On(client::path::kAuthenticate, [&tokens_issued](std::string_view message, net::ServerCall& call) {
    const auto request = Parse<etcdserverpb::AuthenticateRequest>(message);
    if (request.password() != "secret") {
      return call.Finish(Status::InvalidArgument("etcdserver: authentication failed, invalid user ID or password"));
    }
    etcdserverpb::AuthenticateResponse response;
    response.set_token("token " + std::to_string(++tokens_issued));
    call.Send(response.SerializeAsString());
    call.Finish(Status::Ok());
  });
  member.On(client::path::kPut, [](std::string_view, net::ServerCall& call) {
    if (call.metadata("token") != "token 2") {
      return call.Finish({StatusCode::kUnauthenticated, "etcdserver: invalid auth token"});
    }
    call.Send(PutAt(7).SerializeAsString());
    call.Finish(Status::Ok());
  });
  net::TestServer server(&member);
  Client client(server.address(), {.user = "ann", .password = "secret", .timeout = kLongTimeout});
  EXPECT_EQ(client.Put("key", "value").value().revision, 7);
  Client bad_password_client(server.address(), {.user = "ann", .password = "guess", .timeout = kLongTimeout});
  const Reply<Written> refused = bad_password_client.Put("key", "value");
  EXPECT_EQ(refused.error().code, ErrorCode::kInvalidArgument);
  EXPECT_FALSE(refused.error().may_have_happened);
}

TEST(ClientLibrary, TlsAcceptsTrustedServerAndRejectsUnknownCa) {
  env::TestFolder folder;
  env::TestCa ca("ca");
  ca.WriteTo(folder.File("ca.pem"));
  ca.Issue("member", folder.File("member.pem"), folder.File("member.key"));
  ca.Issue("ann", folder.File("ann.pem"), folder.File("ann.key"));
  env::TlsOptions server_tls;
  server_tls.certificate_file = folder.File("member.pem");
  server_tls.key_file = folder.File("member.key");
  server_tls.ca_file = folder.File("ca.pem");
  server_tls.client_cert_auth = server_tls.http = true;
  FakeMember member;
  member.AlwaysRespond(client::path::kPut, PutAt(7));
  net::TestServer server(&member, nullptr, {}, env::TlsContext::Open(server_tls).value());
  ClientOptions options;
  options.tls.ca_file = server_tls.ca_file;
  options.tls.certificate_file = folder.File("ann.pem");
  options.tls.key_file = folder.File("ann.key");
  EXPECT_EQ(Client("https://" + server.address(), options).Put("key", "value").value().revision, 7);
  env::TestCa("another").WriteTo(folder.File("ca.pem"));
  Client wrong_ca_client(server.address(), options);
  const Reply<Written> refused = PutUntilErrorIsKnown(wrong_ca_client);
  EXPECT_NE(refused.error().text.find("certificate"), std::string::npos) << refused.error().text;
}

// ---- Watches

etcdserverpb::WatchResponse EventAt(std::int64_t revision) {
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(revision);
  auto* const event = response.add_events();
  event->mutable_kv()->set_key("key");
  event->mutable_kv()->set_mod_revision(revision);
  return response;
}

// Makes `member` accept a watch, record its start revision in `starts`, and send `events` events. If `goes_down` is
// true, the stream then fails.
void ServeWatch(FakeMember& member, std::vector<std::int64_t>* starts, int events, bool goes_down) {
  member.On(client::path::kWatch, [=](std::string_view message, net::ServerCall& call) {
    const std::int64_t start = Parse<etcdserverpb::WatchRequest>(message).create_request().start_revision();
    starts->push_back(start);
    etcdserverpb::WatchResponse created;
    created.set_created(true);
    created.mutable_header()->set_revision(10);
    call.Send(created.SerializeAsString());
    for (int i = 0; i < events; ++i) call.Send(EventAt((start == 0 ? 11 : start) + i).SerializeAsString());
    if (goes_down) call.Finish(Status::Unavailable("going down"));
  });
}

TEST(ClientLibrary, WatchResumesAfterLastEventOnFailover) {
  std::vector<std::int64_t> starts;
  FakeMember dying;
  ServeWatch(dying, &starts, 2, true);
  net::TestServer first(&dying);
  FakeMember other;
  ServeWatch(other, &starts, 1, false);
  net::TestServer second(&other);
  Client client(first.address() + "," + second.address());
  Watcher watcher = client.Watch({"key"});
  std::vector<std::int64_t> seen;
  while (seen.size() < 3) seen.push_back(watcher.Next().value().events.at(0).item.mod_revision);
  EXPECT_EQ(seen, (std::vector<std::int64_t>{11, 12, 13}));
  EXPECT_EQ(starts, (std::vector<std::int64_t>{0, 13}));
  EXPECT_EQ(watcher.Next(1ms).error().code, ErrorCode::kDeadlineExceeded);
}

TEST(ClientLibrary, IdleWatchResumesAfterProgressNotificationOnFailover) {
  std::vector<std::int64_t> starts;
  FakeMember dying;
  dying.On(client::path::kWatch, [](std::string_view, net::ServerCall& call) {
    etcdserverpb::WatchResponse progress;
    progress.mutable_header()->set_revision(500);
    call.Send(progress.SerializeAsString());
    call.Finish(Status::Unavailable("going down"));
  });
  net::TestServer first(&dying);
  FakeMember other;
  ServeWatch(other, &starts, 1, false);
  net::TestServer second(&other);
  Client client(first.address() + "," + second.address());
  std::promise<std::int64_t> result;
  const Watcher watcher = client.Watch({"key", 5}, [&result](const Reply<Changes>& changes) {
    result.set_value(changes->events.at(0).item.mod_revision);
  });
  EXPECT_EQ(result.get_future().get(), 501);
}

TEST(ClientLibrary, CompactedWatchReturnsOutOfRangeWithCompactRevision) {
  FakeMember member;
  member.On(client::path::kWatch, [](std::string_view, net::ServerCall& call) {
    etcdserverpb::WatchResponse canceled;
    canceled.set_canceled(true);
    canceled.set_compact_revision(90);
    call.Send(canceled.SerializeAsString());
  });
  net::TestServer server(&member);
  Client client(server.address());
  Watcher watcher = client.Watch({"key", 5});
  for (int i = 0; i < 2; ++i) {  // Later calls return the same error.
    const Reply<Changes> end = watcher.Next();
    EXPECT_EQ(end.error().code, ErrorCode::kOutOfRange);
    EXPECT_EQ(end.error().compacted_revision, 90);
  }
}

// ---- Leases

TEST(ClientLibrary, LeaseIsRenewedUntilServerReportsItExpired) {
  FakeMember member;
  etcdserverpb::LeaseGrantResponse granted;
  granted.set_id(5);
  granted.set_ttl(6);
  member.AlwaysRespond(client::path::kLeaseGrant, granted);
  int renewals = 0;
  member.On(client::path::kLeaseKeepAlive, [&renewals](std::string_view message, net::ServerCall& call) {
    etcdserverpb::LeaseKeepAliveResponse response;
    response.set_id(Parse<etcdserverpb::LeaseKeepAliveRequest>(message).id());
    response.set_ttl(++renewals < 3 ? 6 : 0);
    call.Send(response.SerializeAsString());
    call.Finish(Status::Ok());
  });
  net::TestServer server(&member);
  Client client(server.address(), {.timeout = kLongTimeout});
  Lease lease = client.Do(KeepLease{6s}).value();
  EXPECT_EQ(lease.id(), 5);
  std::promise<void> result;
  const std::stop_callback on_lost(lease.lost(), [&result] { result.set_value(); });
  result.get_future().wait();
  EXPECT_EQ(server.Run([&] { return renewals; }), 3);
}

TEST(ClientLibrary, KeptLeaseIsGrantedByNextMemberIfMemberFailsDuringGrant) {
  FakeMember dying;
  net::TestServer first(&dying);
  FakeMember other;
  etcdserverpb::LeaseGrantResponse granted;
  granted.set_id(5);
  granted.set_ttl(600);
  other.AlwaysRespond(client::path::kLeaseGrant, granted);
  other.AlwaysRespond(client::path::kLeaseRevoke, etcdserverpb::LeaseRevokeResponse());
  net::TestServer second(&other);
  Client client(first.address() + "," + second.address(), {.timeout = kLongTimeout});

  std::future<Reply<Lease>> lease = client.Async(KeepLease{600s});
  ASSERT_TRUE(first.Eventually([&] { return dying.request_counts.contains(client::path::kLeaseGrant); }));
  first.Run([&] { first.listener().Close(); });

  EXPECT_EQ(lease.get().value().id(), 5);
}

TEST(ClientLibrary, DestroyingLeaseOrClientRevokesLeases) {
  FakeMember member;
  etcdserverpb::LeaseGrantResponse granted;
  granted.set_id(5);
  granted.set_ttl(60);
  member.AlwaysRespond(client::path::kLeaseGrant, granted);
  member.AlwaysRespond(client::path::kLeaseRevoke, etcdserverpb::LeaseRevokeResponse());
  net::TestServer server(&member);
  const auto revoked = [&] {
    return server.Run([&] { return member.request_counts[std::string(client::path::kLeaseRevoke)]; });
  };
  Client client(server.address(), {.timeout = kLongTimeout});
  { const Lease lease = client.Do(KeepLease{60s}).value(); }
  EXPECT_EQ(revoked(), 1);
  // Destroying the client must remove its waiters from the lock queue, or other clients would wait behind them.
  constexpr int kWaiters = 50;  // Many, because shutdown ends operations in an arbitrary order.
  {
    Client waiting(server.address(), {.timeout = kLongTimeout});
    for (int i = 0; i < kWaiters; ++i) (void)waiting.Async(Acquire{"lock"});
    ASSERT_TRUE(server.Eventually([&] { return member.request_counts[std::string(client::path::kTxn)] == kWaiters; }));
  }
  EXPECT_EQ(revoked(), 1 + kWaiters);
}

// Grants every lock, with the call number as the ticket. Renewals get no response.
struct FakeLockMember : FakeMember {
  FakeLockMember() {
    etcdserverpb::LeaseGrantResponse lease;
    lease.set_id(5);
    AlwaysRespond(client::path::kLeaseGrant, lease);
    AlwaysRespond(client::path::kRange, etcdserverpb::RangeResponse());
    AlwaysRespond(client::path::kLocksRelease, v1::ReleaseResponse());
    On(client::path::kLocksAcquire, [](std::string_view message, net::ServerCall& call) {
      v1::TicketResponse response;
      response.mutable_ticket()->set_ticket(Parse<v1::AcquireRequest>(message).call());
      response.mutable_ticket()->set_token(100 + response.ticket().ticket());
      call.Send(response.SerializeAsString());
      call.Finish(Status::Ok());
    });
  }
  void FailOnce(std::string_view path, const Status& status) {
    On(path, [status, responder = responders[std::string(path)], failed = false](std::string_view message,
                                                                                 net::ServerCall& call) mutable {
      if (!std::exchange(failed, true)) return call.Finish(status);
      responder(message, call);
    });
  }
};

TEST(ClientLibrary, AcquireRetryKeepsCallNumberAndFailedReleaseCanBeRetried) {
  FakeLockMember member;
  member.FailOnce(client::path::kLocksAcquire, Status::Unavailable("no leader"));
  member.FailOnce(client::path::kLocksRelease, Status::Internal("lost"));
  net::TestServer server(&member);
  Client client(server.address(), {.timeout = kLongTimeout});
  const Mutex mutex(client, "a", {.ttl = 1h});
  Grant grant = mutex.Lock().value();
  EXPECT_EQ(grant.token().number, 101);
  EXPECT_FALSE(grant.Release().ok());
  EXPECT_EQ(grant.state(), Grant::State::kReleased) << "it may have happened";
  const Grant second_grant = mutex.Lock().value();
  EXPECT_EQ(second_grant.token().number, 101) << "in a new lease, whose renewals do not keep the first";
  EXPECT_TRUE(grant.Release().ok());
  EXPECT_EQ(mutex.Lock().value().token().number, 102) << "the first lease serves again";
}

TEST(ClientLibrary, UnansweredLockRenewalMovesOtherCallsToNextMember) {
  FakeLockMember silent;
  silent.responders.erase(std::string(client::path::kRange));
  FakeLockMember other;
  other.AlwaysRespond(client::path::kLocksRenew, v1::TicketResponse());
  net::TestServer first(&silent);
  net::TestServer second(&other);
  Client client(first.address() + "," + second.address(), {.timeout = kLongTimeout});
  const Grant grant = Mutex(client, "a", {.ttl = 4s}).Lock().value();
  EXPECT_TRUE(client.Get("key").ok());
}

TEST(ClientLibrary, InDoubtLockCountsTtlFromSendTimeOfSuccessfulRenewal) {
  std::atomic<bool> doubted = false;
  FakeLockMember member;
  member.On(client::path::kLocksRenew, [&](std::string_view, net::ServerCall& call) {
    if (!doubted) return;
    std::this_thread::sleep_for(100ms);
    call.Send("");
    call.Finish(Status::Ok());
  });
  net::TestServer server(&member);
  std::promise<void> confirmed;
  Client client(server.address(), {.timeout = kLongTimeout});
  const LockOptions options{
      .ttl = 6s, .on_in_doubt = [&] { doubted = true; }, .on_confirmed = [&] { confirmed.set_value(); }};
  const Grant grant = Mutex(client, "a", options).Lock().value();
  ASSERT_EQ(confirmed.get_future().wait_for(kLongTimeout), std::future_status::ready);
  EXPECT_LE(grant.left(), 5400ms - 100ms);
  EXPECT_FALSE(grant.lost().stop_requested());
}

}  // namespace
}  // namespace quorate
