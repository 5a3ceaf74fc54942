#include "cli/import/consul/import.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <utility>

#include "cli/common/consul/definitions.h"
#include "cli/common/interrupt.h"
#include "cli/common/json.h"
#include "cli/common/output.h"
#include "cli/import/consul/destination.h"
#include "cli/import/consul/source.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/rights.h"

namespace quorate::cli::consul {
namespace {

namespace api = frontend::consul;

constexpr char kImportConsul[] = "import consul";
constexpr std::uint64_t kRoundNs = 200'000'000;
constexpr std::uint64_t kRenewEveryNs = kNsPerSecond;
constexpr std::uint64_t kRestNs = 500'000'000;  // for so long nobody may write before a switch
constexpr std::size_t kNamesShown = 10;

void PrintNotice(const std::string& text) {
  std::fprintf(stderr, "%s\n", Printable(text).c_str());
}

Status OfSide(const char* side, const Status& status) {
  return status.ok() ? status : Status(status.code(), side + (": " + status.message()));
}

struct Datacenter {
  std::string name;
  bool has_acls = false;
};

// Lists leave out in silence what a token may not read.
Result<Datacenter> Meet(Servers& servers, const std::string& token_flag) {
  const Result<net::HttpReply> token = servers.Await(servers.Get("acl/token/self?stale"));
  RETURN_IF_ERROR(token.status());
  const bool has_acls = token->status != 401;
  if (has_acls && token->status != 403) RETURN_IF_ERROR(BodyOf(token).status());
  if (has_acls && std::ranges::count(api::ParseToken(api::Input(token->body).root()).grants.policies,
                                     api::kManagementPolicy) == 0) {
    return Status(StatusCode::kPermissionDenied, token_flag + " must name a token with the policy global-management");
  }
  const Result<std::string> self = BodyOf(servers.Await(servers.Get("agent/self")));
  RETURN_IF_ERROR(self.status());
  return Datacenter{api::Input(*self)["Config"]["Datacenter"].Text(), has_acls};
}

void PrintNames(const std::string& what, const std::vector<std::string>& names) {
  std::string list;
  for (std::size_t i = 0; i < std::min(names.size(), kNamesShown); ++i)
    list.append(i == 0 ? "" : ", ").append(names[i]);
  if (names.size() > kNamesShown) list += " and " + std::to_string(names.size() - kNamesShown) + " more";
  if (!names.empty()) PrintNotice(what + ": " + list + ".");
}

class ConsulMover {
 public:
  explicit ConsulMover(const ImportArguments& arguments) : arguments_(arguments) {}

  Status Prepare() {
    RETURN_IF_ERROR(from_.Open(arguments_.from));
    RETURN_IF_ERROR(to_.Open(arguments_.to));
    const Result<Datacenter> old = Meet(from_, "--from-token-file"), ours = Meet(to_, "--token-file");
    RETURN_IF_ERROR(OfSide("Consul", old.status()));
    RETURN_IF_ERROR(OfSide("the cluster", ours.ok() ? destination_.Read() : ours.status()));
    if (old->name != ours->name)
      return Status::FailedPrecondition("start the members with --consul datacenter=" + old->name);
    if (old->has_acls && !ours->has_acls) {
      return Status::FailedPrecondition(
          "Consul has ACLs: start the members with --consul acl.enabled=true and its acl.default_policy");
    }
    if (const std::size_t there = destination_.ClaimExistingRecords(); there != 0 && !arguments_.replace) {
      return Status::FailedPrecondition("the cluster has " + std::to_string(there) +
                                        " keys, sessions or entries of the catalogue already; --replace gives them up");
    }
    source_.emplace(from_, old->has_acls);
    return Status::Ok();
  }

  Status Run() {
    RETURN_IF_ERROR(CopyAll());
    if (!arguments_.once) FollowUntilSwitch();
    Report();
    return Status::Ok();
  }

 private:
  Status CopyAll() {
    RETURN_IF_ERROR(OfSide("Consul", source_->ReadAll().status()));
    RETURN_IF_ERROR(ReadDirectories());
    RETURN_IF_ERROR(OfSide("the cluster", destination_.Read()));
    RETURN_IF_ERROR(Write());
    return OfSide("the cluster", destination_.Verify(wanted_));
  }

  void FollowUntilSwitch() {
    CatchInterrupts();
    std::signal(SIGTERM, SIG_DFL);  // only a person's word switches
    PrintUnmanagedChecks();
    PrintNotice("Copied and checked " + Counts() +
                 "; following. To switch: keep all clients from writing, press Ctrl-C.");
    for (int seen_interrupts = 0;;) {
      while (Interruptions() == seen_interrupts) SyncChanges();
      seen_interrupts = Interruptions();
      const Status switched = Switch();
      if (switched.ok()) return;
      behind_ = true;
      PrintNotice("No switch: " + switched.message() + ". The copy is as of index " + std::to_string(written_) +
                   ". Ctrl-C tries again, Ctrl-\\ leaves it so.");
    }
  }

  void SyncChanges() {
    Pause(kRoundNs);
    const Result<bool> changed = source_->PollChanges();
    behind_ = behind_ || (changed.ok() && *changed);
    Status status = behind_ ? Write() : Status::Ok();
    if (status.ok() && net::Reactor::NowNs() - renewed_ns_ >= kRenewEveryNs) status = Renew();
    if (status.ok()) status = OfSide("Consul", changed.status());
    if (std::exchange(troubled_, !status.ok()) || status.ok()) return;
    PrintNotice("Trying again: " + status.message() + ".");
  }

  // The lists are read one after the other: they are of one moment if a second reading finds them all unchanged.
  Status Switch() {
    RETURN_IF_ERROR(CopyAll());
    Pause(kRestNs);
    const Result<std::string> written = source_->ReadAll();
    RETURN_IF_ERROR(OfSide("Consul", written.status()));
    if (!written->empty()) return Status::FailedPrecondition("Consul's " + *written + " are still being written");
    RETURN_IF_ERROR(Write());
    return Renew();
  }

  Status ReadDirectories() {
    for (const std::string& directory : arguments_.directories) {
      const Result<std::vector<Defined>> stored_checks = ReadChecksOfConsul(directory);
      RETURN_IF_ERROR(stored_checks.status());
      for (const Defined& one : *stored_checks) definitions_[KeyOf(one.checks.front())] = one.checks.front().definition;
    }
    return Status::Ok();
  }

  Status Write() {
    wanted_ = source_->rows();
    for (api::Check& check : RecordsIn<api::Check>(wanted_)) {
      if (!LacksDefinition(check)) continue;
      const auto known = definitions_.find(KeyOf(check));
      if (known != definitions_.end()) check.definition = known->second;
      check.hidden = true;
      check.by_agent = !destination_.IsMember(check.node);
      AddRow(check, &wanted_);
    }
    RETURN_IF_ERROR(OfSide("the cluster", destination_.Write(wanted_, source_->index())));
    written_ = source_->index();
    behind_ = false;
    return Status::Ok();
  }

  // As those do that an agent of Consul runs.
  static bool LacksDefinition(const api::Check& check) {
    return !check.type.empty() && check.type != "maintenance" && check.definition == api::Definition();
  }

  Status Renew() {
    renewed_ns_ = net::Reactor::NowNs();
    return OfSide("the cluster", destination_.RenewTtls());
  }

  void Pause(std::uint64_t time_ns) {
    executor_.RunUntil([] { return false; }, time_ns);
  }

  std::vector<std::pair<const char*, std::uint64_t>> Numbers() const {
    using enum api::RecordKind;
    std::map<api::RecordKind, std::uint64_t> of;
    for (const auto& row : wanted_) ++of[row.first.first];
    return {{"keys", of[kEntry]},       {"sessions", of[kSession]}, {"nodes", of[kNode]},
            {"services", of[kService]}, {"checks", of[kCheck]},     {"queries", of[kPreparedQuery]},
            {"policies", of[kPolicy]},  {"roles", of[kRole]},       {"tokens", of[kToken]}};
  }

  std::string Counts() const {
    std::string text;
    for (const auto& [name, count] : Numbers()) {
      if (count != 0 || text.empty()) text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + name;
    }
    return text;
  }

  void PrintUnmanagedChecks() const {
    std::vector<std::string> unwatched, undefined;
    for (const api::Check& check : RecordsIn<api::Check>(wanted_)) {
      const bool of_member = destination_.IsMember(check.node);
      if (!of_member && check.id == api::kSerfHealth) unwatched.push_back(check.node);
      if (of_member && LacksDefinition(check)) undefined.push_back(check.node + "/" + check.id);
    }
    PrintNames("These nodes keep their health until `quorate agent` runs there, or they are deregistered", unwatched);
    PrintNames("These checks keep their status until they are registered again (or see --from-dir)", undefined);
  }

  void Report() const {
    if (source_->leaderless())
      PrintNotice("Consul has no leader. The copy is whole if the server that is left led last.");
    PrintUnmanagedChecks();
    if (!arguments_.json)
      return PrintLine("The cluster holds Consul's " + Counts() + " as of index " + std::to_string(written_) + ".");
    JsonObject line;
    for (const auto& [name, count] : Numbers()) line.Add(name, count);
    PrintLine(line.Add("index", written_).Line());
  }

  const ImportArguments& arguments_;
  env::AsioExecutor executor_;
  net::Reactor reactor_{executor_.context()};
  Servers from_{executor_, reactor_}, to_{executor_, reactor_};
  std::optional<Source> source_;
  Destination destination_{to_};
  std::map<std::string, api::Definition> definitions_;  // by the keys of their checks
  Rows wanted_;
  api::Index written_ = 0;
  std::uint64_t renewed_ns_ = 0;
  bool behind_ = false, troubled_ = false;
};

}  // namespace

int RunImport(const ImportArguments& arguments) {
  ConsulMover mover(arguments);
  if (const Status ready = mover.Prepare(); !ready.ok()) return FailToRun(kImportConsul, Printable(ready.message()));
  const Status moved = mover.Run();
  return moved.ok() ? kExitGood : Fail(kImportConsul, Status::FailedPrecondition(Printable(moved.message())));
}

}  // namespace quorate::cli::consul
