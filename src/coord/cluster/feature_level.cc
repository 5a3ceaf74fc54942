#include "coord/cluster/feature_level.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "coord/cluster/types.h"

namespace quorate::coord {
namespace {

constexpr std::uint8_t kFormatVersion = 1;

std::optional<std::uint32_t> Decode(std::string_view record) {
  Reader r(record);
  const std::uint8_t version = r.Get8();
  const std::uint32_t level = r.Get32();
  return r.Done() && version == kFormatVersion ? std::optional(level) : std::nullopt;
}

}  // namespace

std::string FeatureLevel::Encode(std::uint32_t level) {
  Writer w;
  w.Put8(kFormatVersion);
  w.Put32(level);
  return std::move(w).Take();
}

Status FeatureLevel::CheckKnown(std::uint64_t level, std::uint32_t known_max) {
  if (level <= known_max) return {};
  return {
      StatusCode::kUnimplemented,
      "the cluster is at feature level " + std::to_string(level) + ", and this build knows levels up to " +
          std::to_string(known_max) +
          ": start this member with the build that the others run, or a newer one, and no lower --feature-level-max"};
}

Status FeatureLevel::CheckRecord(std::string_view record, std::uint32_t known_max) {
  const std::optional<std::uint32_t> level = Decode(record);
  return level ? CheckKnown(*level, known_max) : Status::DataLoss("the feature level is damaged");
}

FeatureLevel::FeatureLevel(Tables& tables) : tables_(tables), now_(kFeatureLevelMin) {
  const std::optional<Bytes> stored = tables_.Get(store::Table::kMeta, kKey);
  if (stored) now_ = Decode(stored->view()).value_or(kFeatureLevelMin);
}

void FeatureLevel::Raise(std::uint32_t level) {
  if (level <= now_) return;
  if (now_ == kFeatureLevelMin) {
    tables_.Insert(store::Table::kMeta, std::string(kKey), Bytes(Encode(level)));
  } else {
    tables_.Replace(store::Table::kMeta, std::string(kKey), Encode(now_), Bytes(Encode(level)));
  }
  now_ = level;
}

}  // namespace quorate::coord
