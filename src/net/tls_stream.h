// TlsStream: Stream over another stream, with TLS in between. The handshake runs by itself from the first wait on;
// until it is over, reads and writes would block, and both who wait are told of its end.
//
// Made by the listener and the channel. Thread rule: the reactor's thread; the events come from the loop. Invariants:
//  1. An idle stream owns no buffer (env/posix/tls_session.h).
//  2. A handshake has no time limit of its own: its owner looks at handshaking() and closes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "env/posix/tls_context.h"
#include "net/reactor.h"
#include "net/stream.h"

namespace quorate::net {

class TlsStream final : public Stream {
 public:
  static std::unique_ptr<TlsStream> Accept(Reactor& reactor, std::unique_ptr<Stream> below, env::TlsContext& context);
  static std::unique_ptr<TlsStream> Dial(Reactor& reactor, std::unique_ptr<Stream> below, env::TlsContext& context,
                                         const std::string& host);
  ~TlsStream() override;

  IoResult Read(std::span<char> into) override;
  IoResult Write(std::string_view from) override;
  void WaitReadable(std::shared_ptr<StreamEvents> events) override;
  void WaitWritable(std::shared_ptr<StreamEvents> events) override;
  void Close() override;
  bool Detach() override;
  void Attach(Reactor& reactor) override;
  bool EndWrites() override;
  bool HasUndeliveredBytes() const override;
  std::string peer() const override;
  bool encrypted() const override { return true; }
  bool handshaking() const override;
  std::string protocol() const override;
  std::string certificate_name() const override;
  std::string failure() const override;
  std::string server_name() const override;
  const X509* certificate() const;  // the other end's, verified; or null

 private:
  class Impl;
  explicit TlsStream(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace quorate::net
