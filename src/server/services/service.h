// Service: quorate.v1.Spaces, over the fleet. The frontend has judged who asks, and passes the messages on as they are.
//
// Owned by FleetNode. Thread rule: the home thread.
#pragma once

#include <functional>
#include <string>

#include "node/config/config.h"
#include "spaces/manager/fleet.h"

namespace quorate::v1 {
class DeleteSpaceRequest;
class FleetPolicyRequest;
class ListSpacesRequest;
class SpaceMove;
class SpaceRequest;
}  // namespace quorate::v1

namespace quorate::server::spaces {

class Service {
 public:
  Service(const ServeConfig& config, fleet::SpaceManager& manager);

  // What `asked` says of a new space, with this member's defaults for the rest.
  Result<coord::Space> NewSpace(const v1::SpaceRequest& asked) const;

 private:
  using Answer = std::function<void(Result<std::string>)>;
  template <class Request>
  void Serve(const char* method, void (Service::*answer)(const Request&, const Answer&));

  void Create(const v1::SpaceRequest& request, const Answer& answer);
  void Update(const v1::SpaceRequest& request, const Answer& answer);
  void Delete(const v1::DeleteSpaceRequest& request, const Answer& answer);
  void Move(const v1::SpaceMove& request, const Answer& answer);
  void SetPolicy(const v1::FleetPolicyRequest& request, const Answer& answer);
  void Describe(const v1::SpaceRequest& request, const Answer& answer);
  void List(const v1::ListSpacesRequest& request, const Answer& answer);
  void Balance(const v1::ListSpacesRequest& request, const Answer& answer);

  fleet::Done ThenShow(std::string name, Answer answer);
  void Survey(bool serializable, const Answer& answer, std::function<std::string(const fleet::Reports&)> tell);
  const coord::SpaceTable& table() const { return manager_.context().table(); }

  const ServeConfig& config_;
  fleet::SpaceManager& manager_;
};

}  // namespace quorate::server::spaces
