#include "frontend/dns/record_packer.h"

#include <algorithm>
#include <utility>

#include "base/hash/stable_hash.h"

namespace quorate::frontend::dns {
namespace {

auto FindNearAnswer(const std::vector<Records::Answer>& answers, const Records& records, const net::IpAddress& client) {
  if (records.near == Records::Near::kClient) return std::ranges::find(answers, client, &Records::Answer::host);
  if (records.near == Records::Near::kNamedHost) return std::ranges::find(answers, true, &Records::Answer::is_near);
  return answers.end();
}

}  // namespace

const Records::Answer& RecordPacker::ChooseAlias(const Records& records, const net::IpAddress& client) {
  const auto near = FindNearAnswer(records.aliases, records, client);
  return near != records.aliases.end() ? *near : records.aliases[RandomBelow(records.aliases.size())];
}

ResponseSummary RecordPacker::Pack(std::span<const Records::Answer* const> aliases, const Records& records,
                                   const net::IpAddress& client, std::size_t limit, std::string* out) {
  const std::size_t begin = out->size();
  std::size_t owner_offset = kHeaderBytes;
  for (const Records::Answer* alias : aliases) {
    AppendPointer(owner_offset, out);
    owner_offset = out->size() + kRecordHeaderBytes;
    out->append(alias->body);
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
          .truncated = selected_.size() < std::min(records.answers.size(), records.answers_max),
          .answers = aliases.size() + selected_.size(),
          .authorities = records.authority.empty() ? 0U : 1U,
          .additionals = AppendGlue(records, limit, out)};
}

void RecordPacker::SelectAnswers(const Records& records, const net::IpAddress& client, std::size_t free_bytes) {
  const std::vector<Records::Answer>& ring = records.answers;
  auto next = FindNearAnswer(ring, records, client);
  const bool pin_first = next != ring.end();
  if (!pin_first && records.answers_max < ring.size()) {
    next = ring.begin() + static_cast<std::ptrdiff_t>(RandomBelow(ring.size()));
  } else if (!pin_first) {
    next = std::ranges::lower_bound(ring, StableHash(client.bytes()), {}, &Records::Answer::rank);
  }

  for (selected_.clear(); selected_.size() < std::min(ring.size(), records.answers_max); ++next) {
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
    const std::size_t begin = out->size();
    for (const std::string& body : glue.bodies) {
      if (use_pointer) AppendPointer(name_offset, out);
      out->append(use_pointer ? "" : glue.name).append(body);
      if (out->size() <= limit) continue;
      out->resize(begin);  // A resolver would take some of a name's addresses for all of them.
      return count;
    }
    count += glue.bodies.size();
  }
  return count;
}

}  // namespace quorate::frontend::dns
