// Implements CheckRoundTrips().
#include <algorithm>
#include <map>
#include <utility>

#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

// An election takes two round trips, and must end before the next member starts one. The remedy leaves more room.
constexpr std::int64_t kRoundTripsPerElectionMin = 5;
constexpr std::int64_t kRoundTripsPerElectionAdvised = 10;
// A read replica gives up a leader that does not answer within the timeout.
constexpr std::int64_t kRoundTripsToReadReplicaMin = 2;
constexpr std::int64_t kDistantUs = 10'000;

struct RoundTrip {
  const HealthReport* from;
  const MemberStatus* from_status;
  const MemberStatus* to;
  std::int64_t us;
};

// A busy member makes a round trip look longer, so each pair counts with the lower of the two members' figures.
std::vector<RoundTrip> MeasuredRoundTrips(const ClusterHealth& cluster) {
  std::vector<RoundTrip> all;
  for (const HealthReport& report : cluster.reports()) {
    const MemberStatus* self = report.FindMember(report.id);
    for (const MemberStatus& peer : report.members) {
      if (self == nullptr || peer.round_trip_us < 0) continue;
      const HealthReport* other = cluster.FindReport(peer.id);
      const MemberStatus* reverse = other == nullptr ? nullptr : other->FindMember(report.id);
      if (reverse != nullptr && reverse->round_trip_us >= 0)
        all.push_back({&report, self, &peer, std::min(peer.round_trip_us, reverse->round_trip_us)});
    }
  }
  return all;
}

std::string FormatRoundTrip(std::int64_t us) {
  return us < kDistantUs ? Concat(us / 1'000, ".", us / 100 % 10, " ms") : Concat(us / 1'000, " ms");
}

void CheckElectionTimeout(const std::vector<RoundTrip>& round_trips, Findings* out) {
  const RoundTrip* worst = nullptr;
  for (const RoundTrip& trip : round_trips) {
    const int voters = (trip.from_status->NeverVotes() ? 0 : 1) + (trip.to->NeverVotes() ? 0 : 1);
    if (voters == 0 || trip.from->election_ms <= 0) continue;
    const std::int64_t needed = voters == 2 ? kRoundTripsPerElectionMin : kRoundTripsToReadReplicaMin;
    const bool too_short = trip.from->election_ms < needed * trip.us / 1'000;
    if (too_short && (worst == nullptr || trip.us > worst->us)) worst = &trip;
  }
  if (worst == nullptr) return;
  const std::int64_t advised_ms = (kRoundTripsPerElectionAdvised * worst->us / 1'000 + 99) / 100 * 100;
  out->push_back({Severity::kWarning,
                  Check::kRoundTrip,
                  "",
                  Concat("the election timeout of ", worst->from->election_ms,
                         " ms is too short for the round trip of ", FormatRoundTrip(worst->us), " between ",
                         worst->from->name, " and ", worst->to->name, ", so members may keep losing their leader"),
                  {{Concat("Restart all members, one at a time, with --election-timeout ", advised_ms, "ms")}}});
}

// A member without a zone stands for itself, and is listed only if it is distant.
void ListRoundTrips(const std::vector<RoundTrip>& round_trips, Findings* out) {
  constexpr std::size_t kListedMax = 15;
  const auto place = [](const MemberStatus& member) {
    return member.zone.empty() ? member.name : "zone " + member.zone;
  };
  std::map<std::pair<std::string, std::string>, std::int64_t> longest_us;
  for (const RoundTrip& trip : round_trips) {
    const std::string from = place(*trip.from_status), to = place(*trip.to);
    const bool has_zones = !trip.from_status->zone.empty() && !trip.to->zone.empty();
    if (from >= to || (!has_zones && trip.us < kDistantUs)) continue;
    std::int64_t& us = longest_us[{from, to}];
    us = std::max(us, trip.us);
  }
  if (longest_us.empty()) return;
  Finding note{Severity::kNote, Check::kRoundTrip, "", "", {}};
  std::int64_t max_us = 0;
  for (const auto& [places, us] : longest_us) {
    max_us = std::max(max_us, us);
    if (note.details.size() < kListedMax)
      note.details.push_back(Concat(places.first, " to ", places.second, ": ", FormatRoundTrip(us)));
  }
  note.message = Concat("round trips between sites take up to ", FormatRoundTrip(max_us));
  out->push_back(std::move(note));
}

}  // namespace

void CheckRoundTrips(const ClusterHealth& cluster, Findings* out) {
  const std::vector<RoundTrip> round_trips = MeasuredRoundTrips(cluster);
  CheckElectionTimeout(round_trips, out);
  ListRoundTrips(round_trips, out);
}

}  // namespace quorate::server::health
