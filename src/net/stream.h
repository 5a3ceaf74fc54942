// Stream: one connected byte stream, TCP or TLS over it. Readiness, not completion: a waiting stream owns no buffer, so
// an idle connection costs none.
//
// Used by sessions and channels. Thread rule: the reactor's thread; the events come from the loop, never from inside a
// call. Invariant: at most one wait of each kind is outstanding; the events object is kept alive by its wait, and hears
// nothing more after Close.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

namespace quorate::net {

class Reactor;
struct ConnectionOrigin;

class StreamEvents {
 public:
  virtual ~StreamEvents() = default;
  virtual void OnReadable() = 0;
  virtual void OnWritable() = 0;
};

struct IoResult {
  enum class State { kOk, kWouldBlock, kClosed };
  State state = State::kOk;
  std::size_t bytes = 0;
};

class Stream {
 public:
  virtual ~Stream() = default;
  virtual IoResult Read(std::span<char> into) = 0;
  // If it takes only a part of `from`, the next call must begin with the rest.
  virtual IoResult Write(std::string_view from) = 0;
  virtual void WaitReadable(std::shared_ptr<StreamEvents> events) = 0;
  virtual void WaitWritable(std::shared_ptr<StreamEvents> events) = 0;
  virtual void Close() = 0;
  // Tells the other end that nothing more will be written; what it says can still be read. False: only Close can.
  virtual bool EndWrites() { return false; }
  // Returns true while the kernel holds written bytes that the other end has not acknowledged. Until Close, any
  // thread may call it.
  virtual bool HasUndeliveredBytes() const { return false; }
  virtual std::string peer() const = 0;              // "host:port"
  virtual bool is_relayed() const { return false; }  // True if another node has reported peer().
  // Where bytes may be sent beside Write, since they leave as they are; -1: nowhere.
  virtual int socket() const { return -1; }
  // Leaves its reactor and forgets who waits; any thread may then Attach it to its own, or destroy it. False: it cannot
  // now, and nothing has happened.
  virtual bool Detach() { return false; }
  virtual void Attach(Reactor&) {}
  // TLS, which has a handshake before the first byte.
  virtual bool encrypted() const { return false; }
  virtual bool handshaking() const { return false; }
  virtual std::string protocol() const { return {}; }          // what ALPN agreed on; empty: nothing
  virtual std::string certificate_name() const { return {}; }  // common name of the other end's verified certificate
  virtual std::string failure() const { return {}; }  // why it is kClosed, when the other end did not just leave
  virtual std::string server_name() const { return {}; }

  std::shared_ptr<const ConnectionOrigin> entrance;  // its listener's note; null: there is nothing to say
};

}  // namespace quorate::net
