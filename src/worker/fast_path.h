// FastPath combines the steps of a request (read barrier, response size estimate, and the read or proposal itself) into
// one call, so that a request to a group on another thread needs only one round trip.
//
// Only requests with small responses are executed this way. For a large response the frontend must first reserve buffer
// space on the connection. Otherwise concurrent requests could all build their responses before the first one is
// counted.
//
// The rules for threads and callbacks are those of coord::Backend.
#pragma once

#include <cstdint>
#include <functional>
#include <variant>

#include "coord/backend.h"

namespace quorate::worker {

// This size times a connection's limit of open calls bounds the unreserved responses that the connection can buffer.
inline constexpr std::uint64_t kSmallResponseBytes = 4096;

// The request was not executed. The caller should reserve `bytes` and then send the request to the backend.
template <class Request>
struct TooLarge {
  Request request;
  std::uint64_t bytes = 0;
};

class FastPath {
 public:
  using SmallReadResult = std::variant<Result<coord::Answer>, TooLarge<coord::Query>>;
  using SmallProposeResult = std::variant<Result<coord::CommandOutcome>, TooLarge<coord::CommandBody>>;

  virtual ~FastPath() = default;
  // Passes a read barrier first, unless `serializable` is set. REQUIRES a RangeQuery or a TxnQuery.
  virtual void ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                           std::function<void(SmallReadResult)> done) = 0;
  virtual void ProposeIfSmall(coord::RequestContext context, coord::Command command,
                              std::function<void(SmallProposeResult)> done) = 0;
};

// Estimates the size of the response to a RangeQuery or a TxnQuery. The state of `group` must be on the calling thread,
// so that the group answers size queries synchronously.
class ResponseSizeEstimator {
 public:
  explicit ResponseSizeEstimator(const coord::Query& query);
  std::uint64_t Estimate(coord::Backend& group, const coord::RequestContext& context);  // Call at most once.

 private:
  std::vector<coord::SizeQuery> size_queries_;
  std::uint64_t bytes_max_;
};
// Estimates the size of the response to a command, with the same requirement on `group`.
Result<std::uint64_t> EstimateResponseBytes(coord::Backend& group, const coord::RequestContext& context,
                                            const coord::CommandBody& body);

}  // namespace quorate::worker
