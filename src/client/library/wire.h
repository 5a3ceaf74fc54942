// The messages of etcd's v3 API as the library needs them, straight between the wire and the values of
// quorate/values.h: a program that uses the library needs no protobuf, and no quarrel about its version.
//
// Encode leaves out what is zero or empty, Decode skips fields that it does not know. proto/etcd/rpc.proto has the
// numbers; the tests hold both against the code that protoc makes of it. Called by the library's requests. Thread rule:
// pure.
#pragma once

#include <quorate/values.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::client {

std::string Encode(const Get& get);
std::string Encode(const Put& put);
std::string Encode(const Delete& erase);
std::string Encode(const Txn& txn);
std::string Encode(const Compact& compact);
std::string Encode(const GrantLease& grant);
std::string Encode(const RenewLease& renew);
std::string Encode(const RevokeLease& revoke);
std::string Encode(const LookUpLease& look_up);
std::string Encode(const Watch& watch);  // and asks for news of the revision when nothing changes
// The conditions and steps of Then, as quorate.v1.DecideRequest has them.
std::string EncodeDecideRequest(const Txn& txn);
std::string EncodeAuthenticateRequest(std::string_view user, std::string_view password);

// A message of a watch.
struct WatchMessage {
  Changes changes;
  bool created = false;
  bool canceled = false;
  std::int64_t compacted_revision = 0;
  std::string reason;
};

// False: `bytes` is no such message.
bool Decode(std::string_view bytes, Found* found);
bool Decode(std::string_view bytes, Written* written);
bool Decode(std::string_view bytes, Deleted* deleted);
bool Decode(std::string_view bytes, Committed* committed);
bool Decode(std::string_view bytes, Done* done);
bool Decode(std::string_view bytes, LeaseLife* lease);
bool Decode(std::string_view bytes, WatchMessage* message);
// Of any answer: the cluster that it comes from.
bool DecodeCluster(std::string_view bytes, std::uint64_t* cluster);
bool DecodeToken(std::string_view bytes, std::string* token);

}  // namespace quorate::client
