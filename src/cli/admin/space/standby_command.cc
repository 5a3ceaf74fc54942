// Implements `quorate standby`, which shows how far behind a standby node is, and promotes it when the first site is
// lost.
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <memory>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "backup/restore/promote.h"
#include "backup/restore/restore.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/admin/space/space_command.h"
#include "cli/admin/space/spaces_client.h"
#include "cli/common/rebuild_output.h"
#include "client/retry.h"
#include "env/posix/host_port.h"
#include "env/posix/posix_clock.h"
#include "toolkit/blocking_http.h"
#include "toolkit/input.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"
#include "toolkit/table.h"

namespace quorate::cli::space {
namespace {

constexpr std::chrono::milliseconds kPromotionPollInterval(50);

std::string LossText(const v1::StandbyStatus::Replica& replica) {
  if (replica.missing()) return "the whole space";
  if (!replica.has_staleness_ms()) return "unknown: no contact with a leader since this node started";
  const std::uint64_t tenths = (replica.staleness_ms() + 99) / 100;
  return "writes of the last " + FormatGoDuration(tenths * 100 * kMillisecond);
}

std::string StandbyText(const v1::StandbyStatus& status) {
  const std::string node = Printable(status.node());
  Table table({"SPACE", "REVISION", "MAY LACK", "FURTHER AHEAD"});
  for (const auto& replica : status.replicas()) {
    table.Add({Printable(replica.space()), replica.missing() ? "-" : std::to_string(replica.revision()),
               LossText(replica), replica.ahead().empty() ? "-" : Printable(replica.ahead())});
  }
  std::string warnings;
  for (const std::string& other : status.unreachable_standbys())
    warnings += "\nwarning: the standby " + Printable(other) +
                " cannot be reached. It may have more data, or may have been promoted.\n";
  return "Standby " + node +
         (status.leader().empty() ? " reaches no leader" : " follows " + Printable(status.leader())) + ".\n\n" +
         table.Text() + warnings;
}

Result<v1::StandbyStatus> DescribeStandby(SpacesClient& client) {
  v1::StandbyStatus status;
  RETURN_IF_ERROR(client.Read("DescribeStandby", v1::DescribeStandbyRequest(), &status));
  return status;
}

Status NotAStandby(const v1::StandbyStatus& status) {
  return Status::FailedPrecondition(
      "node " + Printable(status.node()) +
      " is not a standby: give the standby's own address to --endpoints. If a standby has lost its keyspace and has no "
      "leader to copy it from, stop it and run quorate recover");
}

Status ShowStandby(SpacesClient& client) {
  ASSIGN_OR_RETURN(const v1::StandbyStatus status, DescribeStandby(client));
  if (!status.is_standby()) return NotAStandby(status);
  return client.Print(status, StandbyText(status));
}

// While it is being promoted, a node keeps its etcd port open and its data directory locked.
bool SeemsToHaveExited(const client::Endpoint& endpoint, const Status& last_call) {
  if (!IsNobodyThere(last_call)) return false;
  if (!endpoint.host.starts_with(env::kSocketFileScheme)) return true;
  const std::filesystem::path socket = endpoint.host.substr(env::kSocketFileScheme.size());
  const int lock = ::open((socket.parent_path() / "lock").c_str(), O_RDONLY | O_CLOEXEC);
  if (lock < 0) return true;
  const bool is_free = ::flock(lock, LOCK_SH | LOCK_NB) == 0;
  ::close(lock);
  return is_free;
}

// The node restarts, and takes as long as its data needs. So this waits without a deadline, and says why it waits.
Result<v1::StandbyStatus> AwaitPromotion(const std::string& node, SpacesClient& client) {
  constexpr std::chrono::seconds kNoticeInterval(15);
  bool seems_gone = false;
  client::Retry retry({.pause = kPromotionPollInterval});
  for (std::chrono::seconds notice_at = kNoticeInterval;;) {
    retry.Pause();
    Result<v1::StandbyStatus> status = DescribeStandby(client);
    if (status.ok() && status->node() == node && !status->promoting()) return status;
    if (retry.elapsed() < notice_at) continue;
    notice_at += kNoticeInterval;
    const bool seemed_gone = std::exchange(seems_gone, SeemsToHaveExited(client.client().current(), status.status()));
    if (seemed_gone && seems_gone)
      return Status::FailedPrecondition(Printable(node) +
                                        " seems to have exited. Its log says whether it was promoted");
    std::fprintf(stderr, "Still waiting for %s; its log shows the progress. %s\n", Printable(node).c_str(),
                 status.status().message().c_str());
  }
}

// The node logs the same warning, but only when it is too late to choose another bump.
void WarnAboutDefaultBump(const v1::StandbyStatus& standby, SpacesClient& client) {
  constexpr std::string_view kLevelGauge = "\nquorate_upgrade_level ";
  const std::string metrics = HttpGet(client.client().current(), "/metrics").value_or("");
  const std::size_t at = metrics.find(kLevelGauge);
  const std::uint64_t level =  // An unknown level counts as an old one.
      at == std::string::npos ? 0 : ParseLeadingInteger<std::uint64_t>(metrics.substr(at + kLevelGauge.size()));
  const Revision revision = standby.replicas().empty() ? 0 : standby.replicas(0).revision();
  if (const auto warning = server::DefaultBumpWarning(level, revision, env::PosixClock().WallNs()))
    std::fprintf(stderr, "warning: %s\n", warning->c_str());
}

Status PromoteStandby(v1::PromoteStandbyRequest request, SpacesClient& client) {
  ASSIGN_OR_RETURN(const v1::StandbyStatus before, DescribeStandby(client));
  if (!before.is_standby()) return NotAStandby(before);
  std::fputs((StandbyText(before) + "\n").c_str(), stderr);
  if (request.bump_revision() == 0) WarnAboutDefaultBump(before, client);
  // If the server is going to refuse, there is no point in asking. It explains the refusal.
  if (request.confirm().empty() && (before.leader().empty() || request.force())) {
    std::fputs(
        "This abandons the first site and the writes above, and ends all leases and sessions.\n"
        "Type the standby's name to promote it: ",
        stderr);
    const std::optional<Result<std::string>> input = ReadStdinLine();
    if (input && input->ok()) request.set_confirm(std::string(Trim(**input)));
  }
  v1::StandbyStatus accepted;
  RETURN_IF_ERROR(client.Write("PromoteStandby", request, &accepted));
  ASSIGN_OR_RETURN(const v1::StandbyStatus after, AwaitPromotion(accepted.node(), client));
  if (!after.promotion().error().empty()) {
    std::vector<std::string> lines = absl::StrSplit(after.promotion().error(), '\n');
    for (std::string& line : lines) line = Printable(line);
    return Status::FailedPrecondition("the promotion failed: " + absl::StrJoin(lines, "\n"));
  }
  if (after.has_promotion()) return client.Print(after, WithProgramName(server::PromotionText(after.promotion())));
  return Status::FailedPrecondition(
      after.is_standby()
          ? "the node was restarted before it was promoted: run this command again"
          : "the node was promoted and then restarted: read before-recovery-N/promotion.txt in its data directory");
}

Status ForgetOldSiteAddress(const v1::FleetPolicyRequest& request, SpacesClient& client) {
  if (request.forget_old_address().empty()) return Status::InvalidArgument("the address is empty");
  v1::ListSpacesResponse response;
  RETURN_IF_ERROR(client.Write("SetPolicy", request, &response));
  return client.Print(response, "The cluster no longer calls " + Printable(request.forget_old_address()) + ".\n");
}

}  // namespace

void AddStandby(CLI::App& app, Action* action) {
  CLI::App& standby =
      *app.add_subcommand("standby", "Check a standby site, and promote it when the first site is lost.");
  standby.require_subcommand(1);
  AddCommand(standby, "status", "Show how far behind each space on a standby may be.", action, ShowStandby);
  const auto request = std::make_shared<v1::PromoteStandbyRequest>();
  const auto accept_loss = std::make_shared<bool>();
  CLI::App& promote =
      AddCommand(standby, "promote", "Turn a standby into a new cluster. Acknowledged writes may be lost.", action,
                 [request, accept_loss](SpacesClient& client) {
                   request->set_accept_data_loss(*accept_loss);
                   return PromoteStandby(*request, client);
                 });
  promote.add_option("--confirm", *request->mutable_confirm(), "the standby's name, to skip the confirmation prompt");
  promote.add_flag_callback(
      "--force", [request] { request->set_force(true); }, "promote even if the first site still has a leader");
  promote
      .add_option_function<Revision>(
          "--bump-revision", [request](Revision bump) { request->set_bump_revision(bump); },
          "amount to add to each revision; must exceed the number of lost writes (default: from the clock)")
      ->check(CLI::Range(Revision{1}, Revision{1} << 62));
  AddAcceptLossOption(promote, accept_loss.get());
  promote.footer(
      "Promote only one standby. The others in its zone then join it as voters.\n"
      "Logging in needs a leader. If users are enabled, use root's certificate, or run\n"
      "this on the standby's machine with --data-dir.\n"
      "Example:\n"
      "  quorate standby promote --endpoints 10.1.0.1:2379");
  const auto policy = std::make_shared<v1::FleetPolicyRequest>();
  AddCommand(standby, "forget", "Stop calling an address of the old site after a promotion.", action,
             [policy](SpacesClient& client) { return ForgetOldSiteAddress(*policy, client); })
      .add_option("ADDRESS", *policy->mutable_forget_old_address(), "peer address, as `quorate doctor` shows it")
      ->required();
}

}  // namespace quorate::cli::space
