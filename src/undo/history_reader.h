// HistoryReader fetches the pages of a space's history. Its calls block, and it is not thread-safe.
#pragma once

#include <utility>

#include "client/etcd_client.h"
#include "quorate/journal.pb.h"

namespace quorate::cli::undo {

class HistoryReader {
 public:
  HistoryReader(client::EtcdClient& client, v1::HistoryRequest request)
      : client_(client), request_(std::move(request)) {}

  // After the last page, further calls return what has happened since.
  Result<v1::HistoryResponse> NextPage() {
    v1::HistoryResponse page;
    const Status status =
        client_.Invoke("/quorate.v1.Journal/History", request_, &page, client::EtcdClient::Effect::kRead);
    if (status.code() == StatusCode::kUnimplemented)
      return Status::FailedPrecondition("this server has no journal: it is etcd, or Quorate 0.7.3 or older");
    RETURN_IF_ERROR(status);
    if (log_id_ != 0 && page.log_id() != log_id_)
      return Status::FailedPrecondition("the space has been restored or replaced meanwhile");
    log_id_ = page.log_id();
    request_.set_after_index(page.last_index());
    request_.clear_skip_members();
    if (page.more()) *request_.mutable_skip_members() = page.missing_members();  // Each page would wait for them.
    return page;
  }

 private:
  client::EtcdClient& client_;
  v1::HistoryRequest request_;
  std::uint64_t log_id_ = 0;
};

}  // namespace quorate::cli::undo
