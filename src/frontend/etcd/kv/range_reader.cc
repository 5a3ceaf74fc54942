#include "frontend/etcd/kv/range_reader.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

namespace quorate::frontend::etcd {
namespace {

using coord::RangeRequest;

constexpr std::size_t kCountedKeysFactor = 16;  // Counting a key is about this many times cheaper than reading it.

}  // namespace

bool RangeReader::Takes(const RangeRequest& request) {
  return request.target == RangeRequest::SortTarget::kKey && request.order != RangeRequest::SortOrder::kDescend;
}

RangeReader::RangeReader(coord::Backend& backend, RangeRequest request, std::shared_ptr<coord::RangeCursor> cursor)
    : backend_(backend),
      rest_(std::move(request)),
      cursor_(std::move(cursor)),
      limit_(std::max<std::int64_t>(0, rest_.limit)) {}

void RangeReader::Next(const coord::RequestContext& context, const coord::PageLimits& limits,
                       std::function<void(Result<Part>)> done) {
  coord::RangeQuery query{rest_, limits, false, passes_held_keys_, cursor_};
  query.range.count_only = rest_.count_only || more_;
  // Once the limit is reached, one more key shows whether the range goes on.
  if (limit_ > 0) query.range.limit = std::max<std::int64_t>(1, limit_ - taken_);
  if (query.range.count_only) {
    query.page = {limits.keys * kCountedKeysFactor, std::numeric_limits<std::uint64_t>::max()};
  }
  backend_.Read(context, std::move(query), [this, done = std::move(done)](Result<coord::Answer> read) {
    if (!read.ok()) return done(read.status());
    if (header_revision_ == 0) {
      header_revision_ = read->revision;
      if (rest_.revision <= 0) rest_.revision = header_revision_;
    }
    auto& part = std::get<coord::RangeAnswer>(read->body);
    const bool is_past_limit = limit_ > 0 && taken_ == limit_ && !part.range.kvs.empty();
    if (is_past_limit) part.range.kvs.clear();
    more_ = more_ || part.range.more || is_past_limit;
    taken_ += static_cast<std::int64_t>(part.range.kvs.size());
    count_ += part.range.count;
    rest_.key = part.next_key;
    done(Part{std::move(part.range.kvs), part.next_key.empty(), read->times});
  });
}

}  // namespace quorate::frontend::etcd
