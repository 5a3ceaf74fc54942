// Encodes and decodes the messages of proto/quorate/locks.proto without the protobuf library, as wire.h does for
// etcd's. Any thread.
#pragma once

#include <quorate/locks.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "client/library/partitions.h"

namespace quorate::client {

struct TicketInfo {
  std::uint64_t ticket = 0;
  std::int64_t token = 0;
  std::string owner = {};
};
struct FirstHolder : TicketInfo {};  // A ticket of zero means that the lock is free.
struct TicketEnd {
  std::string reason;
};

struct AcquireTicketRequest {
  using Result = TicketInfo;
  const TakeLock& lock;
  std::int64_t session;
  std::uint64_t call_number;
  bool partitioned;  // Replaces the mode of `lock`.
};
struct TicketRef {  // The request of Renew and Release.
  using Result = Done;
  std::string_view name;
  std::uint64_t ticket;  // Zero if not yet known. The session and call number then identify the ticket.
  std::int64_t session;
  std::uint64_t call_number;
};
struct AwaitEndRequest {
  using Result = TicketEnd;
  std::string_view name;
  std::uint64_t ticket;
};
struct FollowPartitionsRequest {
  std::string_view name;
  std::uint64_t ticket;
  std::int64_t after_token;
};
struct HolderRequest {
  using Result = FirstHolder;
  std::string_view name;
};

std::string Encode(const AcquireTicketRequest& request);
std::string Encode(const TicketRef& ticket_ref);
std::string Encode(const AwaitEndRequest& request);
std::string Encode(const FollowPartitionsRequest& request);
std::string Encode(const ReleasePartitions& release);
std::string Encode(const HolderRequest& request);
std::string Encode(const CheckToken& check);
std::string Encode(const GuardKeys& guard);
std::string Encode(const UnguardKeys& unguard);

bool Decode(std::string_view bytes, TicketInfo* info);
bool Decode(std::string_view bytes, FirstHolder* holder);
bool Decode(std::string_view bytes, TicketEnd* end);
bool Decode(std::string_view bytes, PartitionChanges* changes);
bool Decode(std::string_view bytes, TokenChecked* checked);

}  // namespace quorate::client
