#include "cli/data/dtx_spaces.h"

#include <cstdio>
#include <vector>

#include "absl/strings/str_join.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/common/connection_flags.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "sql/steps/config_files.h"
#include "sql/steps/space_txn_client.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "txn/sql/names.h"

namespace quorate::cli {
namespace {

constexpr int kExitOutcomeUnknown = 3;

Result<client::StoreAccess> MakeStoreAccess(DtxRunArguments& arguments) {
  if (!arguments.password_file.empty()) {
    ASSIGN_OR_RETURN(arguments.password, dtx::ReadSecret(arguments.password_file));
  }
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, Endpoints(arguments));
  ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(arguments));
  return client::StoreAccess{endpoints, options};
}

// A request that selects a space cannot reach other spaces. So this clears the selection, and attaches the --user
// credentials to the steps of the space that --space names.
void MoveCredentialsToSteps(const std::string& selected_space, client::StoreAccess* store, dtx::Steps* steps) {
  for (client::Endpoint& member : store->endpoints) member.space.clear();
  for (dtx::Steps::SpaceSteps& space : steps->spaces) {
    if (space.part.space() != selected_space || !space.user.empty()) continue;
    space.user = store->options.user;
    space.password = store->options.password;
  }
  store->options.user.clear();
}

// The certificate acts in each space whose steps have no user.
Status RefuseRootBesideUser(const DtxRunArguments& arguments, const dtx::Steps& steps) {
  if (!IsOrdinaryUser(arguments.user) || !IsRootsCertificate(arguments.cert)) return Status::Ok();
  for (const dtx::Steps::SpaceSteps& space : steps.spaces) {
    if (!space.user.empty()) continue;
    return Status::InvalidArgument("--user does not apply to the space " + Printable(space.part.space()) +
                                   ", so root's certificate would act there. Name its user in [[space]]");
  }
  return Status::Ok();
}

int PrintTransactionOutcome(const std::string& id, int exit, bool json) {
  const bool known = exit != kExitOutcomeUnknown;
  const bool committed = exit == kExitGood;
  if (json) {
    PrintLine(JsonObject().Add("id", id).Add("outcome", committed ? "commit" : known ? "abort" : "unknown").Line());
  } else if (known) {
    PrintLine(committed ? "committed" : "aborted: nothing has changed");
  } else {
    PrintLine("not known yet: within the hour, run it again with --id " + id);
  }
  return exit;
}

void PrintReadResults(const v1::PartResponse& part, bool json) {
  if (part.responses_lost())
    std::fprintf(stderr, "%s: the read results are too large to return\n", part.space().c_str());
  for (const etcdserverpb::ResponseOp& response : part.responses()) {
    for (const mvccpb::KeyValue& kv : response.response_range().kvs()) {
      JsonObject line;
      line.Add("space", part.space()).AddBytes("key", kv.key()).AddBytes("value", kv.value());
      line.Add("version", kv.version()).Add("mod_revision", kv.mod_revision());
      PrintLine(json ? line.Line() : part.space() + ": " + Printable(kv.key()) + " = " + Printable(kv.value()));
    }
  }
}

int RunSpaceSteps(client::SpaceTxnClient& spaces, const DtxRunArguments& arguments) {
  const std::string id =
      arguments.id.empty() ? txn::MakeTransactionId(env::WallMs(), env::OsRandom().Next()) : arguments.id;
  if (!arguments.json) PrintLine("transaction " + Printable(id));
  std::fflush(stdout);
  const Result<v1::RunResponse> response = spaces.Run(id, arguments.commit_protocol == "classic");
  if (!response.ok()) {
    const int exit = Fail("dtx run", response.status());
    if (spaces.may_have_run()) return PrintTransactionOutcome(id, kExitOutcomeUnknown, arguments.json);
    // Report an abort only for a generated id. Another run may have committed under an id that the user supplied.
    return exit == kExitRefused && arguments.id.empty() ? PrintTransactionOutcome(id, exit, arguments.json)
                                                        : kExitCouldNotRun;
  }
  if (response->repeated()) std::fputs("the transaction was decided before, by an earlier run\n", stderr);
  if (!response->succeeded()) std::fputs("a compare does not hold\n", stderr);
  for (const v1::PartResponse& part : response->parts()) PrintReadResults(part, arguments.json);
  return PrintTransactionOutcome(id, response->succeeded() ? kExitGood : kExitRefused, arguments.json);
}

void PrintIntentLocks(const v1::HeldPart& part, bool json) {
  const std::string since = FormatTime(MsToNs(part.since_ms()));
  const std::vector<std::string> spaces(part.spaces().begin(), part.spaces().end());
  std::vector<JsonObject> keys;
  std::string lines;
  for (const v1::HeldPart::Keys& range : part.keys()) {
    keys.emplace_back().AddBytes("key", range.key()).AddBytes("end", range.range_end()).Add("written", range.written());
    lines.append(range.written() ? "\n  writes " : "\n  reads ").append(Printable(range.key()));
    if (!range.range_end().empty()) lines.append(" up to ").append(Printable(range.range_end()));
  }
  JsonObject line;
  line.Add("id", part.id()).Add("outcome", "held").Add("space", part.space()).Add("since", since);
  line.Add("spaces", spaces).Add("commit", part.commit()).Add("asked", part.asked()).Add("keys", keys);
  PrintLine(json ? line.Line()
                 : part.id() + " held   since " + since + " in " + part.space() + " spaces " +
                       absl::StrJoin(spaces, ",") + " commit " + part.commit() + " asked " + Printable(part.asked()) +
                       lines);
}

}  // namespace

int RunCrossSpaceTransaction(DtxRunArguments arguments) {
  const Result<std::uint64_t> limit_ns =
      ParseDuration(arguments.time_limit.empty() ? "30" : arguments.time_limit, kSecond);
  if (!limit_ns.ok() || *limit_ns < kSecond || *limit_ns > 3'600 * kSecond) {
    return FailToRun("dtx run", "--limit must be from 1 to 3600 seconds");
  }
  Result<dtx::Steps> steps = dtx::ReadSteps(arguments.steps_file, {}, arguments.space);
  if (!steps.ok()) return FailToRun("dtx run", steps.status().message());
  if (arguments.dry_run) {
    for (const dtx::Steps::SpaceSteps& space : steps->spaces) PrintLine(dtx::SummarizeSteps(space));
    return kExitGood;
  }
  Result<client::StoreAccess> store = MakeStoreAccess(arguments);
  if (!store.ok()) return FailToRun("dtx run", store.status().message());
  if (!arguments.space.empty()) {
    MoveCredentialsToSteps(arguments.space, &*store, &*steps);
    const Status allowed = RefuseRootBesideUser(arguments, *steps);
    if (!allowed.ok()) return FailToRun("dtx run", allowed.message());
  }
  client::SpaceTxnClient spaces(*store, steps->spaces, NsToMs(*limit_ns));
  return RunSpaceSteps(spaces, arguments);
}

int ListIntentLocks(client::EtcdClient& store, bool json) {
  v1::ListHeldResponse response;
  const Status status = store.Invoke(client::path::kTransactionsListHeld, v1::ListHeldRequest(), &response,
                                     client::EtcdClient::Effect::kRead);
  if (status.code() == StatusCode::kUnimplemented) return kExitGood;  // The server does not support spaces.
  if (status.code() == StatusCode::kPermissionDenied) {
    std::fputs("only root can list the keys that transactions lock in spaces\n", stderr);
    return kExitGood;
  }
  if (!status.ok()) return Fail("dtx ls", status);
  for (const v1::HeldPart& part : response.parts()) PrintIntentLocks(part, json);
  for (const std::string& space : response.unheard())
    std::fprintf(stderr, "space %s did not report its locked keys\n", space.c_str());
  return response.unheard().empty() ? kExitGood : kExitRefused;
}

}  // namespace quorate::cli
