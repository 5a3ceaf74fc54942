// RecordedCall: a client's call that keeps what it hears. Test support only.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/client/grpc_client.h"

namespace quorate::net {

struct RecordedCall : ClientCallHandler {
  void OnMessage(std::string_view message) override { messages.emplace_back(message); }
  void OnDone(const CallEnd& ended) override {
    ++done;
    end = ended;
  }
  std::vector<std::string> messages;
  CallEnd end;
  int done = 0;
};

}  // namespace quorate::net
