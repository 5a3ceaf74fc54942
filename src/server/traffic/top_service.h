// TopService implements the calls of quorate.v1.Traffic that look at or close clients, and the view of a space's
// storage. It asks the other nodes directly, so it needs no leader. The frontend has authorized each call.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "requests/request_gate.h"
#include "server/services/node_call_dispatcher.h"
#include "server/services/node_relay.h"
#include "server/traffic/usage_messages.h"
#include "spaces/manager/space_manager.h"

namespace quorate::v1 {
class DisconnectRequest;
class TopRequest;
}  // namespace quorate::v1

namespace quorate::server {

class TopService {
 public:
  TopService(NodeCallDispatcher& calls, spaces::SpaceManager& manager, requests::NodeContext& requests);

  void Tick();  // Call about every 100 ms.

 private:
  enum MessageType : NodeRelay::MessageType { kTop = 2, kStorage = 3, kDisconnect = 4 };  // Wire format.
  using Replies = NodeRelay::Replies;
  struct StorageScan;

  void Top(const v1::TopRequest& request, const CallReply& reply);
  void Storage(const v1::TopRequest& request, const CallReply& reply);
  void Disconnect(const v1::DisconnectRequest& request, const CallReply& reply);
  Status CheckSpaceExists(const std::string& name) const;

  // ---- This node's part
  void OnRelayedRequest(NodeRelay::MessageType type, const std::string& encoded, const CallReply& reply);
  SpaceUsageTable LocalSpaceUsage(const requests::UsageTables& tables, const std::string& only_space) const;
  void LocalTop(const v1::TopRequest& request, const CallReply& reply);
  // Runs `visit` on the thread of each gate, one after another, and then `done` on the main thread.
  void VisitGates(const std::function<void(requests::RequestGate&)>& visit, const std::function<void()>& done,
                  std::size_t index = 0);
  void ContinueScan(const std::shared_ptr<StorageScan>& scan);

  spaces::SpaceManager& manager_;
  spaces::SpaceContext& context_;
  requests::NodeContext& requests_;
  NodeRelay relay_;
  int running_scans_ = 0;
  std::uint64_t next_second_ns_ = 0;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
