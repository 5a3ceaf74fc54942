#include "client/ledger/ledger_client.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "dtx/host.h"
#include "dtx/wire.h"

namespace quorate::client {
namespace {
constexpr int kStaleMax = 8;
constexpr std::size_t kReadsTogether = 100;  // etcd takes 128 operations in a transaction
const Status& Restless() {
  static const Status& status = *new Status(Status::Unavailable("the ledger of transactions changes all the time"));
  return status;
}
}  // namespace

Status LedgerClient::Run(txn::LedgerCall* call, const quorate::v1::DecideRequest* program) {
  for (;;) {
    const txn::StoreTransaction request = call->next();
    const Result<etcdserverpb::TxnResponse> store_response = store_.Txn(dtx::ToTxn(request, program));
    if (!store_response.ok()) return store_response.status();
    if (!call->On(dtx::FromTxn(request, *store_response))) return Status::Ok();
  }
}

Result<txn::LedgerIdentity> LedgerClient::Identify() {
  if (identity_) return *identity_;
  txn::Identify identify(dtx::Random());
  // Mostly it is there, and a read writes nothing to the store's log.
  const Result<txn::StoreResponse> read = ReadKeys(identify.next().reads.front(), 0);
  if (!read.ok()) return read.status();
  identity_ = txn::ParseIdentity(read->found);
  if (identity_ && identity_->cluster == read->cluster) return *identity_;
  identity_.reset();
  RETURN_IF_ERROR(Run(&identify, nullptr));
  identity_ = identify.identity();
  return *identity_;
}

Result<txn::Entry> LedgerClient::Begin(const txn::BeginArguments& arguments) {
  for (int i = 0; i < kStaleMax; ++i) {
    const Result<txn::LedgerIdentity> identity = Identify();
    if (!identity.ok()) return identity.status();
    txn::Begin begin(*identity, arguments);
    RETURN_IF_ERROR(Run(&begin, nullptr));
    if (!begin.stale()) return begin.result();
    identity_.reset();
  }
  return Restless();
}

Result<LedgerClient::Decided> LedgerClient::Decide(const txn::DecideArguments& arguments,
                                                   const quorate::v1::DecideRequest* program) {
  for (int i = 0; i < kStaleMax; ++i) {
    const Result<txn::LedgerIdentity> identity = Identify();
    if (!identity.ok()) return identity.status();
    txn::Decide decide(*identity, arguments);
    RETURN_IF_ERROR(Run(&decide, program));
    if (!decide.stale()) {
      if (!decide.result().ok()) return decide.result().status();
      return Decided{*decide.result(), decide.repeated(), decide.compares_failed(), decide.adopted()};
    }
    identity_.reset();
  }
  return Restless();
}

Result<txn::StoreResponse> LedgerClient::ReadKeys(const txn::KeyRange& range, std::int64_t limit) {
  etcdserverpb::RangeRequest request;
  request.set_key(range.first);
  request.set_range_end(range.end);
  request.set_limit(limit);
  const Result<etcdserverpb::RangeResponse> store_response = store_.Range(request);
  if (!store_response.ok()) return store_response.status();
  txn::StoreResponse found;
  found.cluster = store_response->header().cluster_id();
  dtx::AddRange(*store_response, &found);
  return found;
}

Result<std::vector<txn::Entry>> LedgerClient::Read(const txn::KeyRange& range, std::int64_t limit) {
  // Each has up to three keys; of the last one some may be missing.
  const Result<txn::StoreResponse> found = ReadKeys(range, limit == 0 ? 0 : 3 * limit + 3);
  if (!found.ok()) return found.status();
  std::vector<txn::Entry> entries = txn::ParseEntries(found->found);
  if (limit != 0 && found->found.size() == static_cast<std::size_t>(3 * limit + 3) && entries.size() > 1)
    entries.pop_back();
  if (limit != 0 && entries.size() > static_cast<std::size_t>(limit)) entries.resize(static_cast<std::size_t>(limit));
  return entries;
}

Result<std::vector<txn::Entry>> LedgerClient::ReadOpen(std::int64_t limit) {
  Result<std::vector<txn::Entry>> open = ReadUnfinished(limit);
  if (open.ok()) std::erase_if(*open, [](const txn::Entry& entry) { return entry.outcome != txn::Outcome::kOpen; });
  return open;
}

Result<std::vector<txn::Entry>> LedgerClient::ReadUnfinished(std::int64_t limit) {
  const Result<txn::StoreResponse> found = ReadKeys(txn::OpenEntries(""), limit);
  if (!found.ok()) return found.status();
  std::vector<std::string> ids;
  for (const auto& [id, attempt] : txn::ParseOpen(found->found)) {
    if (ids.empty() || ids.back() != id) ids.push_back(id);
  }
  return ReadAttempts(ids);
}

Result<std::vector<txn::Entry>> LedgerClient::ReadAttempts(const std::vector<std::string>& ids) {
  std::vector<txn::Entry> all;
  for (std::size_t from = 0; from < ids.size(); from += kReadsTogether) {
    etcdserverpb::TxnRequest request;
    for (std::size_t i = from; i < std::min(from + kReadsTogether, ids.size()); ++i) {
      const txn::KeyRange range = txn::EntriesOf(ids[i]);
      etcdserverpb::RangeRequest& read = *request.add_success()->mutable_request_range();
      read.set_key(range.first);
      read.set_range_end(range.end);
    }
    const Result<etcdserverpb::TxnResponse> store_response = store_.Txn(request);
    if (!store_response.ok()) return store_response.status();
    txn::StoreResponse found;
    for (const auto& response : store_response->responses()) dtx::AddRange(response.response_range(), &found);
    std::vector<txn::Entry> entries = txn::ParseEntries(found.found);
    std::move(entries.begin(), entries.end(), std::back_inserter(all));
  }
  return all;
}

Result<bool> LedgerClient::Write(const txn::StoreTransaction& transaction) {
  const Result<etcdserverpb::TxnResponse> store_response = store_.Txn(dtx::ToTxn(transaction, nullptr));
  if (!store_response.ok()) return store_response.status();
  return store_response->succeeded();
}

Result<bool> LedgerClient::AcceptRestored() {
  for (int i = 0; i < kStaleMax; ++i) {
    const Result<txn::LedgerIdentity> identity = Identify();
    if (!identity.ok()) return identity.status();
    const Result<bool> ran = Write(txn::AcceptRestored(*identity));
    identity_.reset();
    if (!ran.ok()) return ran.status();
    if (*ran) return identity->restored != 0;
  }
  return Restless();
}

}  // namespace quorate::client
