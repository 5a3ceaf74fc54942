// Wire: one message between a space's backend and a desk, as it is written or read. One function for each type, Pass,
// does both, so the two cannot disagree.
//
// Plain values, no thread rule. Reading is total: what Get accepts, a backend or a frontend can take. Nodes of
// different builds exchange these bytes (docs/reference/disk-format.md): a type's form never changes, and variants grow
// at their end.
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

// A message is this, an id that its asker has chosen, and what is named here.
enum class MessageType : std::uint8_t {
  // ---- to a desk
  kSubscribe = 1,
  kUnsubscribe = 2,
  kWatch = 3,     // RequestContext, WatchRequest, the newest revision that the asker has seen
  kWatchAck = 4,  // bytes of a watch's events
  kCancel = 5,    // a watch, a wait for a ticket, or a download
  // Calls. Each begins with the index that the copy must have applied, the time that is left, and a RequestContext.
  kPropose = 16,        // only if its answer is small, Command
  kRead = 17,           // behind a barrier, only if small, Query
  kBarrier = 18,        //
  kAdmit = 19,          // Right
  kMoveLeader = 20,     // node
  kProgress = 21,       // watches
  kSnapshotChunk = 22,  // download, its format if it is to be opened
  // ---- from a desk
  kView = 64,              // ClusterView
  kNotHere = 65,           // the asker is no guest; the call, if one is named, was not begun
  kReply = 66,             // ClusterView, Status, and if that is ok what was asked for
  kLockWaitAccepted = 67,  // for its ticket, and may
  kWatchStarted = 68,      // Status, revision
  kEvents = 69,            // revision, events
  kCompacted = 70,         // revision
  kWatchProgress = 71,     // revision, the watches that have not
};

inline constexpr std::uint64_t kNoId = 0;

class WireCodec {
 public:
  WireCodec() = default;
  explicit WireCodec(const Bytes& message) : in_(message) {}  // which outlives it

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
  void Require(bool condition) {
    if (decoding() && !condition) in_->Fail();
  }
  coord::BodyReader* in() { return &*in_; }
  Writer* out() { return &out_; }

  std::size_t depth = 0;  // of what nests

 private:
  std::optional<coord::BodyReader> in_;
  Writer out_;
};

template <class... Field>
std::string Encode(const Field&... fields) {
  WireCodec wire;
  wire(const_cast<Field&>(fields)...);  // writing changes none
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
// Grows one by one, so that a false count costs no more memory than the bytes that back it.
template <class Field>
void Serialize(WireCodec& wire, std::vector<Field>& fields) {
  std::uint64_t count = fields.size();
  wire(count);
  for (std::uint64_t i = 0; i < count && wire.ok(); ++i) wire(wire.decoding() ? fields.emplace_back() : fields[i]);
}

void Serialize(WireCodec& wire, Bytes& bytes);
void Serialize(WireCodec& wire, Status& status);
void Serialize(WireCodec& wire, coord::RequestContext& context);  // but for its deadline, which is of one node's clock
void Serialize(WireCodec& wire, coord::ClusterView& view);        // but for who has it
void Serialize(WireCodec& wire, coord::Command& command);
void Serialize(WireCodec& wire, coord::CommandOutcome& outcome);  // REQUIRES its kind, also when it is read
void Serialize(WireCodec& wire, coord::Query& query);
void Serialize(WireCodec& wire, coord::Answer& answer);  // into a BlankAnswer
void Serialize(WireCodec& wire, coord::WatchRequest& request);
void Serialize(WireCodec& wire, coord::WatchEvent& event);

// With the type of body that the query of this index is answered with.
coord::Answer EmptyAnswerFor(std::size_t query_index);

}  // namespace quorate::spaces::forwarding
