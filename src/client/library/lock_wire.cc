#include "client/library/lock_wire.h"

#include "client/wire_fields.h"

namespace quorate::client {
namespace {

bool ReadTicket(std::string_view bytes, TicketInfo* info) {
  return ForEachField(bytes, [info](const Field& field) {
    if (field.number == 2) info->ticket = field.value;
    if (field.number == 5) info->token = field.value;
    if (field.number == 8) info->owner = field.bytes;
    return true;
  });
}

bool ReadPartition(std::string_view bytes, GrantedPartition* partition) {
  return ForEachField(bytes, [partition](const Field& field) {
    if (field.number == 1) partition->number = static_cast<std::uint32_t>(field.value);
    if (field.number == 2) partition->token = field.value;
    return true;
  });
}

}  // namespace

std::string Encode(const AcquireTicketRequest& request) {
  constexpr int kPartitionedMode = 3;
  const TakeLock& lock = request.lock;
  const int mode = request.partitioned ? kPartitionedMode : static_cast<int>(lock.mode);
  MessageWriter out;
  out.Bytes(1, lock.name).Number(2, mode).Number(3, lock.places).Bytes(4, lock.options.owner);
  out.Number(5, request.session).Number(7, request.call_number);
  if (lock.wait && lock.wait->count() <= 0) out.Number(8, true);
  if (lock.wait && lock.wait->count() > 0) out.Number(9, lock.wait->count());
  return out.Number(10, lock.options.thread.value_or(0)).Take();
}

std::string Encode(const TicketRef& ticket_ref) {
  MessageWriter out;
  out.Bytes(1, ticket_ref.name).Number(2, ticket_ref.ticket).Number(3, ticket_ref.session);
  return out.Number(4, ticket_ref.ticket == 0 ? ticket_ref.call_number : 0).Take();
}

std::string Encode(const AwaitEndRequest& request) {
  return MessageWriter().Bytes(1, request.name).Number(2, request.ticket).Take();
}

std::string Encode(const FollowPartitionsRequest& request) {
  return MessageWriter().Bytes(1, request.name).Number(2, request.ticket).Number(3, request.after_token).Take();
}

std::string Encode(const ReleasePartitions& release) {
  MessageWriter out;
  out.Bytes(1, release.name).Number(2, release.worker.ticket).Number(3, release.worker.session);
  for (const std::int64_t token : release.tokens) out.ExplicitNumber(4, token);
  return out.Take();
}

std::string Encode(const HolderRequest& request) {
  return MessageWriter().Bytes(1, request.name).Number(5, 1).Take();
}

std::string Encode(const CheckToken& check) {
  return MessageWriter().Bytes(1, check.token.lock).Number(2, check.token.number).Take();
}

std::string Encode(const GuardKeys& guard) {
  return MessageWriter().Bytes(1, guard.lock).Bytes(2, guard.prefix).Take();
}

std::string Encode(const UnguardKeys& unguard) {
  return MessageWriter()
      .Bytes(1, unguard.lock)
      .Bytes(2, unguard.prefix)
      .Bytes(3, unguard.who)
      .Bytes(4, unguard.why)
      .Take();
}

bool Decode(std::string_view bytes, TicketInfo* info) {
  const auto read = [info](const Field& field) { return field.number != 2 || ReadTicket(field.bytes, info); };
  return ForEachField(bytes, read) && info->ticket != 0 && info->token != 0;
}

bool Decode(std::string_view bytes, FirstHolder* holder) {
  const auto on_lock_field = [holder](const Field& field) {
    return field.number != 3 || ReadTicket(field.bytes, holder);
  };
  return ForEachField(
      bytes, [&](const Field& field) { return field.number != 2 || ForEachField(field.bytes, on_lock_field); });
}

bool Decode(std::string_view bytes, TicketEnd* end) {
  return ForEachField(bytes, [end](const Field& field) {
    if (field.number == 2) end->reason = field.bytes;
    return true;
  });
}

bool Decode(std::string_view bytes, PartitionChanges* changes) {
  return ForEachField(bytes, [changes](const Field& field) {
    if (field.number == 2) return ReadPartition(field.bytes, &changes->granted.emplace_back());
    if (field.number == 3) changes->stop_from = field.value;
    return true;
  });
}

bool Decode(std::string_view bytes, TokenChecked* checked) {
  return ForEachField(bytes, [checked](const Field& field) {
    if (field.number == 2) checked->holds = field.value != 0;
    if (field.number == 3) checked->may_write = field.value != 0;
    if (field.number == 4) checked->newest_token = field.value;
    return true;
  });
}

}  // namespace quorate::client
