// SharedAnswers keeps the lists of the catalog that were rendered in the last few seconds, so that a change that wakes
// a thousand identical queries is rendered and compressed once. It runs on the main thread.
//
// A caller gets an answer that was made for another caller only if all of this holds:
// 1. Both ask the same: their requests have the same key.
// 2. The answer is not older than the state that the caller saw after its own read barrier. The version of an answer is
//    the index of the last change to anything that it shows.
// 3. The caller's current rights would have produced the same answer (visibility.h).
//
// A large answer is rendered in the background, and other callers for its key wait in the same queue of LongReads. By
// their turn the state may have changed again. Rule 2 lets them use the answer all the same, so a check that flaps
// faster than the list is rendered does not make each of them render it.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/consul/request.h"
#include "frontend/consul/visibility.h"
#include "net/http/http_server.h"

namespace quorate::frontend::consul {

struct SharedAnswer {
  Index version = 0;
  Index index = 0;  // For X-Consul-Index.
  Visibility visibility;
  std::shared_ptr<const net::SharedBody> body = {};
  bool compressed = false;
};

class SharedAnswers {
 public:
  // Returns the parts of a request that can affect its answer. `agent_node` is what ?near=_agent stands for.
  static std::string KeyOf(std::string_view route_path, const Request& request, std::string_view agent_node);

  // Returns an answer for `rights` whose version lies in [`oldest`, `current`], or null. It is valid until the next
  // call of a method that is not const.
  const SharedAnswer* Find(const std::string& key, Index oldest, Index current, const Rights& rights) const;
  // Stores `answer`, which was made for `rights`, in place of their earlier answers.
  void Add(const std::string& key, SharedAnswer answer, const Rights& rights);

  // These remember that an answer for `key` has recently been too expensive for the event loop.
  void MarkLarge(const std::string& key);
  bool IsLarge(const std::string& key) const;

  void DropOldAnswers(std::uint64_t now_ns);  // Call it about once a second.

 private:
  struct Entry {
    std::vector<SharedAnswer> answers;  // For tokens that see different records, oldest first.
    bool is_large = false;
  };
  struct Generation {
    absl::flat_hash_map<std::string, Entry> entries;
    std::size_t bytes = 0;
  };

  Entry& EntryToChange(const std::string& key);

  // When `current_` is full or old, it replaces `previous_`.
  Generation current_, previous_;
  std::uint64_t next_drop_ns_ = 0;
};

}  // namespace quorate::frontend::consul
