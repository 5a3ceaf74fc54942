// HistoryService implements quorate.v1.Journal. It asks all nodes, because a node keeps its records of a replica that
// has moved away. The frontend has authorized each call.
//
// Runs on the main thread.
#pragma once

#include <string>

#include "server/history/journal_thread.h"
#include "server/services/node_call_dispatcher.h"
#include "server/services/node_relay.h"
#include "spaces/manager/space_manager.h"

namespace quorate::v1 {
class HistoryRequest;
}

namespace quorate::server {

class HistoryService {
 public:
  // `journal` is null if this node keeps none.
  HistoryService(NodeCallDispatcher& calls, spaces::SpaceManager& manager, JournalThread* journal);

  void Tick();  // Call about every 100 ms.

 private:
  static constexpr NodeRelay::MessageType kReadPage = 2;  // Wire format.

  void History(const v1::HistoryRequest& request, const CallReply& reply);
  void ReadLocalPage(NodeRelay::MessageType type, const std::string& encoded, const CallReply& reply);

  spaces::SpaceManager& manager_;
  JournalThread* const journal_;
  NodeRelay relay_;
  int running_calls_ = 0;
};

}  // namespace quorate::server
