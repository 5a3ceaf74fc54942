// SpaceAdminService implements quorate.v1.Spaces: it creates, updates, moves, deletes and lists spaces. The frontend
// authorizes each request and forwards it in serialized form.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <string>

#include "node/config/config.h"
#include "server/services/node_call_dispatcher.h"
#include "spaces/manager/space_manager.h"

namespace quorate::v1 {
class DeleteSpaceRequest;
class FleetPolicyRequest;
class ListSpacesRequest;
class SpaceMove;
class SpaceRequest;
}  // namespace quorate::v1

namespace quorate::server {

class SpaceAdminService {
 public:
  SpaceAdminService(NodeCallDispatcher& calls, const ServeConfig& config, spaces::SpaceManager& manager);

  // Builds the table row for a new space. The protocol and the quota default to this node's settings.
  Result<coord::Space> NewSpace(const v1::SpaceRequest& request) const;
  // Returns INVALID_ARGUMENT if a port of `space` collides with a port of this node, or if --require-auth forbids it.
  Status CheckPorts(const coord::Space& space) const;

 private:
  using ReplyFn = std::function<void(Result<std::string>)>;
  template <class Request, class... Rest>
  void RegisterHandler(NodeCallDispatcher& calls, NodeMethod method,
                       void (SpaceAdminService::*handler)(const Request&, Rest...));

  void Create(const v1::SpaceRequest& request, const ReplyFn& reply, const coord::Origin& origin);
  void Update(const v1::SpaceRequest& request, const ReplyFn& reply, const coord::Origin& origin);
  void Delete(const v1::DeleteSpaceRequest& request, const ReplyFn& reply, const coord::Origin& origin);
  void Move(const v1::SpaceMove& request, const ReplyFn& reply, const coord::Origin& origin);
  void SetPolicy(const v1::FleetPolicyRequest& request, const ReplyFn& reply, const coord::Origin& origin);
  void Describe(const v1::SpaceRequest& request, const ReplyFn& reply);
  void UpdateDefault(const v1::SpaceRequest& request, const ReplyFn& reply, const coord::Origin& origin);
  void DescribeDefault(bool serializable, const ReplyFn& reply);
  void List(const v1::ListSpacesRequest& request, const ReplyFn& reply);
  void Balance(const v1::ListSpacesRequest& request, const ReplyFn& reply);

  spaces::Done ReplyWithSpaceInfo(std::string name, ReplyFn reply);
  void ReplyFromReports(GroupId group_filter, bool serializable, const ReplyFn& reply,
                        std::function<std::string(const spaces::Reports&)> encode);
  const coord::SpaceTable& table() const { return manager_.context().table(); }

  const ServeConfig& config_;
  spaces::SpaceManager& manager_;
};

}  // namespace quorate::server
