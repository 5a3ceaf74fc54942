// CasKeys chooses the keys of `quorate bench cas`, builds its transactions and checks their responses. It remembers
// each key's revision and lets a key have only one write in flight, so every compare must succeed. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "etcd/rpc.pb.h"

namespace quorate::cli {

class CasKeys {
 public:
  // No key is available until it has been released once.
  CasKeys(std::uint64_t keys, std::size_t value_bytes);

  // Returns an incompressible value.
  std::string_view ValueFor(std::uint64_t random) const;
  // Returns an available key, which stays unavailable until it is released. REQUIRES that there is one.
  std::uint64_t Take(std::uint64_t random);
  void Release(std::uint64_t key) { available_.push_back(key); }

  void SetRevision(std::uint64_t key, Revision revision) { keys_.at(key).revision = revision; }
  // A write that ended with an error may still take effect at any time, so a compare of that key may fail afterwards.
  void MarkUncertain(std::uint64_t key) { keys_.at(key).uncertain = true; }

  std::string Encode(std::uint64_t key, const std::string& name, std::uint64_t random);
  // Returns what is wrong with the response, or an empty string. `floor` is the highest revision that was acknowledged
  // before the request was sent.
  std::string Check(std::uint64_t key, std::string_view response, Revision floor);
  Revision last_revision() const { return response_.header().revision(); }

 private:
  struct Key {
    Revision revision = 0;
    bool uncertain = false;
  };

  const std::size_t value_bytes_;
  const std::string noise_;  // Each value is a part of this.
  std::vector<Key> keys_;
  std::vector<std::uint64_t> available_;
  etcdserverpb::TxnRequest request_;  // The messages are reused to save allocations.
  etcdserverpb::TxnResponse response_;
};

}  // namespace quorate::cli
