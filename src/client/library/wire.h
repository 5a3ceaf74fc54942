// Converts between the types of quorate/values.h and the wire format of etcd's v3 API. It does not use the protobuf
// library, so applications need no protobuf and cannot get a version conflict.
//
// Encode omits zero and empty fields, and Decode skips unknown fields. The field numbers are those of
// proto/etcd/rpc.proto; wire_test.cc checks both directions against the code that protoc generates. Any thread.
#pragma once

#include <quorate/values.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::client {

std::string Encode(const Get& get);
std::string Encode(const Put& put);
std::string Encode(const Delete& erase);
std::string Encode(const Increment& increment);
std::string Encode(const Txn& txn);
std::string Encode(const Compact& compact);
std::string Encode(const GrantLease& grant);
std::string Encode(const RenewLease& renew);
std::string Encode(const RevokeLease& revoke);
std::string Encode(const LookUpLease& look_up);
std::string Encode(const Watch& watch);  // Always requests progress notifications.
// Encodes the conditions and Then steps as a quorate.v1.DecideRequest.
std::string EncodeDecideRequest(const Txn& txn);

// A decoded WatchResponse.
struct WatchMessage {
  Changes changes;
  bool created = false;
  bool canceled = false;
  std::int64_t compacted_revision = 0;
  std::string reason;
  // These are set only if `created` is. `history` is zero if the space has no history id.
  std::uint64_t cluster = 0;
  std::uint64_t history = 0;
};

// Each Decode returns false if `bytes` is malformed.
bool Decode(std::string_view bytes, Found* found);
bool Decode(std::string_view bytes, Written* written);
bool Decode(std::string_view bytes, Deleted* deleted);
bool Decode(std::string_view bytes, Incremented* incremented);
bool Decode(std::string_view bytes, Committed* committed);
bool Decode(std::string_view bytes, Done* done);
bool Decode(std::string_view bytes, LeaseLife* lease);
bool Decode(std::string_view bytes, WatchMessage* message);
// Reads the cluster id from the header of any response.
bool DecodeCluster(std::string_view bytes, std::uint64_t* cluster);

}  // namespace quorate::client
