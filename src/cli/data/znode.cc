#include "cli/data/znode.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <deque>
#include <iterator>
#include <list>
#include <sstream>

#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/znode/paths.h"
#include "toolkit/input.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/zookeeper/client.h"

namespace quorate::cli::zookeeper {
namespace {

constexpr std::int32_t kSequenceFlag = 2;
constexpr std::pair<Code, const char*> kErrorMessages[] = {
    {Code::kNoNode, "no such znode"},
    {Code::kNoAuth, "permission denied by an ACL (see --user) or by a lock's guard (see --fence)"},
    {Code::kBadVersion, "the znode has a different version"},
    {Code::kNodeExists, "the znode already exists"},
    {Code::kNotEmpty, "the znode has children"},
    {Code::kNoChildrenForEphemerals, "its parent is ephemeral"},
    {Code::kQuotaExceeded, "quota exceeded: that of a path in /zookeeper/quota, or the space's (see quorate doctor)"},
    {Code::kBadArguments, "the server does not allow this operation on this znode"},
    {Code::kAuthRequired, "the server requires authentication"},
    {Code::kUnimplemented, "the server does not support this operation"}};

Status CodeToStatus(std::string_view path, Code code) {
  if (code == Code::kOk) return Status::Ok();
  std::string reason = "ZooKeeper's error " + std::to_string(static_cast<int>(code));
  for (const auto& [known_code, message] : kErrorMessages) {
    if (known_code == code) reason = message;
  }
  return {code == Code::kNoNode ? StatusCode::kNotFound : StatusCode::kFailedPrecondition,
          Printable(path) + ": " + reason};
}

Result<std::string> BodyOf(const std::string& path, Result<Client::Reply> reply) {
  RETURN_IF_ERROR(reply.status());
  RETURN_IF_ERROR(CodeToStatus(path, reply->code));
  return std::move(reply->body);
}

Result<std::string> ReadZnode(Client& client, Op op, const std::string& path) {
  client.BeginRequest(op).Buffer(path).Bool(false);
  return BodyOf(path, client.NextReply());
}

JsonObject StatJson(const std::string& path, const coord::ZnodeStat& stat) {
  JsonObject out;
  out.AddBytes("path", path).Add("czxid", stat.czxid).Add("mzxid", stat.mzxid).Add("pzxid", stat.pzxid);
  out.Add("ctime", stat.ctime).Add("mtime", stat.mtime);
  out.Add("version", stat.version).Add("cversion", stat.cversion).Add("aversion", stat.aversion);
  out.AddHex("ephemeral_owner", static_cast<std::uint64_t>(stat.ephemeral_owner));
  return out.Add("data_length", stat.data_length).Add("children", stat.children);
}

// Prints the znodes depth first. Each round trip lists the first znodes of that order whose children are still unknown.
// If a subtree cannot be listed, this lists the remaining znodes and then returns the error.
Status ListZnodes(const ZnodeArguments& arguments, Client& client) {
  constexpr std::size_t kZnodesPerRound = 256;
  std::list<std::string> unprinted{arguments.path};
  using Position = std::list<std::string>::iterator;
  Status last_error;
  for (std::deque<Position> unlisted{unprinted.begin()}; !unlisted.empty();) {
    const std::size_t round = std::min(unlisted.size(), kZnodesPerRound);
    for (std::size_t i = 0; i < round; ++i) client.BeginRequest(Op::kGetChildren).Buffer(*unlisted[i]).Bool(false);

    std::vector<Position> children;
    for (std::size_t i = 0; i < round; ++i, unlisted.pop_front()) {
      const std::string& path = *unlisted.front();
      const Result<std::string> body = BodyOf(path, client.NextReply());
      if (!body.ok()) {
        if (path == arguments.path || body.status().code() == StatusCode::kUnavailable) return body.status();
        if (body.status().code() != StatusCode::kNotFound) last_error = body.status();
        continue;
      }
      JuteReader in(*body);
      std::vector<std::string_view> names = in.Strings();
      if (!in.ok()) return client.MalformedReplyError();
      std::ranges::sort(names);
      const auto after = std::next(unlisted.front());
      for (const std::string_view name : names) children.push_back(unprinted.insert(after, coord::ChildOf(path, name)));
    }
    if (arguments.recursive) unlisted.insert(unlisted.begin(), children.begin(), children.end());

    for (const auto end = unlisted.empty() ? unprinted.end() : unlisted.front(); unprinted.begin() != end;
         unprinted.pop_front()) {
      const std::string& path = unprinted.front();
      if (path == arguments.path) continue;
      const std::string_view display_name = arguments.recursive ? std::string_view(path) : coord::BaseNameOf(path);
      PrintLine(arguments.json ? JsonObject().AddBytes("path", path).Line() : Printable(display_name));
    }
  }
  return last_error;
}

Status GetZnode(const ZnodeArguments& arguments, Client& client) {
  ASSIGN_OR_RETURN(const std::string body, ReadZnode(client, Op::kGetData, arguments.path));
  JuteReader in(body);
  const std::string data(in.Buffer().value_or(""));
  const coord::ZnodeStat stat = in.Stat();
  if (!in.ok()) return client.MalformedReplyError();
  if (arguments.json) {
    PrintLine(StatJson(arguments.path, stat).AddBytes("data", data).Line());
  } else if (::isatty(STDOUT_FILENO) == 0) {
    std::fwrite(data.data(), 1, data.size(), stdout);
  } else {
    std::istringstream lines(data);
    for (std::string line; std::getline(lines, line);) PrintLine(Printable(line));
  }
  return Status::Ok();
}

Status StatZnode(const ZnodeArguments& arguments, Client& client) {
  ASSIGN_OR_RETURN(const std::string body, ReadZnode(client, Op::kExists, arguments.path));
  JuteReader in(body);
  const coord::ZnodeStat stat = in.Stat();
  if (!in.ok()) return client.MalformedReplyError();
  if (arguments.json) {
    PrintLine(StatJson(arguments.path, stat).Line());
    return Status::Ok();
  }
  const auto hex = [](std::int64_t number) { return "0x" + Hex(static_cast<std::uint64_t>(number)); };
  const auto time = [](std::int64_t ms) {
    return FormatTime(MsToNs(std::clamp<std::int64_t>(ms, 0, NsToMs(INT64_MAX))));
  };
  PrintLine("created   " + time(stat.ctime) + ", zxid " + hex(stat.czxid));
  PrintLine("written   " + time(stat.mtime) + ", zxid " + hex(stat.mzxid));
  PrintLine("data      " + std::to_string(stat.data_length) + " bytes, version " + std::to_string(stat.version));
  PrintLine("children  " + std::to_string(stat.children) + ", version " + std::to_string(stat.cversion) + ", zxid " +
            hex(stat.pzxid));
  PrintLine("ACL       version " + std::to_string(stat.aversion));
  if (stat.ephemeral_owner != 0) PrintLine("session   " + hex(stat.ephemeral_owner));
  return Status::Ok();
}

// Sends the write as a multi that first checks each fencing token.
void QueueWriteRequest(const ZnodeArguments& arguments, Op op, const std::string& data, Client& client) {
  JuteWriter out = client.BeginRequest(Op::kMulti);
  for (const std::int64_t token : arguments.tokens) {
    out.MultiHeader(Op::kCheck)
        .Buffer(coord::ChildOf("/", coord::kFenceZnodePrefix) + std::to_string(token))
        .Int(coord::kAnyVersion);
  }
  out.MultiHeader(op).Buffer(arguments.path);
  if (op != Op::kDelete) out.Buffer(data);
  if (op == Op::kCreate) {
    out.Acl({}).Int(arguments.sequential ? kSequenceFlag : 0);
  } else {
    out.Int(arguments.version);
  }
  out.MultiEnd();
}

Status WriteZnode(const ZnodeArguments& arguments, Op op, const std::string& data, Client& client) {
  QueueWriteRequest(arguments, op, data, client);
  const Result<Client::Reply> reply = client.NextReply();
  if (!reply.ok()) return Status::Unavailable(reply.status().message() + "; the write may or may not have happened");
  RETURN_IF_ERROR(CodeToStatus(arguments.path, reply->code));
  JuteReader in(reply->body);
  const auto next_code = [&in] { return in.NextMultiOp() == Op::kError ? static_cast<Code>(in.Int()) : Code::kOk; };
  for (const std::int64_t token : arguments.tokens) {
    if (next_code() != Code::kOk)
      return Status::FailedPrecondition("token " + std::to_string(token) + " holds no lock");
  }
  const Code code = next_code();
  const bool parent_missing = op == Op::kCreate && code == Code::kNoNode;
  RETURN_IF_ERROR(CodeToStatus(parent_missing ? coord::ParentOf(arguments.path) : arguments.path, code));
  const std::string path(op == Op::kCreate ? in.String() : arguments.path);
  const JsonObject json = op == Op::kSetData ? StatJson(path, in.Stat()) : JsonObject().AddBytes("path", path);
  if (!in.ok()) return client.MalformedReplyError();
  PrintLine(arguments.json ? json.Line() : op == Op::kCreate ? Printable(path) : "OK");
  return Status::Ok();
}

// Fails when the connection is lost, because a re-registered persistent watch would not report the missed events.
Status WatchZnodes(const ZnodeArguments& arguments, Client& client) {
  constexpr std::array kChanges = {"created", "deleted", "changed", "children"};
  RETURN_IF_ERROR(BodyOf(arguments.path, client.AddWatch(arguments.path, arguments.recursive)).status());
  CatchInterrupts();
  std::fprintf(stderr, "watching %s\n", Printable(arguments.path).c_str());
  for (std::uint64_t printed = 0; Interrupted() == 0; std::fflush(stdout)) {
    ASSIGN_OR_RETURN(const std::vector<Client::Event> events, client.PollEvents());
    for (const Client::Event& event : events) {
      if (event.type < 1 || event.type > std::ssize(kChanges)) continue;
      const std::string change = kChanges.at(event.type - 1);
      PrintLine(arguments.json ? JsonObject().Add("event", change).AddBytes("path", event.path).Line()
                               : change + " " + Printable(event.path));
      if (++printed == arguments.count) return Status::Ok();
    }
  }
  return Status::Ok();
}

Status RunVerb(const ZnodeArguments& arguments, const std::string& data, Client& client) {
  if (arguments.verb == "create") return WriteZnode(arguments, Op::kCreate, data, client);
  if (arguments.verb == "set") return WriteZnode(arguments, Op::kSetData, data, client);
  if (arguments.verb == "rm") return WriteZnode(arguments, Op::kDelete, data, client);
  client.BeginRequest(Op::kSync).Buffer(arguments.path);
  RETURN_IF_ERROR(BodyOf(arguments.path, client.NextReply()).status());
  if (arguments.verb == "ls") return ListZnodes(arguments, client);
  if (arguments.verb == "get") return GetZnode(arguments, client);
  return arguments.verb == "stat" ? StatZnode(arguments, client) : WatchZnodes(arguments, client);
}

// A ZooKeeper server gives no reason when it opens no session.
std::string LikelyCause(const std::string& failures) {
  const auto has = [&failures](std::string_view part) { return failures.find(part) != std::string::npos; };
  if (has("certificate") || has("TLS") || has("credentials")) return "";
  if (!has("no answer in time") && !has("closed the connection"))
    return "; is that a ZooKeeper port (--listen-zookeeper)?";
  return "; a ZooKeeper port opens no session while its space has no leader (see quorate doctor), and a secure port "
         "needs --cacert, and --cert and --key with a certificate for its space";
}

}  // namespace

int RunZnode(const ZnodeArguments& arguments) {
  const std::string command = "znode " + arguments.verb;
  if (!coord::IsValidPath(arguments.path + (arguments.sequential ? "0" : ""))) {
    return FailToRun(command, "\"" + Printable(arguments.path) + "\" is not a znode path, like /a/b");
  }
  if (const Status space = RefuseSelectedSpace("--servers"); !space.ok()) return FailToRun(command, space.message());
  const Result<Ensemble> ensemble = EnsembleOf(arguments);
  if (!ensemble.ok()) return FailToRun(command, ensemble.status().message());
  const Result<std::string> data =
      arguments.verb == "set" && !arguments.value ? ReadAllStdin() : arguments.value.value_or("");
  if (!data.ok()) return FailToRun(command, data.status().message());
  const Result<std::unique_ptr<Client>> client = Client::Open(*ensemble);
  if (!client.ok()) return FailToRun(command, client.status().message() + LikelyCause(client.status().message()));
  const Status status = RunVerb(arguments, *data, **client);
  return status.ok() ? kExitGood : Fail(command, status);
}

}  // namespace quorate::cli::zookeeper
