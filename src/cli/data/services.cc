// Implements `quorate services`, which lists the services of Consul's catalog and the health of their instances.
//
// It reads /v1/quorate/services through the console's route on the client port. So it needs no address of a Consul
// port, and root needs no token.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>

#include "base/quantities.h"
#include "base/reason.h"
#include "cli/common/connection_flags.h"
#include "cli/data/commands.h"
#include "client/member_rotation.h"
#include "client/profile.h"
#include "client/retry.h"
#include "env/posix/host_port.h"
#include "env/posix/text_file.h"
#include "frontend/consul/input.h"
#include "frontend/consul/text_util.h"
#include "toolkit/blocking_http.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace services {
namespace {

using frontend::consul::Input;
using frontend::consul::Value;

constexpr std::size_t kPageBytesMax = 64 << 20;

struct ServicesArguments {
  ConnectionArguments connection;
  std::string name;
  std::string token_file;
};

// CatalogReader fetches the pages of one list, each from the first member that answers.
class CatalogReader {
 public:
  static Result<CatalogReader> Open(const ServicesArguments& arguments);

  // Calls `take` for each item of the array `field`, on all pages of `path`.
  Status ForEach(const std::string& path, const char* field, const std::function<void(const Value&)>& take);

 private:
  Result<std::string> Get(const std::string& target);
  Result<std::string> GetFrom(const client::Endpoint& endpoint, const std::string& target, double seconds) const;

  client::MemberRotation<client::Endpoint> members_;
  std::string token_;
  double timeout_seconds_ = 0;
};

Result<CatalogReader> CatalogReader::Open(const ServicesArguments& arguments) {
  const ConnectionArguments& connection = arguments.connection;
  CatalogReader reader;
  reader.timeout_seconds_ = connection.timeout_seconds;
  ASSIGN_OR_RETURN(std::vector<client::Endpoint> endpoints, Endpoints(connection));
  RETURN_IF_ERROR(LogIn(connection, &endpoints));
  reader.members_ = client::MemberRotation(endpoints);

  // A profile is its own certificate file. Its token must not travel without TLS, because its key would not either.
  const bool uses_tls = std::ranges::none_of(endpoints, [](const auto& at) { return at.tls == nullptr; });
  if (!arguments.token_file.empty()) {
    ASSIGN_OR_RETURN(reader.token_, env::ReadTokenFile(arguments.token_file));
  } else if (const Result<client::Profile> profile = client::ReadProfile(connection.cert); profile.ok() && uses_tls) {
    reader.token_ = profile->consul_token;
  }
  return reader;
}

Status CatalogReader::ForEach(const std::string& path, const char* field,
                              const std::function<void(const Value&)>& take) {
  std::string after;
  do {
    ASSIGN_OR_RETURN(const std::string body, Get(std::string(path).append("?after=").append(after)));
    Input page(body);
    for (const Value& item : page[field].Items()) take(item);
    after = frontend::consul::EscapeUrl(page["Next"].Text());
    RETURN_IF_ERROR(page.status("the member's response is malformed: "));
  } while (!after.empty());
  return Status::Ok();
}

// Tries the members in turn. It goes round again only if one of them has answered that it may soon be able to serve.
Result<std::string> CatalogReader::Get(const std::string& target) {
  using Seconds = std::chrono::duration<double>;
  const auto deadline = std::chrono::steady_clock::now() + Seconds(timeout_seconds_);
  const auto remaining = [deadline] { return Seconds(deadline - std::chrono::steady_clock::now()); };
  const double attempt_seconds = timeout_seconds_ / (members_.size() == 1 ? 1 : 2);
  members_.ResetBackoff();
  for (Status failure;;) {
    const double seconds = std::clamp(remaining().count(), std::min(attempt_seconds, 0.1), attempt_seconds);
    Result<std::string> body = GetFrom(members_.current(), target, seconds);
    const bool lacks_port = body.status().code() == StatusCode::kUnimplemented;
    if (body.ok() || !(IsAway(body.status()) || lacks_port)) return body;
    if (failure.ok() || !IsNobodyThere(body.status())) failure = body.status();

    const std::chrono::nanoseconds pause(members_.FailOver());
    if (pause >= remaining()) return failure;
    if (pause.count() == 0) continue;
    if (!IsAway(failure) || IsNobodyThere(failure)) return failure;
    client::SleepUnless(nullptr, pause);
    failure = Status::Ok();
  }
}

Result<std::string> CatalogReader::GetFrom(const client::Endpoint& endpoint, const std::string& target,
                                           double seconds) const {
  JsonObject call;
  call.Add("space", endpoint.space).Add("token", token_).Add("method", "GET").Add("target", target);
  net::HttpRequest request{"POST", "/console/api/consul", call.Line()};
  if (!endpoint.token.empty()) request.headers.emplace_back("authorization", endpoint.token);
  const Result<net::HttpReply> reply = SendHttp(endpoint, std::move(request), seconds, kPageBytesMax);
  if (!reply.ok() || !reply->complete) {
    const std::string why = reply.ok() ? "the response broke off" : Printable(reply.status().message());
    return Status(StatusCode::kUnavailable, endpoint.ToString() + ": " + why, Reason::kConnectFailed);
  }

  // The route reports its own errors with gRPC's codes, and wraps the response of Consul's API.
  Input in(reply->body);
  if (reply->status != 200) {
    const std::int64_t code = in["code"].Number();
    const std::string message = in["message"].Text();
    const bool is_known = !message.empty() && code > 0 && code <= static_cast<int>(StatusCode::kUnauthenticated);
    if (!is_known) {
      const std::string answer = endpoint.ToString() + " answers " + Printable(reply->status_text);
      if (reply->status >= 500) return Status::Unavailable(answer);
      return Status::FailedPrecondition(answer + ": this command needs a client port with the JSON gateway");
    }
    const bool is_busy = reply->status == 429;
    return Status(is_busy ? StatusCode::kUnavailable : static_cast<StatusCode>(code), Printable(message));
  }
  const std::int64_t status = in["status"].Number();
  std::string body = in["body"].Text();
  if (status == 200) return body;
  if (status == 429 || status >= 500) return Status::Unavailable(Printable(body));
  return Status::FailedPrecondition(Printable(body));
}

// An empty table would look like an empty catalog to a caller whose token may read nothing.
void ReportNothingVisible(const std::string& what) {
  std::fprintf(stderr, "There is no %s that you may see.\n", what.c_str());
}

Status ListServices(CatalogReader& reader, bool as_json) {
  struct Counts {
    std::uint64_t passing = 0, warning = 0, critical = 0;
  };
  std::map<std::string, Counts> all;
  RETURN_IF_ERROR(reader.ForEach("/v1/quorate/services", "Services", [&all](const Value& service) {
    Counts& counts = all[service["Name"].Text()];
    counts.passing += service["Passing"].Unsigned();
    counts.warning += service["Warning"].Unsigned();
    counts.critical += service["Critical"].Unsigned();
  }));

  Table table({"SERVICE", "PASSING", "WARNING", "CRITICAL"});
  for (const auto& [name, counts] : all) {
    if (as_json) {
      JsonObject line;
      line.Add("name", name).Add("passing", counts.passing).Add("warning", counts.warning);
      PrintLine(line.Add("critical", counts.critical).Line());
    } else {
      table.Add({Printable(name), std::to_string(counts.passing), std::to_string(counts.warning),
                 std::to_string(counts.critical)});
    }
  }
  if (all.empty()) ReportNothingVisible("service");
  if (!as_json && !all.empty()) std::fputs(table.Text().c_str(), stdout);
  return Status::Ok();
}

std::string InstanceAsJson(const Value& instance) {
  std::vector<JsonObject> failing;
  for (const Value& check : instance["Failing"].Items()) {
    JsonObject& added = failing.emplace_back();
    added.Add("name", check["Name"].Text()).Add("status", check["Status"].Text()).Add("output", check["Output"].Text());
  }

  JsonObject line;
  line.Add("id", instance["ID"].Text()).Add("node", instance["Node"].Text());
  line.Add("address", instance["Address"].Text()).Add("port", instance["Port"].Number());
  line.Add("tags", instance["Tags"].List()).Add("health", instance["Health"].Text());
  return line.Add("failing", failing).Line();
}

// The table pads each column to its widest cell, so one long cell must not widen 100,000 rows.
std::string Cell(std::string_view text, std::size_t bytes_max) {
  if (text.empty()) return "-";
  return text.size() <= bytes_max ? Printable(text) : Printable(text.substr(0, bytes_max)) + "...";
}

std::vector<std::string> InstanceAsRow(const Value& instance) {
  constexpr std::size_t kCellBytesMax = 100, kOutputBytesMax = 200;
  std::string tags, failing;
  for (const std::string& tag : instance["Tags"].List()) tags.append(tags.empty() ? "" : ",").append(tag);
  for (const Value& check : instance["Failing"].Items()) {
    const std::string output = check["Output"].Text();
    failing.append(failing.empty() ? "" : "; ").append(check["Name"].Text());
    if (!output.empty()) failing.append(": ").append(Trim(output));
  }
  return {Cell(instance["ID"].Text(), kCellBytesMax),     Cell(instance["Address"].Text(), kCellBytesMax),
          std::to_string(instance["Port"].Number()),      Cell(tags, kCellBytesMax),
          Cell(instance["Health"].Text(), kCellBytesMax), Cell(failing, kOutputBytesMax)};
}

Status ListInstances(CatalogReader& reader, const std::string& name, bool as_json) {
  Table table({"ID", "ADDRESS", "PORT", "TAGS", "HEALTH", "FAILING CHECKS"});
  bool has_any = false;
  const std::string path = "/v1/quorate/services/" + frontend::consul::EscapeUrl(name);
  RETURN_IF_ERROR(reader.ForEach(path, "Instances", [&](const Value& instance) {
    has_any = true;
    if (as_json) {
      PrintLine(InstanceAsJson(instance));
    } else {
      table.Add(InstanceAsRow(instance));
    }
  }));
  if (!has_any) ReportNothingVisible("instance of " + Printable(name));
  if (!as_json && has_any) std::fputs(table.Text().c_str(), stdout);
  return Status::Ok();
}

int Run(const ServicesArguments& arguments) {
  Result<CatalogReader> reader = CatalogReader::Open(arguments);
  if (!reader.ok()) return FailToRun("services", reader.status().message());
  const bool as_json = arguments.connection.json;
  const Status status =
      arguments.name.empty() ? ListServices(*reader, as_json) : ListInstances(*reader, arguments.name, as_json);
  if (status.ok()) return kExitGood;

  const int exit_status = Fail("services", status);
  if (status.code() == StatusCode::kUnimplemented)
    std::fputs("Services need a Consul port: see `quorate init --consul` and `quorate local --all-protocols`.\n",
               stderr);
  return exit_status;
}

}  // namespace
}  // namespace services

void AddServices(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<services::ServicesArguments>();
  CLI::App* command = app.add_subcommand("services", "List the services, or the instances of one, with their health.");
  command->add_option("NAME", arguments->name, "service whose instances to list");
  AddConnectionOptions(*command, &arguments->connection);
  command->add_option("--token-file", arguments->token_file, "file with a Consul ACL token (default: the profile's)");
  command->footer(
      "Root sees all services, and anyone else those that their Consul token may read.\n"
      "An instance has the worst status of its own checks and those of its node.");
  command->callback([arguments, action] { *action = [arguments] { return services::Run(*arguments); }; });
}

}  // namespace quorate::cli
