#include "pod/recovery_offer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/hex.h"
#include "base/quantities.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::size_t kOfferedSpacesMax = 1'000;

std::string_view ConditionOf(const server::RebuiltSpaceReport& replica) {
  if (replica.quarantined) return "quarantined";
  return replica.loss.empty() ? "whole" : "damaged";
}

// Parses GROUP:NAME:TERM:INDEX:CONDITION. The group tells a space from a deleted one of the same name.
bool DecodeOfferedReplica(std::string_view text, server::ReplicaReports* replicas) {
  const std::vector<std::string> fields = absl::StrSplit(std::string(text), ':');
  if (fields.size() != 5) return false;
  const std::optional<std::uint64_t> group = ParseInteger<std::uint64_t>(fields[0], 16);
  const std::optional<std::uint64_t> term = ParseInteger<std::uint64_t>(fields[2]);
  const std::optional<std::uint64_t> index = ParseInteger<std::uint64_t>(fields[3]);
  if (!group || !term || !index) return false;

  server::RebuiltSpaceReport& replica = (*replicas)[GroupId(*group)];
  replica.name = fields[1];
  replica.term = *term;
  replica.last_index = LogIndex(*index);
  replica.quarantined = fields[4] == "quarantined";
  if (fields[4] != "whole") replica.loss = fields[4];
  return true;
}

auto RankIn(const RecoveryOffer& offer, GroupId group) {
  const auto replica = offer.replicas.find(group);
  return server::SourceRank(replica == offer.replicas.end() ? server::RebuiltSpaceReport() : replica->second);
}

// Returns the first pod with the best replica of `group`. REQUIRES: `offers` is not empty.
int BestPodFor(const RecoveryOffers& offers, GroupId group) {
  return std::ranges::max_element(offers, {}, [group](const auto& entry) { return RankIn(entry.second, group); })
      ->first;
}

bool HasBestReplica(const RecoveryOffers& offers, int pod, GroupId group) {
  return RankIn(offers.at(pod), group) == RankIn(offers.at(BestPodFor(offers, group)), group);
}

}  // namespace

std::string EncodeOffer(const RecoveryOffer& offer) {
  std::string text = Hex(offer.cluster.value) + "," + Hex(offer.attempt);
  std::size_t count = 0;
  for (const auto& [group, replica] : offer.replicas) {  // `default` has the lowest group.
    if (++count > kOfferedSpacesMax) break;
    absl::StrAppend(&text, ",", Hex(group.value), ":", replica.name, ":", replica.term, ":", replica.last_index.value,
                    ":");
    text += ConditionOf(replica);
  }
  return text;
}

std::optional<RecoveryOffer> DecodeOffer(std::string_view text) {
  const std::vector<std::string_view> items = SplitList(text);
  if (items.size() < 2) return std::nullopt;
  RecoveryOffer offer;
  offer.cluster = ClusterId(ParseInteger<std::uint64_t>(items[0], 16).value_or(0));
  offer.attempt = ParseInteger<std::uint64_t>(items[1], 16).value_or(0);
  for (std::size_t i = 2; i < items.size(); ++i) {
    if (!DecodeOfferedReplica(items[i], &offer.replicas)) return std::nullopt;
  }
  return offer;
}

std::optional<int> ChooseSource(const RecoveryOffers& offers) {
  std::optional<int> source;
  std::size_t most_spaces = 0;
  for (const auto& [pod, offer] : offers) {
    if (!HasBestReplica(offers, pod, coord::kSystemGroup)) continue;
    std::size_t spaces = 0;
    for (const auto& [group, replica] : offer.replicas) {
      if (replica.last_index && HasBestReplica(offers, pod, group)) ++spaces;
    }
    if (spaces <= most_spaces) continue;
    source = pod;
    most_spaces = spaces;
  }
  return source;
}

std::vector<std::string> DescribeBetterReplicas(const RecoveryOffers& offers, int source, const PodNames& names,
                                                const std::string& volume) {
  const std::string old_folder = volume + "/cluster-" + Hex(offers.at(source).cluster.value);
  std::vector<std::string> lines;
  for (const auto& [group, own] : offers.at(source).replicas) {
    const int pod = BestPodFor(offers, group);
    const auto better = offers.at(pod).replicas.find(group);
    if (HasBestReplica(offers, source, group) || better == offers.at(pod).replicas.end()) continue;
    if (!better->second.last_index) continue;

    // The pod's other file systems are read-only, so the scratch directory must be on the volume.
    lines.push_back(absl::StrCat("space ", own.name, own.last_index ? " is more complete on " : " is only on ",
                                 names.Name(pod), ". To restore it from there, run: kubectl exec ", names.Name(pod),
                                 " -- quorate space restore ", own.name, own.last_index ? " --replace" : "",
                                 " --from-data-dir ", old_folder, " --scratch ", volume, " --data-dir ", volume));
  }
  return lines;
}

}  // namespace quorate::cli::kubernetes
