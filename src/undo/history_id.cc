#include "undo/history_id.h"

#include "undo/data_models.h"

namespace quorate::cli::undo {

Result<std::optional<std::uint64_t>> ReadHistoryId(client::EtcdClient& client, const Options& options) {
  etcdserverpb::WatchCreateRequest request;
  request.set_key(RangeOf(options, 0).key());
  request.set_report_history(true);

  std::optional<std::uint64_t> id;
  RETURN_IF_ERROR(client.Watch(request, [&id](const etcdserverpb::WatchResponse& created) {
    if (!created.canceled()) id = created.history_id();
    return false;
  }));
  return id;
}

}  // namespace quorate::cli::undo
