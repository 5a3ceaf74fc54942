#include "frontend/etcd/transactions/transactions_service.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "env/posix/posix_clock.h"
#include "frontend/etcd/testing/auth_fixture.h"
#include "quorate/transactions.pb.h"
#include "txn/sql/names.h"
#include "txn/sql/retention.h"

namespace quorate::frontend::etcd {
namespace {

using quorate::v1::DecideResponse;
using quorate::v1::Transaction;

template <class Fixture>
class Transactions : public Fixture {
 protected:
  template <class Response>
  Result<Response> CallMethod(const std::string& method, const google::protobuf::MessageLite& request,
                              const std::string& token = "") {
    FakeCall call;
    if (!token.empty()) call.headers["token"] = token;
    const auto handler = this->frontend_.Open("/quorate.v1.Transactions/" + method, call);
    handler->OnMessage(request.SerializeAsString());
    if (!call.finished) handler->OnHalfClose();
    this->executor_.RunReady();
    handler->OnDone();
    if (!call.finished) return Status::Internal("no answer");
    if (!call.finished->ok()) return *call.finished;
    Response response;
    EXPECT_TRUE(response.ParseFromString(call.sent.front()));
    return response;
  }
  Result<Transaction> Begin(const std::string& id = "", const std::string& token = "") {
    quorate::v1::BeginRequest request;
    request.set_id(id);
    request.add_databases("stock");
    request.add_databases("orders");
    return this->template CallMethod<Transaction>("Begin", request, token);
  }
  // Builds a Decide request that sets `key` to `new_value` and reads it back, provided that its value is `expected`.
  static quorate::v1::DecideRequest Program(const std::string& id, const std::string& key, const std::string& expected,
                                            const std::string& new_value) {
    quorate::v1::DecideRequest request;
    request.set_id(id);
    etcdserverpb::Compare& compare = *request.add_compare();
    compare.set_key(key);
    compare.set_target(etcdserverpb::Compare::VALUE);
    compare.set_value(expected);
    request.add_success()->mutable_request_put()->set_key(key);
    request.mutable_success(0)->mutable_request_put()->set_value(new_value);
    request.add_success()->mutable_request_range()->set_key(key);
    return request;
  }
  std::string FreshId(std::uint64_t age_ms = 0) { return txn::MakeTransactionId(env::WallMs() - age_ms, ++ids_made_); }

 private:
  std::uint64_t ids_made_ = 0;
};

using TransactionsTest = Transactions<FrontendTest>;
using TransactionsAuthTest = Transactions<AuthFixture>;

TEST_F(TransactionsTest, DecideCommitsKeysExactlyOnce) {
  Put("balance", "10");
  const Result<Transaction> started = Begin();
  ASSERT_TRUE(started.ok()) << started.status().message();
  EXPECT_EQ(started->branches(0).database(), "orders");
  EXPECT_EQ(txn::ParsePostgresName(started->branches(0).postgresql_name())->transaction, started->id());
  EXPECT_EQ(started->outcome(), quorate::v1::OPEN);

  const auto program = Program(started->id(), "balance", "10", "9");
  const Result<DecideResponse> first = CallMethod<DecideResponse>("Decide", program);
  ASSERT_TRUE(first.ok()) << first.status().message();
  EXPECT_EQ(first->outcome(), quorate::v1::COMMIT);
  ASSERT_EQ(first->responses_size(), 2);
  EXPECT_EQ(first->responses(1).response_range().kvs(0).value(), "9");

  const Revision revision = backend_.machine().revision();
  const Result<DecideResponse> repeated = CallMethod<DecideResponse>("Decide", program);
  EXPECT_EQ(repeated->outcome(), quorate::v1::COMMIT);
  EXPECT_TRUE(repeated->repeated());
  EXPECT_EQ(backend_.machine().revision(), revision);

  quorate::v1::GetRequest get;
  get.set_id(started->id());
  EXPECT_EQ(CallMethod<Transaction>("Get", get)->outcome(), quorate::v1::COMMIT);
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(started->id(), "balance", "9", "8")).status().code(),
            StatusCode::kAlreadyExists);
}

TEST_F(TransactionsTest, FailedCompareAbortsTransaction) {
  Put("balance", "10");
  const std::string id = Begin()->id();
  const Result<DecideResponse> decided = CallMethod<DecideResponse>("Decide", Program(id, "balance", "11", "9"));
  ASSERT_TRUE(decided.ok()) << decided.status().message();
  EXPECT_EQ(decided->outcome(), quorate::v1::ABORT);
  EXPECT_TRUE(decided->compares_failed());
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(id, "balance", "10", "9"))->outcome(), quorate::v1::ABORT);
}

TEST_F(TransactionsTest, AbortIsFinalAndOpenTransactionsAreListed) {
  const std::string id = Begin()->id();
  const std::string other = Begin()->id();
  quorate::v1::AbortRequest abort;
  abort.set_id(id);
  abort.set_why("out of stock");
  EXPECT_EQ(CallMethod<DecideResponse>("Abort", abort)->outcome(), quorate::v1::ABORT);
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(id, "a", "", "1"))->outcome(), quorate::v1::ABORT);
  quorate::v1::ListRequest list;
  const auto open = CallMethod<quorate::v1::ListResponse>("List", list);
  ASSERT_EQ(open->transactions_size(), 1);
  EXPECT_EQ(open->transactions(0).id(), other);
  list.set_all(true);
  const auto all = CallMethod<quorate::v1::ListResponse>("List", list);
  ASSERT_EQ(all->transactions_size(), 2);
  list.set_limit(1);
  const auto page = CallMethod<quorate::v1::ListResponse>("List", list);
  ASSERT_EQ(page->transactions_size(), 1);
  EXPECT_TRUE(page->more());
  list.set_after(page->transactions(0).id());
  EXPECT_EQ(CallMethod<quorate::v1::ListResponse>("List", list)->transactions(0).id(), all->transactions(1).id());
}

TEST_F(TransactionsTest, BeginWithRetryAbortsOpenAttemptAndStartsNext) {
  quorate::v1::BeginRequest request;
  request.set_id(FreshId());
  request.add_databases("stock");
  request.set_retry(true);
  const auto first = CallMethod<Transaction>("Begin", request);
  const auto second = CallMethod<Transaction>("Begin", request);
  ASSERT_TRUE(first.ok() && second.ok());
  EXPECT_EQ(first->attempt(), 1);
  EXPECT_EQ(second->attempt(), 2);
  EXPECT_NE(first->branches(0).postgresql_name(), second->branches(0).postgresql_name());
  quorate::v1::DecideRequest decide = Program(request.id(), "a", "", "1");
  decide.clear_compare();
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", decide)->outcome(), quorate::v1::ABORT) << "the first attempt";
  decide.set_attempt(2);
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", decide)->outcome(), quorate::v1::COMMIT);
  EXPECT_EQ(CallMethod<Transaction>("Begin", request)->outcome(), quorate::v1::COMMIT) << "it has happened";
}

TEST_F(TransactionsTest, IdFromAClockThatIsOverAnHourAheadIsRefused) {
  constexpr std::uint64_t kHourMs = 3'600'000;
  const auto id_ahead_by = [](std::uint64_t ms) { return txn::MakeTransactionId(env::WallMs() + ms, 1); };
  EXPECT_TRUE(Begin(id_ahead_by(kHourMs / 2)).ok());
  EXPECT_EQ(Begin(id_ahead_by(2 * kHourMs)).status().code(), StatusCode::kInvalidArgument);
}

TEST_F(TransactionsTest, InvalidIdsAndWritesToLedgerKeysAreRefused) {
  EXPECT_EQ(Begin("my-order").status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Begin(FreshId(2 * txn::kIdAgeMaxMs)).status().code(), StatusCode::kFailedPrecondition);
  const std::string id = FreshId();
  ASSERT_TRUE(Begin(id).ok());
  // A client that could write ledger keys this way could forge outcomes.
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(id, "quorate/dtx/t/" + id + "/01/outcome", "", "abort"))
                .status()
                .code(),
            StatusCode::kInvalidArgument);
  quorate::v1::DecideRequest all = Program(id, "a", "", "1");
  all.add_success()->mutable_request_delete_range()->set_key("a");
  all.mutable_success(2)->mutable_request_delete_range()->set_range_end(std::string(1, '\0'));
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", all).status().code(), StatusCode::kInvalidArgument);
  // An unknown id is reported as expired, and gets no invented outcome.
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(FreshId(), "a", "", "1"))->outcome(), quorate::v1::EXPIRED);
}

TEST_F(TransactionsAuthTest, CallerNeedsPermissionForLedgerAndForItsOwnKeys) {
  const std::string ann = Token("ann");
  EXPECT_EQ(Begin().status().code(), StatusCode::kInvalidArgument) << "nobody";
  EXPECT_EQ(Begin("", ann).status().code(), StatusCode::kPermissionDenied);
  const std::string id = Begin("", Token("root"))->id();
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(id, "a/1", "", "1"), ann).status().code(),
            StatusCode::kPermissionDenied);
  Grant("anns", coord::Permission::Type::kReadWrite, "quorate/dtx/", "quorate/dtx0");
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", Program(id, "z", "", "1"), ann).status().code(),
            StatusCode::kPermissionDenied);
  quorate::v1::DecideRequest program = Program(id, "a/1", "", "1");
  program.clear_compare();
  EXPECT_EQ(CallMethod<DecideResponse>("Decide", program, ann)->outcome(), quorate::v1::COMMIT);
}

}  // namespace
}  // namespace quorate::frontend::etcd
