#include "frontend/dns/record_packer.h"

#include <algorithm>
#include <utility>

#include "base/hash/stable_hash.h"

namespace quorate::frontend::dns {

ResponseSummary RecordPacker::Pack(const Records& records, const net::IpAddress& client, std::size_t limit,
                                   std::string* out) {
  const std::size_t begin = out->size();
  std::size_t owner_offset = kHeaderBytes;
  for (const Records::Alias& alias : records.aliases) {
    AppendPointer(owner_offset, out);
    owner_offset = out->append(alias.body).size() - alias.target.size();
  }
  out->append(records.authority);  // Non-empty only if there are no answers.
  if (out->size() > limit) {
    out->resize(begin);
    return {.code = records.code, .truncated = true};
  }
  SelectAnswers(records, client, limit - out->size());
  glue_name_offsets_.resize(records.glue.size());
  for (const Records::Answer* answer : shuffled_) {
    AppendPointer(owner_offset, out);
    out->append(answer->body);
    if (answer->glue) glue_name_offsets_[*answer->glue] = out->size() - records.glue[*answer->glue].name.size();
  }
  return {.code = records.code,
          .truncated = selected_.size() < records.answers.size(),
          .answers = records.aliases.size() + selected_.size(),
          .authorities = records.authority.empty() ? 0U : 1U,
          .additionals = AppendGlue(records, limit, out)};
}

void RecordPacker::SelectAnswers(const Records& records, const net::IpAddress& client, std::size_t free_bytes) {
  const std::vector<Records::Answer>& ring = records.answers;
  const std::optional<net::IpAddress> near = records.near_client ? client : records.near;
  auto next = near ? std::ranges::find(ring, near, &Records::Answer::host) : ring.end();
  const bool pin_first = next != ring.end();
  if (!pin_first) next = std::ranges::lower_bound(ring, StableHash(client.bytes()), {}, &Records::Answer::rank);
  for (selected_.clear(); selected_.size() < ring.size(); ++next) {
    if (next == ring.end()) next = ring.begin();
    const std::size_t bytes = kPointerBytes + next->body.size();
    if (bytes > free_bytes) break;
    free_bytes -= bytes;
    selected_.push_back(&*next);
  }
  shuffled_ = selected_;
  if (!shuffled_.empty()) std::shuffle(shuffled_.begin() + (pin_first ? 1 : 0), shuffled_.end(), random_);
}

std::size_t RecordPacker::AppendGlue(const Records& records, std::size_t limit, std::string* out) {
  std::size_t count = 0;
  for (const Records::Answer* answer : selected_) {
    const std::size_t name_offset = answer->glue ? std::exchange(glue_name_offsets_[*answer->glue], 0) : 0;
    if (name_offset == 0) continue;
    const Records::Glue& glue = records.glue[*answer->glue];
    const bool use_pointer = name_offset < kPointerOffsetLimit;
    if (out->size() + (use_pointer ? kPointerBytes : glue.name.size()) + glue.body.size() > limit) break;
    if (use_pointer) AppendPointer(name_offset, out);
    out->append(use_pointer ? "" : glue.name).append(glue.body);
    ++count;
  }
  return count;
}

}  // namespace quorate::frontend::dns
