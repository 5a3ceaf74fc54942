// Socket moves bytes between a network stream and its frontend::zookeeper::Connection. It runs on the main thread, and
// stays alive until the connection is dropped.
//
// When the connection closes, the socket sends the remaining output, and then reads until the end of the stream.
// Closing with unread input would reset the stream, and the client could lose the last responses.
#pragma once

#include <memory>
#include <set>

#include "frontend/zookeeper/service.h"
#include "net/reactor.h"
#include "net/tls_stream.h"

namespace quorate::server::zookeeper {

class Socket final : public net::StreamEvents, public net::Flushable, public std::enable_shared_from_this<Socket> {
 public:
  // The streams that have written all their output and are still open. The set must outlive the service.
  using ClosingStreams = std::set<const net::Stream*>;

  // Returns true if every connection of `service` has written its last response, and its client has received it. If
  // the process exited earlier, a client's next ping would make the kernel discard the undelivered responses.
  static bool AllDrained(const frontend::zookeeper::Service& service, const ClosingStreams& closing);

  Socket(net::Reactor& reactor, std::unique_ptr<net::Stream> stream, ClosingStreams& closing)
      : reactor_(reactor), stream_(std::move(stream)), closing_(closing) {}
  // Call at most one of these two, before Serve(). OfferTls() accepts both TLS and plaintext, and decides by the first
  // byte. The subject of a client certificate becomes the client's id in the scheme x509.
  void RequireTls(env::TlsContext& context);
  void OfferTls(std::shared_ptr<env::TlsContext> context) { optional_tls_ = std::move(context); }
  // Closes the connection unless its certificate was issued for `default`. Call this after RequireTls().
  void RequireCertificateOfDefault() { requires_default_ = true; }
  void Serve(frontend::zookeeper::Service& service);
  // Sets the x509 id of a client whose TLS was terminated elsewhere. Call this after Serve().
  void SetSubject(const std::string& subject);

 private:
  void OnReadable() override;
  void OnWritable() override;
  void FlushNow() override;
  void OnSent(const net::IoResult& result, std::string_view bytes) override;
  void Wake();
  void ReadIfWanted();
  void OnFirstBytes();
  void IdentifyByCertificate();

  net::Reactor& reactor_;
  std::unique_ptr<net::Stream> stream_;
  ClosingStreams& closing_;
  std::shared_ptr<env::TlsContext> optional_tls_;                // Set until the first byte arrives.
  const net::TlsStream* unidentified_tls_ = nullptr;             // Points to stream_ until its certificate is read.
  std::shared_ptr<frontend::zookeeper::Connection> connection_;  // Owns this socket in turn. Null once dropped.
  bool requires_default_ = false;
  bool awaits_readable_ = false, awaits_writable_ = false;
  bool input_began_ = false;
  bool input_ended_ = false;
};

}  // namespace quorate::server::zookeeper
