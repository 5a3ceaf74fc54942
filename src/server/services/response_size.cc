#include "server/services/response_size.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "coord/errors.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kVoteBytesMax = 32 << 20;  // The cap on one part's estimate, for both branches together.
constexpr std::size_t kUncheckedScansMax = 4;      // No space refuses so few ranges.

// Collects all ranges that a part may return, as the request for a size query. It asks for values too, because a space
// reports no size for a keys-only range. Ranges that the part only visits are added as counts, which have no size.
struct RangeCollector {
  void AddScan(const std::string& key, const std::string& end) {
    if (!end.empty()) request.success.emplace_back(coord::RangeRequest{.key = key, .end = end, .count_only = true});
  }
  void Add(const coord::RangeRequest& range) {
    if (range.count_only) return AddScan(range.key, range.end);
    ++returned_ranges;
    coord::RangeRequest with_values = range;
    with_values.keys_only = false;
    request.success.emplace_back(std::move(with_values));
  }
  void Add(const coord::PutRequest& put) {
    written_bytes += put.key.size() + put.value.size();
    if (put.prev_kv) Add(coord::RangeRequest{put.key, {}});
  }
  void Add(const coord::DeleteRangeRequest& erase) {
    erase.prev_kv ? Add(coord::RangeRequest{erase.key, erase.end}) : AddScan(erase.key, erase.end);
  }
  void Add(const std::shared_ptr<const coord::TxnRequest>& nested) {
    if (nested != nullptr) Add(*nested);
  }
  void Add(const coord::TxnRequest& txn) {
    for (const coord::Compare& compare : txn.compares) AddScan(compare.key, compare.end);
    for (const auto* branch : {&txn.success, &txn.failure}) {
      for (const coord::RequestOp& op : *branch) std::visit([this](const auto& operation) { Add(operation); }, op);
    }
  }

  coord::TxnRequest request = {};
  std::size_t returned_ranges = 0;
  std::uint64_t written_bytes = 0;  // Each returned range may also contain the part's own writes.
};

std::uint64_t StoredBytesIn(const Result<coord::Answer>& answer) {
  if (answer.ok()) return std::get<std::uint64_t>(answer->body);
  return answer.status().reason() == Reason::kReadsTooMuch ? kVoteBytesMax : 0;
}

struct SizeEstimate {
  void Add(std::uint64_t part_bytes) {
    bytes += std::min(part_bytes, kVoteBytesMax);
    if (--pending == 0) refusal.ok() ? done(bytes) : done(refusal);
  }

  std::function<void(Result<std::uint64_t>)> done;
  std::size_t pending = 1;  // Starts at 1 for the loop that sends the queries.
  std::uint64_t bytes = 0;
  Status refusal = {};
};

}  // namespace

void EstimateResponseBytes(coord::SpaceProvider& spaces, const std::vector<txn::Part>& parts, std::uint64_t deadline_ns,
                           std::function<void(Result<std::uint64_t>)> done) {
  const auto estimate = std::make_shared<SizeEstimate>(SizeEstimate{std::move(done)});
  for (const txn::Part& part : parts) {
    RangeCollector ranges;
    ranges.Add(part.request);
    for (const coord::UnchangedRange& range : part.unchanged) ranges.AddScan(range.key, range.end);
    if (ranges.returned_ranges == 0 && ranges.request.success.size() <= kUncheckedScansMax) continue;
    ++estimate->pending;
    const std::uint64_t own_write_bytes = ranges.written_bytes * ranges.returned_ranges;
    const std::shared_ptr<coord::Backend> space = spaces.Find(part.group);
    space->Read({deadline_ns, coord::ServerIdentity()},
                coord::SizeQuery{std::make_shared<const coord::CommandBody>(std::move(ranges.request))},
                [space, estimate, own_write_bytes](const Result<coord::Answer>& answer) {
                  if (answer.status().reason() == Reason::kTooManyOps) estimate->refusal = answer.status();
                  estimate->Add(own_write_bytes + StoredBytesIn(answer));
                });
  }
  estimate->Add(0);
}

}  // namespace quorate::server
