// PeerMemory: what a member remembers of the others' lives, and how it sees that one of them was set back.
//
// All that a member ever promised anybody (a vote, a promise, an accepted epoch, an acknowledgement) stands in a write
// of its log, and the writes are numbered through all its lives (wal/log.h). Each member says how far its log is
// durable, with whatever leaves it. So one that starts with less than it had told has forgotten what it promised: its
// directory is an older copy, or its disk has lost the end. It is refused under its id for good.
//
// Used by TcpTransport, which hears all this, and by the simulator's network. Plain values but for `keep`; one thread.
//
// Invariants: `position` and `incarnation` of a peer never fall, and `set_back` never goes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "base/codec.h"
#include "base/ids.h"
#include "env/start_history.h"

namespace quorate::env {

// What a member says of itself when it calls.
struct IncarnationInfo {
  Incarnation incarnation;
  std::optional<std::uint64_t> start_position;  // the last write in its log at its start; empty: its build does not say
  std::uint64_t nonce = 0;   // random: tells two starts from the same state apart, should they get one number
  StartHistory starts = {};  // this one last
};

struct KnownPeer {
  Incarnation incarnation;                      // the highest that was linked
  std::optional<std::uint64_t> start_position;  // of that life
  std::uint64_t position = 0;                   // the highest that it has said is durable, in any life
  bool rolled_back = false;
  std::uint64_t nonce = 0;  // of the highest life
  friend bool operator==(const KnownPeer&, const KnownPeer&) = default;
};
using KnownPeers = std::map<ReplicaId, KnownPeer>;

enum class PeerVerdict : std::uint8_t {
  kAccepted,
  kStale,       // a life before the one that is known: its last call comes late, or it was set back and lives
  kRolledBack,  // it has less than it had said is durable
};
PeerVerdict CheckIncarnation(const KnownPeer& known, const IncarnationInfo& info);

// As a message has them, and the file DIR/lives. Total: garbage gives nothing.
void PutKnownPeers(const KnownPeers& peers, Writer* w);
std::optional<KnownPeers> GetKnownPeers(Reader* r);

class IncarnationTracker {
 public:
  // `keep` is to make all of it durable, soon; may be empty.
  explicit IncarnationTracker(KnownPeers known = {}, std::function<void(const KnownPeers&)> persist = nullptr)
      : known_(std::move(known)), persist_(std::move(persist)) {}

  KnownPeer Get(ReplicaId peer) const;
  const KnownPeers& all() const { return known_; }

  // It is linked. REQUIRES that it is welcome.
  void OnConnected(ReplicaId peer, const IncarnationInfo& info);
  void OnPosition(ReplicaId peer, std::uint64_t position);
  void MarkRolledBack(ReplicaId peer);
  // What another member remembers. So a newcomer, and one that has lost its memory, know as much as whom they talk to.
  void Merge(const KnownPeers& reported);
  // Now and then: what was told since the last time is kept.
  void PersistIfChanged();

 private:
  void Persist();

  KnownPeers known_;
  std::function<void(const KnownPeers&)> persist_;
  bool changed_ = false;
};

}  // namespace quorate::env
