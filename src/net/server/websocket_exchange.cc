#include "net/server/websocket_exchange.h"

#include <optional>
#include <utility>

#include "net/http/grpc_server.h"
#include "net/server/h1_server_session.h"

namespace quorate::net {

void WebSocketExchange::Respond(HttpResponse response) {
  Write(std::move(response.body));
  End();
}

// The handshake was the answer's head: its status and headers have no place any more.
void WebSocketExchange::Begin(const HttpResponse& head) {
  static_cast<void>(head);
}

void WebSocketExchange::Write(std::string piece) {
  if (piece.ends_with('\n')) piece.pop_back();
  if (ended() || piece.empty()) return;
  Push(FrameHead(WebSocketFrame::kText, piece.size()));
  Push(std::move(piece));
}

void WebSocketExchange::Close(const WebSocketEnd& end) {
  if (ended()) return;
  MarkEnded();
  Push(CloseFrame(end));
}

bool WebSocketExchange::MayRead() const {
  return !client_closed() && queued_bytes() <= kCallQueueCapBytes;
}

void WebSocketExchange::Read(std::string* input) {
  std::size_t at = 0;
  while (MayRead()) {
    std::optional<WebSocketMessage> message = reader_.Next(*input, &at);
    if (!message.has_value()) break;
    if (ended()) continue;
    if (message->ping) {
      Push(FrameHead(WebSocketFrame::kPong, message->payload.size()) + message->payload);
    } else {
      Receive(message->payload += '\n');
    }
  }
  input->erase(0, at);
  if (!client_closed() || ended()) return;
  if (!reader_.end()->why.empty()) session().CountFault();
  Close(*reader_.end());
}

}  // namespace quorate::net
