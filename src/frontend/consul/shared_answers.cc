#include "frontend/consul/shared_answers.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kGenerationBytesMax = 16 << 20;
constexpr std::uint64_t kGenerationNs = 5 * kSecond;
constexpr std::size_t kAnswersPerKeyMax = 8;
constexpr std::size_t kEntryOverheadBytes = 256;
// These decide when a request is answered, or for whom, but not what the answer is.
constexpr std::string_view kParametersOutsideKey[] = {"cached",    "consistent", "dc",    "index",
                                                      "max_stale", "stale",      "token", "wait"};

std::size_t BytesOf(const SharedAnswer& answer) {
  return kEntryOverheadBytes + answer.visibility.bytes() + answer.body->bytes.size();
}

}  // namespace

std::string SharedAnswers::KeyOf(std::string_view route_path, const Request& request, std::string_view agent_node) {
  Writer key;
  key.PutBytes(route_path);
  key.PutBytes(request.name);
  key.Put8(request.accepts_gzip ? 1 : 0);
  key.PutBytes(request["near"] == "_agent" ? agent_node : "");
  for (const auto& [name, value] : request.parameters) {
    if (std::ranges::contains(kParametersOutsideKey, name)) continue;
    key.PutBytes(name);
    key.PutBytes(value);
  }
  return std::move(key).Take();
}

const SharedAnswer* SharedAnswers::Find(const std::string& key, Index oldest, Index current,
                                        const Rights& rights) const {
  for (const Generation* generation : {&current_, &previous_}) {
    const auto entry = generation->entries.find(key);
    if (entry == generation->entries.end()) continue;
    for (const SharedAnswer& answer : entry->second.answers) {
      if (oldest <= answer.version && answer.version <= current && answer.visibility.HoldsFor(rights)) return &answer;
    }
  }
  return nullptr;
}

void SharedAnswers::Add(const std::string& key, SharedAnswer answer, const Rights& rights) {
  std::vector<SharedAnswer>& answers = EntryToChange(key).answers;
  for (const SharedAnswer& earlier : answers) current_.bytes -= BytesOf(earlier);
  std::erase_if(answers, [&rights](const SharedAnswer& earlier) { return earlier.visibility.HoldsFor(rights); });
  if (answers.size() == kAnswersPerKeyMax) answers.erase(answers.begin());
  answers.push_back(std::move(answer));
  for (const SharedAnswer& kept : answers) current_.bytes += BytesOf(kept);
}

void SharedAnswers::MarkLarge(const std::string& key) {
  EntryToChange(key).is_large = true;
}

bool SharedAnswers::IsLarge(const std::string& key) const {
  const auto is_marked_in = [&key](const Generation& generation) {
    const auto entry = generation.entries.find(key);
    return entry != generation.entries.end() && entry->second.is_large;
  };
  return is_marked_in(current_) || is_marked_in(previous_);
}

void SharedAnswers::DropOldAnswers(std::uint64_t now_ns) {
  if (now_ns < next_drop_ns_) return;
  next_drop_ns_ = now_ns + kGenerationNs;
  previous_ = std::exchange(current_, {});
}

// A generation may exceed its limit by one answer, so that even the largest list is shared.
SharedAnswers::Entry& SharedAnswers::EntryToChange(const std::string& key) {
  if (current_.bytes > kGenerationBytesMax) previous_ = std::exchange(current_, {});
  const auto [entry, is_new] = current_.entries.try_emplace(key);
  if (is_new) current_.bytes += kEntryOverheadBytes + key.size();
  return entry->second;
}

}  // namespace quorate::frontend::consul
