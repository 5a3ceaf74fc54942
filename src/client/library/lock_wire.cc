#include "client/library/lock_wire.h"

#include "client/library/wire_fields.h"

namespace quorate::client {
namespace {

bool ReadTicket(std::string_view bytes, TicketSeen* seen) {
  return ForEachField(bytes, [seen](const Field& field) {
    if (field.number == 2) seen->ticket = field.value;
    if (field.number == 5) seen->token = field.value;
    if (field.number == 8) seen->owner = field.bytes;
    return true;
  });
}

}  // namespace

std::string Encode(const AcquireTicketRequest& request) {
  const TakeLock& what = request.what;
  Message out;
  out.Bytes(1, what.name).Number(2, static_cast<int>(what.mode)).Number(3, what.places).Bytes(4, what.options.owner);
  out.Number(5, request.session).Number(7, request.call);
  if (what.wait && what.wait->count() <= 0) out.Number(8, true);
  if (what.wait && what.wait->count() > 0) out.Number(9, what.wait->count());
  return out.Number(10, what.options.thread.value_or(0)).Take();
}

std::string Encode(const NameTicket& named) {
  Message out;
  out.Bytes(1, named.name).Number(2, named.ticket).Number(3, named.session);
  return out.Number(4, named.ticket == 0 ? named.call : 0).Take();
}

std::string Encode(const AwaitTicketEnd& await) {
  return Message().Bytes(1, await.name).Number(2, await.ticket).Take();
}

std::string Encode(const HolderRequest& request) {
  return Message().Bytes(1, request.name).Number(5, 1).Take();
}

std::string Encode(const CheckToken& check) {
  return Message().Bytes(1, check.token.lock).Number(2, check.token.number).Take();
}

std::string Encode(const GuardKeys& guard) {
  return Message().Bytes(1, guard.lock).Bytes(2, guard.prefix).Take();
}

std::string Encode(const UnguardKeys& unguard) {
  return Message().Bytes(1, unguard.lock).Bytes(2, unguard.prefix).Bytes(3, unguard.who).Bytes(4, unguard.why).Take();
}

bool Decode(std::string_view bytes, TicketSeen* seen) {
  const auto read = [seen](const Field& field) { return field.number != 2 || ReadTicket(field.bytes, seen); };
  return ForEachField(bytes, read) && seen->ticket != 0 && seen->token != 0;
}

bool Decode(std::string_view bytes, FirstHolder* holder) {
  const auto of_lock = [holder](const Field& field) { return field.number != 3 || ReadTicket(field.bytes, holder); };
  return ForEachField(bytes,
                      [&](const Field& field) { return field.number != 2 || ForEachField(field.bytes, of_lock); });
}

bool Decode(std::string_view bytes, TicketEnd* end) {
  return ForEachField(bytes, [end](const Field& field) {
    if (field.number == 2) end->why = field.bytes;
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
