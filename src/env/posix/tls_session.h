// TlsSession: TLS of one connection over a wire that never blocks. It waits for nothing by itself: it says what it
// wants.
//
// Made by TlsContext; used by net/tls_stream and by PeerConnection. Thread rule: one thread at a time. Invariants:
//  1. While nothing is being read or written it owns no buffer: an idle connection costs the keys and certificates.
//  2. After kFailed, failure() says in words what happened and, where it is known, what to do.
//  3. A Write that wanted something is repeated with the same bytes first.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

typedef struct ssl_st SSL;
typedef struct x509_st X509;

namespace quorate::env {

class ScopedCa;
// Returns the CA for a connection whose client sent `server_name` (empty if it sent none), or null.
using FindScopedCa = std::function<std::shared_ptr<const ScopedCa>(std::string_view server_name)>;

// The bytes below TLS.
class TlsWire {
 public:
  enum class State { kOk, kWouldBlock, kClosed };
  struct Outcome {
    State state = State::kOk;
    std::size_t bytes = 0;
  };
  virtual ~TlsWire() = default;
  virtual Outcome Read(std::span<char> into) = 0;
  virtual Outcome Write(std::string_view from) = 0;  // some of it
};

class TlsSession {
 public:
  enum class State {
    kOk,
    kWantRead,   // the wire must become readable first
    kWantWrite,  // or writable
    kEnded,      // the other end has closed
    kFailed,
  };
  struct Outcome {
    State state = State::kOk;
    std::size_t bytes = 0;  // done, whatever the state
  };

  // For TlsContext: takes `ssl` over.
  TlsSession(SSL* ssl, TlsWire& wire, bool accepts);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  ~TlsSession();

  // Also accepts a client certificate of the CA that `find` returns. If there is such a CA, and the session would not
  // have asked for a certificate, it requires one of that CA. Call it before the handshake of an accepted connection.
  void TrustScopedCa(FindScopedCa find);

  Outcome Handshake();                   // kOk once it is over
  Outcome Read(std::span<char> into);    // REQUIRES established()
  Outcome Write(std::string_view from);  // REQUIRES established()
  void SendEnd();                        // says that nothing more comes, as far as the wire takes it

  bool established() const { return established_; }
  // What ALPN agreed on; empty: nothing.
  std::string protocol() const;
  std::string server_name() const;  // that the client has named; empty: none
  // The other end's, if it was asked for one and it was verified; else null.
  const X509* certificate() const;
  std::string certificate_name() const;  // Its common name, followed by @SCOPE if a ScopedCa verified it.
  bool verified_by_scoped_ca() const { return scoped_ca_ != nullptr; }
  const std::string& failure() const { return failure_; }
  // The other end does not speak TLS at all; what it said first, a few bytes of it.
  bool plain() const { return plain_; }
  const std::string& first_bytes() const { return first_bytes_; }

  // For the BIO below `ssl`.
  int ReadWire(char* into, int size, bool* retry);
  int WriteWire(const char* from, int size, bool* retry);

 private:
  bool HasFailed();
  State Translate(int result);
  std::string Explain(int error) const;
  std::string ExplainPlain() const;

  SSL* ssl_;
  TlsWire& wire_;
  const bool accepts_;
  const ScopedCa* scoped_ca_ = nullptr;               // `ssl_` keeps it alive.
  const std::atomic<bool>* key_withdrawn_ = nullptr;  // `ssl_` keeps it alive.
  bool established_ = false;
  bool plain_ = false;
  bool drained_ = false;  // the wire gave less than was asked for: nothing more is there now
  bool wire_closed_ = false;
  std::string first_bytes_;
  std::string failure_;
};

}  // namespace quorate::env
