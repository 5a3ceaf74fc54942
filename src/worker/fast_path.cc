#include "worker/fast_path.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "coord/errors.h"
#include "coord/kv/txn_cost.h"

namespace quorate::worker {
namespace {

// The group can estimate only whole records. A keys-only response is estimated like a full one, up to this cap. The cap
// exceeds a connection's buffer limit, so a connection gets one such response at a time.
constexpr std::uint64_t kKeysBytesMax = 32 << 20;

// Returns a size query for each range whose values `query` reads.
std::vector<coord::SizeQuery> RangesOf(const coord::Query& query) {
  std::vector<coord::SizeQuery> ranges;
  if (const auto* range = std::get_if<coord::RangeQuery>(&query)) {
    ranges.emplace_back().request = *range;
    return ranges;
  }
  const coord::TxnRequest& txn = std::get<coord::TxnQuery>(query).txn;
  for (const coord::Compare& compare : txn.compares) {
    if (compare.target != coord::Compare::Target::kValue) continue;
    ranges.emplace_back().request = coord::RangeQuery{{.key = compare.key, .end = compare.end}, {}};
  }
  for (const auto* branch : {&txn.success, &txn.failure}) {
    for (const coord::RequestOp& op : *branch) {
      ranges.emplace_back().request = coord::RangeQuery{std::get<coord::RangeRequest>(op), {}};
    }
  }
  return ranges;
}

// Whether the group would reject a request that visits all of these ranges. Estimating them one by one would do the
// very work that the limit forbids.
bool ExceedsOpLimit(coord::Backend& group, const coord::RequestContext& context,
                    const std::vector<coord::SizeQuery>& ranges) {
  if (ranges.size() <= coord::kKeyspacePassesMax) return false;
  coord::TxnRequest combined;
  for (const coord::SizeQuery& size : ranges) {
    const coord::RangeRequest& range = std::get<coord::RangeQuery>(size.request).range;
    if (range.end.empty()) continue;
    bool readable = false;  // A range that the caller may not read is not estimated.
    group.Read(context, coord::MayReadQuery{range.key, range.end},
               [&readable](const Result<coord::Answer>& answer) { readable = answer.ok(); });
    if (readable)
      combined.success.emplace_back(coord::RangeRequest{.key = range.key, .end = range.end, .count_only = true});
  }
  if (combined.success.size() <= coord::kKeyspacePassesMax) return false;
  return EstimateResponseBytes(group, context, std::move(combined)).status().reason() == Reason::kTooManyOps;
}

}  // namespace

ResponseSizeEstimator::ResponseSizeEstimator(const coord::Query& query)
    : size_queries_(RangesOf(query)), bytes_max_(kKeysBytesMax) {
  for (coord::SizeQuery& size : size_queries_) {
    if (!std::exchange(std::get<coord::RangeQuery>(size.request).range.keys_only, false)) bytes_max_ = UINT64_MAX;
  }
}

std::uint64_t ResponseSizeEstimator::Estimate(coord::Backend& group, const coord::RequestContext& context) {
  if (ExceedsOpLimit(group, context, size_queries_)) return 0;
  std::uint64_t bytes = 0;
  for (coord::SizeQuery& size : size_queries_) {
    group.Read(context, std::move(size), [&bytes](const Result<coord::Answer>& answer) {
      if (answer.ok()) bytes += std::get<std::uint64_t>(answer->body);  // On an error, the read itself will fail too.
    });
  }
  return std::min(bytes, bytes_max_);
}

Result<std::uint64_t> EstimateResponseBytes(coord::Backend& group, const coord::RequestContext& context,
                                            const coord::CommandBody& body) {
  Result<std::uint64_t> bytes = std::uint64_t{0};
  const std::shared_ptr<const coord::CommandBody> borrowed(std::shared_ptr<void>(), &body);
  group.Read(context, coord::SizeQuery{borrowed}, [&bytes](const Result<coord::Answer>& answer) {
    bytes = answer.ok() ? Result<std::uint64_t>(std::get<std::uint64_t>(answer->body)) : answer.status();
  });
  return bytes;
}

}  // namespace quorate::worker
