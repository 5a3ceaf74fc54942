#include "frontend/etcd/transactions/transactions_service.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/errors.h"
#include "quorate/transactions.pb.h"
#include "txn/proto/ledger_proto.h"
#include "txn/sql/names.h"
#include "txn/sql/retention.h"

namespace quorate::frontend::etcd {
namespace {

// The ledger's identity changes when the store is restored, and again when an operator accepts the restore.
constexpr int kStaleRetriesMax = 8;
constexpr std::int64_t kLimitMaxMs = 3'600'000;
constexpr std::size_t kDatabasesMax = 32;
constexpr std::int64_t kPageSize = 1'000;

// The base class of the RPC handlers. It receives one request, makes a sequence of KV calls, and sends one response.
template <class Request>
class LedgerRequest : public net::CallHandler {
 public:
  LedgerRequest(TransactionsService& service, net::ServerCall& call)
      : service_(service), caller_(std::make_shared<const Caller>(call)), reply_(call) {}

  void OnMessage(std::string_view message) final {
    if (std::exchange(received_, true) || !ParseRequest(message, &request_, reply_)) return;
    if (const Status status = Validate(); !status.ok()) return reply_.Fail(status);
    LoadIdentity();
  }
  void OnHalfClose() final {
    if (!received_) reply_.Fail(MissingRequest());
  }
  void OnDone() final {
    reply_.Abandon();
    kv_call_.reset();
  }

 protected:
  virtual Status Validate() = 0;
  virtual void Run() = 0;  // Called once identity() is known.

  // Returns this call's own copy, because another call may reset the service's cached identity at any time.
  const txn::LedgerIdentity& identity() const { return identity_; }
  // If true, the identity is read from the store, because another thread may have changed it since it was cached.
  virtual bool NeedsFreshIdentity() const { return false; }

  // Sends each KV transaction that `call` requests, and then runs `then`.
  void RunLedgerCall(std::shared_ptr<txn::LedgerCall> call, std::function<void()> then,
                     const quorate::v1::DecideRequest* program = nullptr) {
    const txn::StoreTransaction store_txn = call->next_request();
    Txn(dtx::ToTxn(store_txn, program),
        [this, store_txn, call, then = std::move(then), program](const etcdserverpb::TxnResponse& response) {
          header_ = response.header();
          last_txn_response_ = response;
          if (call->OnResponse(dtx::FromTxn(store_txn, response))) return RunLedgerCall(call, then, program);
          then();
        });
  }
  void Txn(const etcdserverpb::TxnRequest& request, std::function<void(const etcdserverpb::TxnResponse&)> then) {
    CallKv<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", request, std::move(then));
  }
  template <class Response>
  void CallKv(std::string_view path, const google::protobuf::MessageLite& request,
              std::function<void(const Response&)> then) {
    auto response = std::make_shared<Response>();
    kv_call_ = std::make_unique<LocalCall>(
        service_.executor(), service_.open(), caller_, path,
        LocalCall::Events{.on_message = [response](const std::string& message) { response->ParseFromString(message); },
                          .on_end =
                              [this, response, then = std::move(then)](const Status& status) {
                                if (!status.ok()) return reply_.Fail(status);
                                then(*response);
                              }});
    kv_call_->Ask(request);
  }
  // Reloads the identity and runs the request again. Called when the cached identity turns out to be stale.
  void RetryWithFreshIdentity() {
    service_.identity().reset();
    if (++stale_retries_ > kStaleRetriesMax)
      return reply_.Fail(Status::Unavailable("the ledger of transactions changes all the time"));
    LoadIdentity();
  }

  TransactionsService& service_;
  const std::shared_ptr<const Caller> caller_;
  Reply reply_;
  Request request_;
  etcdserverpb::ResponseHeader header_;  // From the last KV response.
  etcdserverpb::TxnResponse last_txn_response_;

 private:
  void LoadIdentity() {
    if (service_.identity() && !NeedsFreshIdentity()) {
      identity_ = *service_.identity();
      return Run();
    }
    auto identify = std::make_shared<txn::IdentifyCall>(service_.random().Next());
    RunLedgerCall(identify, [this, identify] {
      identity_ = identify->identity();
      service_.identity() = identity_;
      Run();
    });
  }

  txn::LedgerIdentity identity_;
  std::unique_ptr<LocalCall> kv_call_;
  bool received_ = false;
  int stale_retries_ = 0;
};

Status ValidateId(const std::string& id) {
  if (txn::IdTimeMs(id)) return Status::Ok();
  return Status::InvalidArgument(
      "a transaction's id is milliseconds since 1970, a dash and 1 to 22 letters or digits: "
      "1766327211123-4f2a9c");
}
Status ValidateIdAndAttempt(const std::string& id, std::uint32_t attempt) {
  if (attempt <= txn::kAttemptsMax) return ValidateId(id);
  return Status::InvalidArgument("attempt must be at most " + std::to_string(txn::kAttemptsMax));
}
std::uint32_t AttemptOf(std::uint32_t attempt) {
  return std::max(attempt, 1u);
}

class BeginCall final : public LedgerRequest<quorate::v1::BeginRequest> {
 public:
  using LedgerRequest::LedgerRequest;

 private:
  Status Validate() override {
    const std::uint64_t now = service_.now_ms();
    if (request_.id().empty()) request_.set_id(txn::MakeTransactionId(now, service_.random().Next()));
    if (Status status = ValidateId(request_.id()); !status.ok()) return status;
    RETURN_IF_ERROR(txn::CheckIdAge(request_.id(), now));
    if (request_.limit_ms() < 0 || request_.limit_ms() > kLimitMaxMs)
      return Status::InvalidArgument("limit_ms must be between 0 and " + std::to_string(kLimitMaxMs));
    databases_.assign(request_.databases().begin(), request_.databases().end());
    std::sort(databases_.begin(), databases_.end());
    databases_.erase(std::unique(databases_.begin(), databases_.end()), databases_.end());
    if (databases_.size() > kDatabasesMax)
      return Status::InvalidArgument("at most " + std::to_string(kDatabasesMax) + " databases take part");
    for (const std::string& name : databases_) {
      if (!txn::IsDatabaseName(name))
        return Status::InvalidArgument("a database's name is 1 to 32 letters, digits, '-', '_' or '.'");
    }
    return Status::Ok();
  }
  void Run() override {
    const std::uint64_t now = service_.now_ms();
    const std::uint64_t limit = request_.limit_ms() == 0 ? kTransactionLimitMs : std::uint64_t(request_.limit_ms());
    auto begin = std::make_shared<txn::BeginCall>(
        identity(), txn::BeginArguments{request_.id(), databases_, now, now + limit, request_.retry()});
    RunLedgerCall(begin, [this, begin] {
      if (begin->stale()) return RetryWithFreshIdentity();
      if (!begin->result().ok()) return reply_.Fail(begin->result().status());
      quorate::v1::Transaction response = dtx::ToTransaction(*begin->result(), identity().service);
      *response.mutable_header() = header_;
      reply_.Send(response);
    });
  }
  std::vector<std::string> databases_;
};

// The base class of Decide, Abort and Resolve.
template <class Request>
class DecidingCall : public LedgerRequest<Request> {
 public:
  using LedgerRequest<Request>::LedgerRequest;

 protected:
  void RunDecision(txn::DecideArguments arguments, const quorate::v1::DecideRequest* program) {
    arguments.now_ms = this->service_.now_ms();
    auto decide = std::make_shared<txn::DecideCall>(this->identity(), std::move(arguments));
    this->RunLedgerCall(
        decide,
        [this, decide, program] {
          if (decide->stale()) return this->RetryWithFreshIdentity();
          if (!decide->result().ok()) return this->reply_.Fail(decide->result().status());
          quorate::v1::DecideResponse response;
          *response.mutable_header() = this->header_;
          response.set_outcome(static_cast<quorate::v1::Outcome>(*decide->result()));
          response.set_repeated(decide->repeated());
          response.set_compares_failed(decide->compares_failed());
          if (program != nullptr && this->last_txn_response_.succeeded()) AddResponses(*program, &response);
          this->reply_.Send(response);
        },
        program);
  }

 private:
  // The application's operations are the last ones in the KV transaction.
  void AddResponses(const quorate::v1::DecideRequest& program, quorate::v1::DecideResponse* response) {
    const auto& responses = this->last_txn_response_.responses();
    for (int i = responses.size() - program.success_size(); i < responses.size(); ++i)
      *response->add_responses() = responses[i];
  }
};

class DecideCall final : public DecidingCall<quorate::v1::DecideRequest> {
 public:
  using DecidingCall::DecidingCall;

 private:
  Status Validate() override {
    const Status status = ValidateIdAndAttempt(request_.id(), request_.attempt());
    return status.ok() ? dtx::ValidateUserRequest(request_) : status;
  }
  void Run() override {
    RunDecision({.id = request_.id(),
                 .attempt = AttemptOf(request_.attempt()),
                 .requested = txn::Outcome::kCommit,
                 .with_client_txn = true,
                 .digest = dtx::Digest(request_)},
                &request_);
  }
};

class AbortCall final : public DecidingCall<quorate::v1::AbortRequest> {
 public:
  using DecidingCall::DecidingCall;

 private:
  Status Validate() override { return ValidateIdAndAttempt(request_.id(), request_.attempt()); }
  void Run() override {
    RunDecision({.id = request_.id(),
                 .attempt = AttemptOf(request_.attempt()),
                 .requested = txn::Outcome::kAbort,
                 .reason = request_.why().empty() ? "its program said so" : request_.why().substr(0, 1'000)},
                nullptr);
  }
};

class ResolveCall final : public DecidingCall<quorate::v1::ResolveRequest> {
 public:
  using DecidingCall::DecidingCall;

 private:
  Status Validate() override {
    if (request_.accept_restored()) return Status::Ok();
    if (request_.outcome() != quorate::v1::COMMIT && request_.outcome() != quorate::v1::ABORT)
      return Status::InvalidArgument("outcome is COMMIT or ABORT");
    if (request_.who().empty() || request_.why().empty())
      return Status::InvalidArgument("who decides, and why, is recorded: both are wanted");
    return ValidateIdAndAttempt(request_.id(), request_.attempt());
  }
  void Run() override {
    if (!request_.accept_restored()) {
      return RunDecision(
          {.id = request_.id(),
           .attempt = AttemptOf(request_.attempt()),
           .requested = request_.outcome() == quorate::v1::COMMIT ? txn::Outcome::kCommit : txn::Outcome::kAbort,
           .reason = request_.who().substr(0, 200) + ": " + request_.why().substr(0, 1'000),
           .by_operator = true},
          nullptr);
    }
    Txn(dtx::ToTxn(txn::AcceptRestored(identity()), nullptr), [this](const etcdserverpb::TxnResponse& response) {
      if (!response.succeeded()) return RetryWithFreshIdentity();
      service_.identity().reset();
      quorate::v1::DecideResponse decide_response;
      *decide_response.mutable_header() = response.header();
      reply_.Send(decide_response);
    });
  }
};

// Reads ranges of the ledger.
template <class Request>
class ReadingCall : public LedgerRequest<Request> {
 public:
  using LedgerRequest<Request>::LedgerRequest;

 protected:
  void Read(const txn::KeyRange& range, std::int64_t limit,
            std::function<void(const txn::StoreResponse&, bool more)> then) {
    etcdserverpb::RangeRequest request;
    request.set_key(range.first);
    request.set_range_end(range.end);
    request.set_limit(limit);
    this->template CallKv<etcdserverpb::RangeResponse>(
        "/etcdserverpb.KV/Range", request, [this, then = std::move(then)](const etcdserverpb::RangeResponse& response) {
          this->header_ = response.header();
          txn::StoreResponse found;
          dtx::AddRange(response, &found);
          then(found, response.more());
        });
  }
};

class GetCall final : public ReadingCall<quorate::v1::GetRequest> {
 public:
  using ReadingCall::ReadingCall;

 private:
  Status Validate() override { return ValidateId(request_.id()); }
  void Run() override {
    Read(txn::EntryRangeOf(request_.id()), 0, [this](const txn::StoreResponse& found, bool) {
      const std::vector<txn::Entry> attempts = txn::ParseEntries(found.values);
      quorate::v1::Transaction response;
      if (attempts.empty()) {
        response.set_id(request_.id());
        response.set_outcome(quorate::v1::EXPIRED);
      } else {
        response = dtx::ToTransaction(attempts.back(), identity().service);
      }
      *response.mutable_header() = header_;
      reply_.Send(response);
    });
  }
};

class ListCall final : public ReadingCall<quorate::v1::ListRequest> {
 public:
  using ReadingCall::ReadingCall;

 private:
  bool NeedsFreshIdentity() const override { return true; }
  Status Validate() override { return request_.after().empty() ? Status::Ok() : ValidateId(request_.after()); }
  void Run() override {
    limit_ = request_.limit() <= 0 ? kPageSize : std::min(request_.limit(), kPageSize);
    response_.set_restored(identity().restore_revision != 0);
    if (request_.all()) {
      // An entry has up to three keys. Read one extra entry, so that the page can end with a complete one.
      return Read(txn::AllEntriesRange(request_.after()), 3 * limit_ + 3,
                  [this](const txn::StoreResponse& found, bool more) { Send(txn::ParseEntries(found.values), more); });
    }
    Read(txn::OpenEntriesRange(request_.after()), limit_, [this](const txn::StoreResponse& found, bool more) {
      const auto open = txn::ParseOpenKeys(found.values);
      if (open.empty()) return Send({}, false);
      txn::StoreTransaction read;
      for (const auto& [id, attempt] : open) read.reads.push_back(txn::EntryRangeOf(id));
      ReadEach(read.reads, 0, more);
    });
  }
  void ReadEach(std::vector<txn::KeyRange> ranges, std::size_t index, bool more) {
    if (index == ranges.size()) return Send(std::move(entries_), more);
    const txn::KeyRange range = ranges[index];
    Read(range, 0, [this, ranges = std::move(ranges), index, more](const txn::StoreResponse& found, bool) mutable {
      for (txn::Entry& entry : txn::ParseEntries(found.values)) {
        if (entry.outcome == txn::Outcome::kOpen) entries_.push_back(std::move(entry));
      }
      ReadEach(std::move(ranges), index + 1, more);
    });
  }
  void Send(std::vector<txn::Entry> entries, bool more) {
    if (entries.size() > static_cast<std::size_t>(limit_)) {
      entries.resize(static_cast<std::size_t>(limit_));
      more = true;
    } else if (more && request_.all() && entries.size() > 1) {
      entries.pop_back();  // Its remaining keys may be on the next page.
    }
    for (const txn::Entry& entry : entries)
      *response_.add_transactions() = dtx::ToTransaction(entry, identity().service);
    response_.set_more(more);
    *response_.mutable_header() = header_;
    reply_.Send(response_);
  }
  std::int64_t limit_ = kPageSize;
  std::vector<txn::Entry> entries_;
  quorate::v1::ListResponse response_;
};

}  // namespace

TransactionsService::TransactionsService(env::Executor& executor, env::Random& random, OpenCall open,
                                         std::function<std::uint64_t()> wall_ms)
    : executor_(executor), random_(random), open_(std::move(open)), wall_ms_(std::move(wall_ms)) {}

std::unique_ptr<net::CallHandler> TransactionsService::Open(std::string_view path, net::ServerCall& call) {
  constexpr std::string_view kService = "/quorate.v1.Transactions/";
  if (!path.starts_with(kService)) return nullptr;
  const std::string_view method = path.substr(kService.size());
  if (method == "Begin") return OpenBegin(call);
  if (method == "Decide") return OpenDecide(call);
  if (method == "Abort") return OpenAbort(call);
  if (method == "Get") return OpenGet(call);
  if (method == "List") return OpenList(call);
  if (method == "Resolve") return OpenResolve(call);
  return nullptr;
}

std::unique_ptr<net::CallHandler> TransactionsService::OpenBegin(net::ServerCall& call) {
  return std::make_unique<BeginCall>(*this, call);
}
std::unique_ptr<net::CallHandler> TransactionsService::OpenDecide(net::ServerCall& call) {
  return std::make_unique<DecideCall>(*this, call);
}
std::unique_ptr<net::CallHandler> TransactionsService::OpenAbort(net::ServerCall& call) {
  return std::make_unique<AbortCall>(*this, call);
}
std::unique_ptr<net::CallHandler> TransactionsService::OpenGet(net::ServerCall& call) {
  return std::make_unique<GetCall>(*this, call);
}
std::unique_ptr<net::CallHandler> TransactionsService::OpenList(net::ServerCall& call) {
  return std::make_unique<ListCall>(*this, call);
}
std::unique_ptr<net::CallHandler> TransactionsService::OpenResolve(net::ServerCall& call) {
  return std::make_unique<ResolveCall>(*this, call);
}

}  // namespace quorate::frontend::etcd
