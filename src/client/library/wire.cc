#include "client/library/wire.h"

#include <cstdint>
#include <utility>
#include <variant>

#include "client/wire_fields.h"

namespace quorate::client {
namespace {

bool ReadHeader(std::string_view bytes, std::int64_t* revision) {
  return ForEachField(bytes, [revision](const Field& field) {
    if (field.number == 3) *revision = field.value;
    return true;
  });
}

bool ReadItem(std::string_view bytes, KeyValue* item) {
  return ForEachField(bytes, [item](const Field& field) {
    if (field.number == 1) item->key = field.bytes;
    if (field.number == 2) item->create_revision = field.value;
    if (field.number == 3) item->mod_revision = field.value;
    if (field.number == 4) item->version = field.value;
    if (field.number == 5) item->value = field.bytes;
    if (field.number == 6) item->lease = field.value;
    return true;
  });
}

bool ReadEvent(std::string_view bytes, Event* event) {
  return ForEachField(bytes, [event](const Field& field) {
    if (field.number == 1) event->deleted = field.value == 1;
    if (field.number == 2) return ReadItem(field.bytes, &event->item);
    if (field.number == 3) return ReadItem(field.bytes, &event->previous.emplace());
    return true;
  });
}

bool ReadCommitted(std::string_view bytes, Committed* committed, int depth);

bool ReadStep(std::string_view bytes, StepResult* result, int depth) {
  return ForEachField(bytes, [result, depth](const Field& field) {
    if (field.number == 1) return Decode(field.bytes, &result->answer.emplace<Found>());
    if (field.number == 2) return Decode(field.bytes, &result->answer.emplace<Written>());
    if (field.number == 3) return Decode(field.bytes, &result->answer.emplace<Deleted>());
    if (field.number == 4) return ReadCommitted(field.bytes, &result->answer.emplace<Committed>(), depth + 1);
    return true;
  });
}

bool ReadCommitted(std::string_view bytes, Committed* committed, int depth) {
  constexpr int kDepthMax = 100;  // protobuf's default recursion limit.
  if (depth > kDepthMax) return false;
  return ForEachField(bytes, [committed, depth](const Field& field) {
    if (field.number == 1) return ReadHeader(field.bytes, &committed->revision);
    if (field.number == 2) committed->succeeded = field.value != 0;
    if (field.number == 3) return ReadStep(field.bytes, &committed->results.emplace_back(), depth);
    return true;
  });
}

std::string EncodeCondition(const Condition& condition) {
  MessageWriter out;
  out.Number(1, static_cast<int>(condition.relation)).Number(2, static_cast<int>(condition.target));
  out.Bytes(3, condition.keys.first);
  constexpr std::uint32_t kOperands[] = {4, 5, 6, 7, 8};  // Field numbers, indexed by Condition::Target.
  const std::uint32_t operand = kOperands[static_cast<std::size_t>(condition.target)];
  if (condition.target == Condition::Target::kValue) {
    out.ExplicitBytes(operand, condition.value);
  } else {
    out.ExplicitNumber(operand, condition.number);
  }
  return out.Bytes(64, condition.keys.end).Take();
}

std::string EncodeStep(const Step& step) {
  return std::visit(
      [&step](const auto& request) {
        return MessageWriter()
            .ExplicitBytes(static_cast<std::uint32_t>(step.request.index()) + 1, Encode(request))
            .Take();
      },
      step.request);
}

}  // namespace

std::string Encode(const Get& get) {
  constexpr int kAscending = 1;
  constexpr int kDescending = 2;
  const bool sorted = get.descending || get.sort != SortBy::kKey;
  MessageWriter out;
  out.Bytes(1, get.keys.first).Bytes(2, get.keys.end).Number(3, get.limit).Number(4, get.revision);
  if (sorted) out.Number(5, get.descending ? kDescending : kAscending).Number(6, static_cast<int>(get.sort));
  out.Number(7, get.serializable).Number(8, get.keys_only).Number(9, get.count_only);
  out.Number(10, get.min_mod_revision).Number(11, get.max_mod_revision);
  return out.Number(12, get.min_create_revision).Number(13, get.max_create_revision).Take();
}

std::string Encode(const Put& put) {
  return MessageWriter()
      .Bytes(1, put.key)
      .Bytes(2, put.value)
      .Number(3, put.lease)
      .Number(4, put.previous)
      .Number(5, put.keep_value)
      .Number(6, put.keep_lease)
      .Take();
}

std::string Encode(const Delete& erase) {
  return MessageWriter().Bytes(1, erase.keys.first).Bytes(2, erase.keys.end).Number(3, erase.previous).Take();
}

std::string Encode(const Increment& increment) {
  return MessageWriter().Bytes(1, increment.key).Number(2, increment.by).Take();
}

std::string Encode(const Txn& txn) {
  MessageWriter out;
  for (const Condition& condition : txn.conditions) out.ExplicitBytes(1, EncodeCondition(condition));
  for (const Step& step : txn.then_steps) out.ExplicitBytes(2, EncodeStep(step));
  for (const Step& step : txn.else_steps) out.ExplicitBytes(3, EncodeStep(step));
  return out.Take();
}

std::string EncodeDecideRequest(const Txn& txn) {
  MessageWriter out;
  for (const Condition& condition : txn.conditions) out.ExplicitBytes(3, EncodeCondition(condition));
  for (const Step& step : txn.then_steps) out.ExplicitBytes(4, EncodeStep(step));
  return out.Take();
}

std::string Encode(const Compact& compact) {
  return MessageWriter().Number(1, compact.revision).Number(2, compact.physical).Take();
}

std::string Encode(const GrantLease& grant) {
  return MessageWriter().Number(1, grant.ttl.count()).Number(2, grant.lease).Take();
}

std::string Encode(const RenewLease& renew) {
  return MessageWriter().Number(1, renew.lease).Take();
}

std::string Encode(const RevokeLease& revoke) {
  return MessageWriter().Number(1, revoke.lease).Take();
}

std::string Encode(const LookUpLease& look_up) {
  return MessageWriter().Number(1, look_up.lease).Number(2, look_up.keys).Take();
}

std::string Encode(const Watch& watch) {
  constexpr int kReportHistoryField = 1000;
  constexpr int kNoPuts = 0;
  constexpr int kNoDeletes = 1;
  MessageWriter create;
  create.Bytes(1, watch.keys.first).Bytes(2, watch.keys.end).Number(3, watch.from_revision).Number(4, true);
  if (watch.without_puts) create.ExplicitNumber(5, kNoPuts);
  if (watch.without_deletes) create.ExplicitNumber(5, kNoDeletes);
  create.Number(6, watch.previous).Number(kReportHistoryField, true);
  return MessageWriter().ExplicitBytes(1, create.Take()).Take();
}

bool Decode(std::string_view bytes, Found* found) {
  return ForEachField(bytes, [found](const Field& field) {
    if (field.number == 1) return ReadHeader(field.bytes, &found->revision);
    if (field.number == 2) return ReadItem(field.bytes, &found->items.emplace_back());
    if (field.number == 3) found->more = field.value != 0;
    if (field.number == 4) found->count = field.value;
    return true;
  });
}

bool Decode(std::string_view bytes, Written* written) {
  return ForEachField(bytes, [written](const Field& field) {
    if (field.number == 1) return ReadHeader(field.bytes, &written->revision);
    if (field.number == 2) return ReadItem(field.bytes, &written->previous.emplace());
    return true;
  });
}

bool Decode(std::string_view bytes, Deleted* deleted) {
  return ForEachField(bytes, [deleted](const Field& field) {
    if (field.number == 1) return ReadHeader(field.bytes, &deleted->revision);
    if (field.number == 2) deleted->count = field.value;
    if (field.number == 3) return ReadItem(field.bytes, &deleted->previous.emplace_back());
    return true;
  });
}

bool Decode(std::string_view bytes, Incremented* incremented) {
  return ForEachField(bytes, [incremented](const Field& field) {
    if (field.number == 1) return ReadHeader(field.bytes, &incremented->revision);
    if (field.number == 2) incremented->value = field.value;
    return true;
  });
}

bool Decode(std::string_view bytes, Committed* committed) {
  return ReadCommitted(bytes, committed, 0);
}

bool Decode(std::string_view bytes, Done* done) {
  return ForEachField(
      bytes, [done](const Field& field) { return field.number != 1 || ReadHeader(field.bytes, &done->revision); });
}

// LeaseGrantResponse, LeaseKeepAliveResponse and LeaseTimeToLiveResponse agree in the fields that they share.
bool Decode(std::string_view bytes, LeaseLife* lease) {
  return ForEachField(bytes, [lease](const Field& field) {
    if (field.number == 2) lease->lease = field.value;
    if (field.number == 3) lease->left = std::chrono::seconds(field.value);
    if (field.number == 4) lease->granted = std::chrono::seconds(field.value);
    if (field.number == 5) lease->keys.emplace_back(field.bytes);
    return true;
  });
}

bool Decode(std::string_view bytes, WatchMessage* message) {
  constexpr std::uint64_t kHistoryIdField = 1000;
  const bool is_valid = ForEachField(bytes, [message](const Field& field) {
    if (field.number == 1) return ReadHeader(field.bytes, &message->changes.revision);
    if (field.number == 3) message->created = field.value != 0;
    if (field.number == 4) message->canceled = field.value != 0;
    if (field.number == 5) message->compacted_revision = field.value;
    if (field.number == 6) message->reason = field.bytes;
    if (field.number == 11) return ReadEvent(field.bytes, &message->changes.events.emplace_back());
    if (field.number == kHistoryIdField) message->history = static_cast<std::uint64_t>(field.value);
    return true;
  });
  return is_valid && (!message->created || DecodeCluster(bytes, &message->cluster));
}

bool DecodeCluster(std::string_view bytes, std::uint64_t* cluster) {
  return ForEachField(bytes, [cluster](const Field& field) {
    return field.number != 1 || ForEachField(field.bytes, [cluster](const Field& header_field) {
             if (header_field.number == 1) *cluster = static_cast<std::uint64_t>(header_field.value);
             return true;
           });
  });
}

}  // namespace quorate::client
