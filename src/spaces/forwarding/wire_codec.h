// WireCodec encodes or decodes one message between a SpaceBackend and a ForwardingServer. Each type has a single
// Serialize function for both directions, so the encoder and the decoder cannot disagree.
//
// Decoding is safe on arbitrary input: whatever Get accepts is valid for a backend or a frontend. Nodes of different
// versions exchange these bytes (docs/dev/disk-format.md). Never change the encoding of a type, and add
// alternatives only at the end of a variant. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "coord/backend.h"
#include "coord/fields.h"

namespace quorate::spaces::forwarding {

// A message consists of its type, an id chosen by the requesting node, and the fields that are listed here.
enum class MessageType : std::uint8_t {
  // ---- to a ForwardingServer
  kSubscribe = 1,
  kUnsubscribe = 2,
  kWatch = 3,     // RequestContext, WatchRequest, the highest revision that the sender has seen
  kWatchAck = 4,  // the number of event bytes acknowledged
  kCancel = 5,    // no fields; the id names a watch, a lock wait, a download or a pin
  // Calls. Each starts with the index that the replica must have applied, the remaining time, and a RequestContext.
  kPropose = 16,        // whether to propose only if the response is small, Command
  kRead = 17,           // whether to pass a read barrier, whether to read only if the response is small, Query,
                        // and for a part of a long range the id of its pin, which older builds ignore
  kBarrier = 18,        // no further fields
  kAdmit = 19,          // Privilege
  kMoveLeader = 20,     // the target node
  kProgress = 21,       // watch ids
  kSnapshotChunk = 22,  // download id, and in the first request the snapshot format
  // ---- from a ForwardingServer
  kView = 64,              // ClusterView
  kNotHere = 65,           // no fields; the node is not subscribed, and the call with this id had no effect
  kReply = 66,             // ClusterView, Status, and the response if the status is ok
  kLockWaitAccepted = 67,  // no fields; the lock wait was authorized and is now pending
  kWatchStarted = 68,      // Status, revision
  kEvents = 69,            // revision, events
  kCompacted = 70,         // revision
  kWatchProgress = 71,     // revision, the ids of the watches that have not reached it
};

inline constexpr std::uint64_t kNoId = 0;

class WireCodec {
 public:
  // Creates an encoder.
  WireCodec() = default;
  // Creates a decoder. `message` must outlive it.
  explicit WireCodec(const Bytes& message) : in_(message) {}

  template <class... Field>
  void operator()(Field&... fields) {
    (Serialize(*this, fields), ...);
  }
  template <class... Field>
  bool Get(Field*... fields) {
    (*this)(*fields...);
    return ok();
  }

  bool decoding() const { return in_.has_value(); }
  bool ok() const { return !decoding() || in_->ok(); }
  // Makes decoding fail unless `condition` holds. Has no effect on an encoder.
  void Require(bool condition) {
    if (decoding() && !condition) in_->Fail();
  }
  coord::BodyReader* in() { return &*in_; }
  Writer* out() { return &out_; }

  std::size_t depth = 0;  // The current nesting depth of transaction responses.

 private:
  std::optional<coord::BodyReader> in_;
  Writer out_;
};

template <class... Field>
std::string Encode(const Field&... fields) {
  WireCodec wire;
  wire(const_cast<Field&>(fields)...);  // Encoding modifies no field.
  return std::move(*wire.out()).Take();
}

template <class Field>
  requires(std::is_scalar_v<Field> || std::is_same_v<Field, std::string>)
void Serialize(WireCodec& wire, Field& field) {
  wire.decoding() ? coord::DecodeField(wire.in(), &field) : coord::EncodeField(field, wire.out());
}
template <class Tag>
void Serialize(WireCodec& wire, Id<Tag>& id) {
  wire(id.value);
}
template <class Field>
void Serialize(WireCodec& wire, std::optional<Field>& field) {
  bool has_value = field.has_value();
  wire(has_value);
  if (has_value) wire(field ? *field : field.emplace());
}
// The vector grows one element at a time, so a corrupt count cannot allocate more elements than the input holds.
template <class Field>
void Serialize(WireCodec& wire, std::vector<Field>& fields) {
  std::uint64_t count = fields.size();
  wire(count);
  for (std::uint64_t i = 0; i < count && wire.ok(); ++i) wire(wire.decoding() ? fields.emplace_back() : fields[i]);
}

void Serialize(WireCodec& wire, Bytes& bytes);
void Serialize(WireCodec& wire, Status& status);
void Serialize(WireCodec& wire, coord::RequestContext& context);  // Omits the deadline, which is node-local.
void Serialize(WireCodec& wire, coord::ClusterView& view);        // Omits the fields that identify the sender.
void Serialize(WireCodec& wire, coord::Command& command);
void Serialize(WireCodec& wire, coord::CommandOutcome& outcome);  // REQUIRES `kind` to be set, also for decoding.
void Serialize(WireCodec& wire, coord::Query& query);
void Serialize(WireCodec& wire, coord::Answer& answer);  // Decode into the result of EmptyAnswerFor.
void Serialize(WireCodec& wire, coord::WatchRequest& request);
void Serialize(WireCodec& wire, coord::WatchEvent& event);

// Returns an empty Answer with the body type that belongs to the coord::Query alternative `query_index`.
coord::Answer EmptyAnswerFor(std::size_t query_index);

}  // namespace quorate::spaces::forwarding
