// Socket: moves the bytes between one stream and its zookeeper::Connection.
//
// Made by Port. Thread rule: the reactor's thread. It lives until its connection is dropped. A closed one first sends
// what is left and then reads to the end: closing with unread input would reset the stream, and lose the last answers.
#pragma once

#include <memory>

#include "frontend/zookeeper/service.h"
#include "net/reactor.h"
#include "net/tls_stream.h"

namespace quorate::server::zookeeper {

class Socket final : public net::StreamEvents, public net::Flushable, public std::enable_shared_from_this<Socket> {
 public:
  Socket(net::Reactor& reactor, std::unique_ptr<net::Stream> stream) : reactor_(reactor), stream_(std::move(stream)) {}
  // One of them or none, before Serve. A client's certificate becomes its id of scheme x509.
  void RequireTls(env::TlsContext& context);
  void OfferTls(std::shared_ptr<env::TlsContext> context) { optional_tls_ = std::move(context); }
  void Serve(frontend::zookeeper::Service& service);
  void SetSubject(const std::string& subject);  // after Serve, where TLS ends elsewhere

 private:
  void OnReadable() override;
  void OnWritable() override;
  void FlushNow() override;
  void OnSent(const net::IoResult& result, std::string_view bytes) override;
  void Wake();
  void ReadIfWanted();
  void IdentifyByCertificate();

  net::Reactor& reactor_;
  std::unique_ptr<net::Stream> stream_;
  std::shared_ptr<env::TlsContext> optional_tls_;                // until the first byte has come
  const net::TlsStream* unidentified_tls_ = nullptr;             // stream_, until its certificate is taken
  std::shared_ptr<frontend::zookeeper::Connection> connection_;  // and that has this; null at the end
  bool awaits_readable_ = false, awaits_writable_ = false;
  bool input_ended_ = false, output_ended_ = false;
};

}  // namespace quorate::server::zookeeper
