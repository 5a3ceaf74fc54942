// Counts the operations of an encoded etcdserverpb.TxnRequest without parsing it. An empty operation has two bytes on
// the wire, and takes over two hundred once it is parsed and converted. Any thread.

#pragma once

#include <cstddef>
#include <string_view>

namespace quorate::frontend::etcd {

// Returns true if coord::CheckTxn would refuse the request for its operations, or if its nested transactions have too
// many of them together. A malformed request may pass.
bool HasTooManyOperations(std::string_view encoded_txn, std::size_t operations_max);

}  // namespace quorate::frontend::etcd
