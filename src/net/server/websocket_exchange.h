// WebSocketExchange: a websocket as one more way to carry a request and its answer: the client's messages are lines of
// the request's body, each piece of the answer is a message, and the answer's end closes. Private to net/.
//
// Made by H1ServerSession after the handshake; the connection serves nothing else afterwards. Thread rule: the
// reactor's thread. Invariant: only whole frames are queued, so a pong may stand between any two.
#pragma once

#include <cstddef>
#include <string>

#include "net/http/websocket.h"
#include "net/server/h1_exchange.h"

namespace quorate::net {

class WebSocketExchange final : public H1Exchange {
 public:
  WebSocketExchange(H1ServerSession& session, std::size_t max_message_bytes)
      : H1Exchange(session, false, false), reader_(max_message_bytes) {}

  void Greet(const HttpResponse& handshake) { Push(FormatHead(handshake, {})); }

  void Respond(HttpResponse response) override;
  void Begin(const HttpResponse& head) override;
  void Write(std::string piece) override;
  void End() override { Close({}); }

  // Takes the messages at the front of `input`, while the client takes what it is answered.
  void Read(std::string* input);
  bool MayRead() const;
  bool in_message() const { return reader_.in_message(); }
  bool client_closed() const { return reader_.end().has_value(); }

 private:
  void Close(const WebSocketEnd& end);

  WebSocketReader reader_;
};

}  // namespace quorate::net
