// IncarnationTracker remembers the incarnations (process runs) and log positions of a node's peers, to detect a peer
// that was rolled back.
//
// Every promise that a node makes (a vote, a Paxos promise, an accepted epoch, an acknowledgement) is recorded in a
// write to its log, and these writes are numbered across incarnations (wal/log.h). A node reports its durable log
// position with the messages it sends. If it later starts below a position it has reported, it has lost promises: its
// data directory is an older copy, or its disk lost the end of the log. Its peers then refuse that process.
//
// A peer's `position` and `incarnation` never decrease, and `rolled_back` is never cleared. Not thread-safe.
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

// The information that a node sends about itself when it connects.
struct IncarnationInfo {
  Incarnation incarnation;
  std::optional<std::uint64_t> start_position;  // The log position at startup. Older builds do not send it.
  std::uint64_t nonce = 0;   // Random. Distinguishes two starts from the same state that get the same incarnation.
  StartHistory starts = {};  // Recent starts, ending with this one.
};

struct KnownPeer {
  Incarnation incarnation;                      // The highest incarnation seen.
  std::optional<std::uint64_t> start_position;  // Of that incarnation.
  std::uint64_t position = 0;                   // The highest durable position reported by any incarnation.
  bool rolled_back = false;                     // A connected process has denied its promises, so the id is refused.
  std::uint64_t nonce = 0;                      // Of the highest incarnation.
  friend bool operator==(const KnownPeer&, const KnownPeer&) = default;
};
using KnownPeers = std::map<ReplicaId, KnownPeer>;

enum class PeerVerdict : std::uint8_t {
  kAccepted,
  kStale,       // Older than the known incarnation: either a delayed connection attempt or a rolled-back node.
  kRolledBack,  // The peer has lost state that it had reported as durable.
};
PeerVerdict CheckIncarnation(const KnownPeer& known, const IncarnationInfo& info);

// These encode and decode the format used in messages and in the file DIR/lives. GetKnownPeers returns nullopt for
// malformed input.
void PutKnownPeers(const KnownPeers& peers, Writer* w);
std::optional<KnownPeers> GetKnownPeers(Reader* r);

class IncarnationTracker {
 public:
  // `persist` should make its argument durable soon. It may be empty.
  explicit IncarnationTracker(KnownPeers known = {}, std::function<void(const KnownPeers&)> persist = nullptr)
      : known_(std::move(known)), persist_(std::move(persist)) {}

  KnownPeer Get(ReplicaId peer) const;
  const KnownPeers& all() const { return known_; }

  // Records a connection, and persists a new incarnation immediately. REQUIRES: CheckIncarnation has accepted `info`.
  void OnConnected(ReplicaId peer, const IncarnationInfo& info);
  void OnPosition(ReplicaId peer, std::uint64_t position);
  void MarkRolledBack(ReplicaId peer);
  // Merges another node's records. A new node, or one that has lost its records, thereby learns what its peers know.
  void Merge(const KnownPeers& reported);
  // Persists the changes from OnPosition and Merge. Call it periodically.
  void PersistIfChanged();

 private:
  void Persist();

  KnownPeers known_;
  std::function<void(const KnownPeers&)> persist_;
  bool changed_ = false;
};

}  // namespace quorate::env
