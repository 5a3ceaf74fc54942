#include "frontend/dns/packing.h"

#include <algorithm>
#include <utility>

#include "base/scatter.h"

namespace quorate::frontend::dns {

Summary Packing::Pack(const Records& records, const net::IpAddress& client, std::size_t limit, std::string* out) {
  const std::size_t begin = out->size();
  std::size_t owner_at = kHeaderBytes;
  for (const Records::Alias& alias : records.aliases) {
    AppendPointer(owner_at, out);
    owner_at = out->append(alias.body).size() - alias.target.size();
  }
  out->append(records.authority);  // then no answer follows
  if (out->size() > limit) {
    out->resize(begin);
    return {.code = records.code, .truncated = true};
  }
  Choose(records, client, limit - out->size());
  named_at_.resize(records.glue.size());
  for (const Records::Answer* answer : shuffled_) {
    AppendPointer(owner_at, out);
    out->append(answer->body);
    if (answer->glue) named_at_[*answer->glue] = out->size() - records.glue[*answer->glue].name.size();
  }
  return {.code = records.code,
          .truncated = chosen_.size() < records.answers.size(),
          .answers = records.aliases.size() + chosen_.size(),
          .authorities = records.authority.empty() ? 0U : 1U,
          .additionals = AppendGlue(records, limit, out)};
}

void Packing::Choose(const Records& records, const net::IpAddress& client, std::size_t free_bytes) {
  const std::vector<Records::Answer>& ring = records.answers;
  const std::optional<net::IpAddress> near = records.near_client ? client : records.near;
  auto next = near ? std::ranges::find(ring, near, &Records::Answer::host) : ring.end();
  const bool first_stays = next != ring.end();
  if (!first_stays) next = std::ranges::lower_bound(ring, Scatter(client.bytes()), {}, &Records::Answer::rank);
  for (chosen_.clear(); chosen_.size() < ring.size(); ++next) {
    if (next == ring.end()) next = ring.begin();
    const std::size_t bytes = kPointerBytes + next->body.size();
    if (bytes > free_bytes) break;
    free_bytes -= bytes;
    chosen_.push_back(&*next);
  }
  shuffled_ = chosen_;
  if (!shuffled_.empty()) std::shuffle(shuffled_.begin() + (first_stays ? 1 : 0), shuffled_.end(), chance_);
}

std::size_t Packing::AppendGlue(const Records& records, std::size_t limit, std::string* out) {
  std::size_t count = 0;
  for (const Records::Answer* answer : chosen_) {
    const std::size_t name_at = answer->glue ? std::exchange(named_at_[*answer->glue], 0) : 0;
    if (name_at == 0) continue;
    const Records::Glue& glue = records.glue[*answer->glue];
    const bool points = name_at < kPointerReach;
    if (out->size() + (points ? kPointerBytes : glue.name.size()) + glue.body.size() > limit) break;
    if (points) AppendPointer(name_at, out);
    out->append(points ? "" : glue.name).append(glue.body);
    ++count;
  }
  return count;
}

}  // namespace quorate::frontend::dns
