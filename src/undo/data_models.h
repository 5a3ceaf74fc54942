// The three data models of a plan. Each reads and writes through its own client protocol, as any other client would.
// The arguments must outlive the result. Only DataModel::Compare needs a source.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/etcd_client.h"
#include "coord/machine.h"
#include "toolkit/connection.h"
#include "undo/plan.h"

namespace quorate::cli::undo {

// The old state is that of `revision` in `backup`, or in the server's history if `backup` is null. It uses only etcd's
// own API.
std::unique_ptr<DataModel> OpenEtcdKeys(const Options& options, client::EtcdClient& client,
                                        const coord::Machine* backup, Revision revision);
Result<std::unique_ptr<DataModel>> OpenZnodes(const Options& options, const ConnectionArguments& connection,
                                              coord::Machine* backup);
Result<std::unique_ptr<DataModel>> OpenConsulKeys(const Options& options, const ConnectionArguments& connection,
                                                  const std::string& token_file, coord::Machine* backup);

// Selects the keys of `options`.
etcdserverpb::RangeRequest RangeOf(const Options& options, Revision revision);
// Reads etcd's keys in one round trip. A key that did not exist at its revision is nullopt.
std::vector<Result<std::optional<Item>>> ReadVersions(client::EtcdClient& client, std::span<const KeyVersion> keys);

}  // namespace quorate::cli::undo
