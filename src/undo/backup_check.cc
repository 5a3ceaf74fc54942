#include "undo/backup_check.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "undo/recorded_changes.h"

namespace quorate::cli::undo {
namespace {

// Covers the difference between the members' clocks, and the time from a write's timestamp until it is applied.
constexpr std::int64_t kTimeToleranceMs = 60'000;

// The functions below return the contradiction that they have found, or an empty string.

// The id of a lone server does not depend on its address.
std::string CompareAddresses(const BackupSource& backup, const etcdserverpb::MemberListResponse& now) {
  const std::vector<coord::MemberInfo> then = backup.state->machine().members();
  if (then.size() != 1 || now.members_size() != 1) return "";

  const std::vector<std::string>& saved = then.front().client_urls;
  const auto& served = now.members(0).clienturls();
  if (saved.empty() || served.empty() || std::ranges::find_first_of(saved, served) != saved.end()) return "";
  return "it comes from a server at " + absl::StrJoin(saved, ",");
}

std::string CompareWithJournal(const BackupSource& backup, bool has_one_clock, client::EtcdClient& client) {
  const std::int64_t created_ms = NsToMs(backup.created_ns);
  if (created_ms <= kTimeToleranceMs) return "";  // The file does not say when it was made.

  const Result<RevisionBounds> before = RevisionBoundsAt(client, created_ms - kTimeToleranceMs);
  if (before.ok() && backup.saved_revision < before->lowest)
    return absl::StrCat("it has revision ", backup.saved_revision, ", but this space was at ", before->lowest, " then");

  const Result<RevisionBounds> after = RevisionBoundsAt(client, created_ms + (has_one_clock ? 1 : kTimeToleranceMs));
  if (after.ok() && backup.saved_revision > after->highest)
    return absl::StrCat("it has revision ", backup.saved_revision, ", which this space had not reached then");
  return "";
}

}  // namespace

Status CheckBackupIsOfSpace(const BackupSource& backup, std::optional<Revision> current, client::EtcdClient& client) {
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse members, client.MemberList({}));

  std::string contradiction;
  const Revision newest = backup.state->machine().revision();
  if (current && newest > *current)
    contradiction = absl::StrCat("it has revision ", newest, ", but this space is only at ", *current);
  if (contradiction.empty()) contradiction = CompareAddresses(backup, members);
  if (contradiction.empty()) contradiction = CompareWithJournal(backup, members.members_size() == 1, client);
  if (contradiction.empty()) return Status::Ok();

  return Status::FailedPrecondition("the source seems to belong to another cluster with the same id: " + contradiction +
                                    ". If you know that it is this cluster's, add --same-cluster");
}

}  // namespace quorate::cli::undo
