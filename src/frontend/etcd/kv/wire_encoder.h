// Key-value pairs and events straight from coord's structs to bytes, for replies that may carry thousands of them: one
// copy of each key and value, no message object in between. The bytes are those that protobuf would write for the same
// message.
//
// Thread rule: plain functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "coord/kv/types.h"
#include "coord/watch.h"
#include "etcd/rpc.pb.h"
#include "store/key_value.h"

namespace quorate::frontend::etcd {

// These return an etcdserverpb.RangeResponse, DeleteRangeResponse or TxnResponse. They may suspend a SlicedTask.
std::string EncodeResponse(const etcdserverpb::ResponseHeader& header, const coord::RangeResponse& response);
std::string EncodeResponse(const etcdserverpb::ResponseHeader& header, const coord::DeleteRangeResponse& response);
std::string EncodeResponse(const etcdserverpb::ResponseHeader& header, const coord::TxnResponse& response);
// A RangeResponse in parts, each appended where the former ended; key-value pairs as often as there are more.
void AppendResponseHeader(const etcdserverpb::ResponseHeader& header, std::string* encoded);  // Of any KV response.
void AppendRangeKeyValues(const std::vector<store::KeyValue>& kvs, std::string* encoded);
std::size_t EncodedSizeOf(const std::vector<store::KeyValue>& kvs);  // What AppendRangeKeyValues appends.
void AppendRangeCount(bool more, std::int64_t count, std::string* encoded);
// An etcdserverpb.RangeStreamResponse that carries an encoded RangeResponse.
std::string EncodeRangeStreamResponse(std::string_view range_response);
// Returns one etcdserverpb.WatchResponse, or several fragments of about `fragment_bytes` if that is not zero. Each
// begins with `frame`, which is a response without events. Empties `events`, and may suspend a SlicedTask.
using WatchMessages = absl::InlinedVector<std::string, 1>;
WatchMessages EncodeWatchEvents(const std::string& frame, std::size_t fragment_bytes,
                                std::vector<coord::WatchEvent>* events);

// Appends one more of etcdserverpb.WatchResponse's events to an encoded one.
void AppendWatchEvent(const coord::WatchEvent& event, std::string* encoded);
// Returns the number of bytes that AppendWatchEvent appends.
std::size_t EncodedSizeOf(const coord::WatchEvent& event);

}  // namespace quorate::frontend::etcd
