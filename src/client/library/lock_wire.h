// The messages of proto/quorate/locks.proto as the library needs them, in the manner of wire.h. Thread rule: pure.
#pragma once

#include <quorate/locks.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::client {

struct TicketSeen {
  std::uint64_t ticket = 0;
  std::int64_t token = 0;
  std::string owner = {};
};
struct FirstHolder : TicketSeen {};  // without a ticket: the lock is free
struct TicketEnd {
  std::string why;
};

struct AcquireTicketRequest {
  using Result = TicketSeen;
  const TakeLock& what;
  std::int64_t session;
  std::uint64_t call;
};
struct NameTicket {  // for Renew and Release
  using Result = Done;
  std::string_view name;
  std::uint64_t ticket;  // 0: not known yet
  std::int64_t session;
  std::uint64_t call;
};
struct AwaitTicketEnd {
  using Result = TicketEnd;
  std::string_view name;
  std::uint64_t ticket;
};
struct HolderRequest {
  using Result = FirstHolder;
  std::string_view name;
};

std::string Encode(const AcquireTicketRequest& request);
std::string Encode(const NameTicket& named);
std::string Encode(const AwaitTicketEnd& await);
std::string Encode(const HolderRequest& request);
std::string Encode(const CheckToken& check);
std::string Encode(const GuardKeys& guard);
std::string Encode(const UnguardKeys& unguard);

bool Decode(std::string_view bytes, TicketSeen* seen);
bool Decode(std::string_view bytes, FirstHolder* holder);
bool Decode(std::string_view bytes, TicketEnd* end);
bool Decode(std::string_view bytes, TokenChecked* checked);

}  // namespace quorate::client
