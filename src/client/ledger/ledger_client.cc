#include "client/ledger/ledger_client.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <thread>
#include <utility>

#include "env/posix/os_random.h"
#include "txn/proto/ledger_proto.h"

namespace quorate::client {
namespace {
constexpr int kStaleRetriesMax = 8;
constexpr std::size_t kReadsPerTxn = 100;  // etcd allows 128 operations per transaction.
const Status& LedgerUnstableError() {
  static const Status& status = *new Status(Status::Unavailable("the ledger of transactions changes all the time"));
  return status;
}
}  // namespace

Status LedgerClient::Run(txn::LedgerCall* call, const quorate::v1::DecideRequest* program) {
  for (;;) {
    const txn::StoreTransaction request = call->next_request();
    ASSIGN_OR_RETURN(const etcdserverpb::TxnResponse store_response, store_.Txn(dtx::ToTxn(request, program)));
    if (!call->OnResponse(dtx::FromTxn(request, store_response))) return Status::Ok();
  }
}

Result<txn::LedgerIdentity> LedgerClient::Identify() {
  if (identity_) return *identity_;
  txn::IdentifyCall identify(env::OsRandom().Next());
  // The identity usually exists already. Try a read first, because it adds nothing to the store's log.
  ASSIGN_OR_RETURN(const txn::StoreResponse read, ReadKeys(identify.next_request().reads.front(), 0));
  identity_ = txn::ParseIdentity(read.values);
  if (identity_ && identity_->cluster == read.cluster) return *identity_;
  identity_.reset();
  RETURN_IF_ERROR(Run(&identify, nullptr));
  identity_ = identify.identity();
  return *identity_;
}

Result<txn::Entry> LedgerClient::Begin(const txn::BeginArguments& arguments) {
  for (int i = 0; i < kStaleRetriesMax; ++i) {
    ASSIGN_OR_RETURN(const txn::LedgerIdentity identity, Identify());
    txn::BeginCall begin(identity, arguments);
    RETURN_IF_ERROR(Run(&begin, nullptr));
    if (!begin.stale()) return begin.result();
    identity_.reset();
  }
  return LedgerUnstableError();
}

Result<LedgerClient::Decision> LedgerClient::Decide(const txn::DecideArguments& arguments,
                                                    const quorate::v1::DecideRequest* program) {
  for (int i = 0; i < kStaleRetriesMax; ++i) {
    ASSIGN_OR_RETURN(const txn::LedgerIdentity identity, Identify());
    txn::DecideCall decide(identity, arguments);
    RETURN_IF_ERROR(Run(&decide, program));
    if (!decide.stale()) {
      if (!decide.result().ok()) return decide.result().status();
      return Decision{*decide.result(), decide.repeated(), decide.compares_failed(), decide.adopted()};
    }
    identity_.reset();
  }
  return LedgerUnstableError();
}

Result<txn::StoreResponse> LedgerClient::ReadKeys(const txn::KeyRange& range, std::int64_t limit) {
  etcdserverpb::RangeRequest request;
  request.set_key(range.first);
  request.set_range_end(range.end);
  request.set_limit(limit);
  ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse store_response, store_.Range(request));
  txn::StoreResponse found;
  found.cluster = store_response.header().cluster_id();
  dtx::AddRange(store_response, &found);
  return found;
}

Result<std::vector<txn::Entry>> LedgerClient::Read(const txn::KeyRange& range, std::int64_t limit) {
  // An entry has up to three keys. The limit may cut off some keys of the last entry.
  ASSIGN_OR_RETURN(const txn::StoreResponse found, ReadKeys(range, limit == 0 ? 0 : 3 * limit + 3));
  std::vector<txn::Entry> entries = txn::ParseEntries(found.values);
  if (limit != 0 && found.values.size() == static_cast<std::size_t>(3 * limit + 3) && entries.size() > 1)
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
  ASSIGN_OR_RETURN(const txn::StoreResponse found, ReadKeys(txn::OpenEntriesRange(""), limit));
  std::vector<std::string> ids;
  for (const auto& [id, attempt] : txn::ParseOpenKeys(found.values)) {
    if (ids.empty() || ids.back() != id) ids.push_back(id);
  }
  return ReadAttempts(ids);
}

Result<std::vector<txn::Entry>> LedgerClient::ReadAttempts(const std::vector<std::string>& ids) {
  std::vector<txn::Entry> all_entries;
  for (std::size_t from = 0; from < ids.size(); from += kReadsPerTxn) {
    etcdserverpb::TxnRequest request;
    for (std::size_t i = from; i < std::min(from + kReadsPerTxn, ids.size()); ++i) {
      const txn::KeyRange range = txn::EntryRangeOf(ids[i]);
      etcdserverpb::RangeRequest& read = *request.add_success()->mutable_request_range();
      read.set_key(range.first);
      read.set_range_end(range.end);
    }
    ASSIGN_OR_RETURN(const etcdserverpb::TxnResponse store_response, store_.Txn(request));
    txn::StoreResponse found;
    for (const auto& response : store_response.responses()) dtx::AddRange(response.response_range(), &found);
    std::vector<txn::Entry> entries = txn::ParseEntries(found.values);
    std::move(entries.begin(), entries.end(), std::back_inserter(all_entries));
  }
  return all_entries;
}

Result<bool> LedgerClient::Write(const txn::StoreTransaction& transaction) {
  ASSIGN_OR_RETURN(const etcdserverpb::TxnResponse store_response, store_.Txn(dtx::ToTxn(transaction, nullptr)));
  return store_response.succeeded();
}

txn::LedgerHooks LedgerClient::Hooks() {
  return {.read = [this](const txn::KeyRange& range) -> Result<std::vector<txn::StoredValue>> {
            ASSIGN_OR_RETURN(txn::StoreResponse found, ReadKeys(range, 0));
            return std::move(found.values);
          },
          .write = [this](const txn::StoreTransaction& transaction) { return Write(transaction).status(); },
          .sleep = [](std::uint64_t ms) { std::this_thread::sleep_for(std::chrono::milliseconds(ms)); }};
}

Result<bool> LedgerClient::AcceptRestored() {
  for (int i = 0; i < kStaleRetriesMax; ++i) {
    ASSIGN_OR_RETURN(const txn::LedgerIdentity identity, Identify());
    const Result<bool> succeeded = Write(txn::AcceptRestored(identity));
    identity_.reset();
    if (!succeeded.ok()) return succeeded.status();
    if (*succeeded) return identity.restore_revision != 0;
  }
  return LedgerUnstableError();
}

}  // namespace quorate::client
