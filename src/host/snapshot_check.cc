#include "host/snapshot_check.h"

#include "store/state_verifier.h"

namespace quorate::host {
namespace {

class StateHashCheck final : public replica::SnapshotContentCheck {
 public:
  Status Add(std::uint8_t table, std::string_view key, std::string_view value) override {
    return verifier_.Add(static_cast<store::Table>(table), key, value);
  }
  Status Finish(std::uint64_t state_hash) const override { return verifier_.CheckAll(state_hash); }

 private:
  store::StateVerifier verifier_;
};

}  // namespace

std::unique_ptr<replica::SnapshotContentCheck> MakeStateHashCheck() {
  return std::make_unique<StateHashCheck>();
}

}  // namespace quorate::host
