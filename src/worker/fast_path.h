// Shortcuts: what takes a frontend several questions to its backend (the barrier, how large the answer will be, the
// thing itself) as one, for a group in another thread. Only small answers are made without the client having room for
// them: else all requests that arrive together would be answered before the first answer is counted.
//
// Implemented by EdgeBackend and by the backends of spaces, used by the frontend's KvService. Thread rule and answers
// as of coord::Backend.
#pragma once

#include <cstdint>
#include <functional>
#include <variant>

#include "coord/backend.h"

namespace quorate::worker {

// Times the calls that a connection may have open, this is what it may have waiting for it.
inline constexpr std::uint64_t kSmallResponseBytes = 4096;

// Nothing was done; who has room for so many bytes asks the backend.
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
  // Behind a barrier, unless `serializable`. REQUIRES a RangeQuery or a TxnQuery.
  virtual void ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                           std::function<void(SmallReadResult)> done) = 0;
  virtual void ProposeIfSmall(coord::RequestContext context, coord::Command command,
                              std::function<void(SmallProposeResult)> done) = 0;
};

// How large the answer to a RangeQuery or a TxnQuery will be, or that to a command. `group` has its state in this
// thread, so its index tells that from inside the call.
class ResponseSizeEstimator {
 public:
  explicit ResponseSizeEstimator(const coord::Query& query);
  std::uint64_t Estimate(coord::Backend& group, const coord::RequestContext& context);  // once

 private:
  std::vector<coord::SizeQuery> size_queries_;
  std::uint64_t bytes_max_;
};
Result<std::uint64_t> EstimateResponseBytes(coord::Backend& group, const coord::RequestContext& context,
                                            const coord::CommandBody& body);

}  // namespace quorate::worker
