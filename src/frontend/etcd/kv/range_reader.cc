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
  const bool in_key_order =
      request.target == RangeRequest::SortTarget::kKey && request.order != RangeRequest::SortOrder::kDescend;
  return in_key_order && request.min_mod == 0 && request.max_mod == 0 && request.min_create == 0 &&
         request.max_create == 0;
}

RangeReader::RangeReader(coord::Backend& backend, RangeRequest request)
    : backend_(backend), rest_(std::move(request)), limit_(std::max<std::int64_t>(0, rest_.limit)) {}

void RangeReader::Next(const coord::RequestContext& context, const coord::PageLimits& limits,
                       std::function<void(Result<Part>)> done) {
  coord::RangeQuery query{rest_, limits, false, passes_held_keys_};
  query.range.count_only = rest_.count_only || (limit_ > 0 && taken_ == limit_);
  if (limit_ > 0) query.range.limit = limit_ - taken_;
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
    taken_ += static_cast<std::int64_t>(part.range.kvs.size());
    count_ += part.range.count;
    rest_.key = part.next_key;
    done(Part{std::move(part.range.kvs), part.next_key.empty()});
  });
}

}  // namespace quorate::frontend::etcd
