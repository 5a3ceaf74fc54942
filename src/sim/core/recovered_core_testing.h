// RecoveredCore: a core that says of itself what a test wants a start to have recovered.
//
// Used by the tests of the checkers of promises. Thread rule: none.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "consensus/core.h"

namespace quorate::sim {

class RecoveredCore final : public consensus::Core {
 public:
  explicit RecoveredCore(std::map<std::string, std::uint64_t> numbers) : numbers_(std::move(numbers)) {}
  void Inspect(consensus::Inspector& out) const override {
    for (const auto& [name, value] : numbers_) out.Number(name, value);
  }
  const consensus::Traits& traits() const override { return traits_; }
  void Step(consensus::Event) override {}
  bool HasReady() const override { return false; }
  consensus::Ready TakeReady() override { return {}; }
  std::optional<Ticks> NextDeadline() const override { return std::nullopt; }
  consensus::SnapshotMeta MetaAt(LogIndex) const override { return {}; }
  void CheckInvariants() const override {}
  std::unique_ptr<Core> Clone() const override { return nullptr; }
  std::uint64_t Fingerprint() const override { return 0; }

 private:
  std::map<std::string, std::uint64_t> numbers_;
  consensus::Traits traits_;
};

}  // namespace quorate::sim
