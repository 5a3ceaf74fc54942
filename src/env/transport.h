// Transport: ordered frames between the nodes of one cluster.
//
// A link is one connection: frames sent on it arrive in order and at most once, a prefix of what was sent, and nothing
// of it arrives after its LinkDown. Between any two nodes there is at most one current link; a new one is announced by
// LinkUp with the peer's incarnation before any of its frames. env/posix/tcp_transport.h is the real one. Thread rule:
// the owning executor's thread; the listener is called on it as well, never from inside Send.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/ids.h"

namespace quorate::env {

class TransportListener {
 public:
  virtual ~TransportListener() = default;
  virtual void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) = 0;
  virtual void OnLinkDown(ReplicaId peer, LinkId link) = 0;
  virtual void OnLinkRefused(ReplicaId peer) = 0;  // "connection refused": nobody listens there
  virtual void OnFrame(ReplicaId peer, LinkId link, Bytes frame) = 0;
};

class Transport {
 public:
  virtual ~Transport() = default;
  virtual void Start(TransportListener* listener) = 0;
  // Queues a frame on the current link; dropped without a word when there is none or the queue is over its byte cap
  // (the link is then closed: a LinkDown follows, so a protocol that counts on FIFO notices).
  virtual void Send(ReplicaId peer, Bytes frame) = 0;
  // Sends `head` and `body` as one frame. A transport can override this to avoid the copy of the body.
  virtual void SendJoined(ReplicaId peer, std::string_view head, const Bytes& body) {
    Send(peer, EncodeBytes(head.size() + body.size(), [&](Writer& out) {
           out.PutRaw(head);
           out.PutRaw(body.view());
         }));
  }
  // Returns the size of the frames that wait in this process for the link to `peer`.
  virtual std::uint64_t QueuedBytes(ReplicaId /*peer*/) const { return 0; }
  // Returns true if the sender should hold back log entries and snapshot data, because the link is shared with other
  // groups and has a long queue. The end of congestion is not announced, so the sender must poll.
  virtual bool IsCongested(ReplicaId /*peer*/) const { return false; }
};

}  // namespace quorate::env
