#include "cli/common/connection_report.h"

#include <algorithm>
#include <functional>
#include <future>
#include <memory>
#include <set>
#include <utility>

#include "cli/common/json.h"

namespace quorate::cli {
namespace {

constexpr double kProbeTimeoutSeconds = 1;

struct Word {
  std::string endpoint;
  bool answered = false;
  bool knows_leader = false;
  std::string text;
};

// The name that the asked member has for `leader`; its id where it has none.
std::string NameOf(client::EtcdClient& client, std::uint64_t leader) {
  const Result<etcdserverpb::MemberListResponse> members = client.MemberList({});  // its own view: needs no leader
  if (members.ok()) {
    for (const etcdserverpb::Member& member : members->members()) {
      if (member.id() == leader && !member.name().empty()) return member.name();
    }
  }
  return Hex(leader);
}

// `arguments` name one endpoint.
Word ProbeEndpoint(const ConnectionArguments& arguments) {
  const Result<std::vector<client::Endpoint>> endpoint = Endpoints(arguments);
  Word word;
  word.endpoint = endpoint.ok() ? endpoint->front().ToString() : arguments.endpoints;
  if (!endpoint.ok()) {
    word.text = endpoint.status().message();
    return word;
  }
  client::ClientOptions options;
  options.timeout_ns = arguments.timeout_ns();
  client::EtcdClient client(*endpoint, options);
  const Result<etcdserverpb::StatusResponse> status = client.MemberStatus();
  if (!status.ok()) {
    const std::string known = "connect: " + word.endpoint + ": ";
    const std::string why = status.status().message();
    word.text = "does not answer: " + (why.starts_with(known) ? why.substr(known.size()) : why);
    return word;
  }
  word.answered = true;
  word.knows_leader = status->leader() != 0;
  if (!word.knows_leader) {
    word.text = "answers, but knows no leader";
  } else if (status->leader() == status->header().member_id()) {
    word.text = "answers, and leads";
  } else {
    word.text = "answers; the leader is " + NameOf(client, status->leader());
  }
  return word;
}

std::string Advice(const std::vector<Word>& words) {
  const auto has = [&](bool Word::*what) { return std::any_of(words.begin(), words.end(), std::mem_fn(what)); };
  const bool silent = !std::all_of(words.begin(), words.end(), std::mem_fn(&Word::answered));
  if (!has(&Word::answered)) {
    return "Is a server running? `quorate local` starts a cluster; --endpoints or QUORATE_ENDPOINTS says where one is.";
  }
  if (!has(&Word::knows_leader)) {
    return "Without a leader nothing is written, and only --serializable reads are answered. More than half of the "
           "members must run and reach each other: start those that do not. `quorate doctor` says who is missing, and "
           "what to do if they are lost.";
  }
  return silent ? "The cluster has a leader: try again without the endpoints that do not answer."
                : "The cluster has a leader: try again, with a longer --timeout if it is busy. `quorate doctor` finds "
                  "slow disks and members that are behind.";
}

}  // namespace

std::string ReportOnMembers(const std::vector<ConnectionArguments>& connections) {
  std::vector<std::future<Word>> pending_probes;
  std::set<std::string> seen;
  for (const ConnectionArguments& arguments : connections) {
    const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
    if (!endpoints.ok()) continue;
    for (const client::Endpoint& endpoint : *endpoints) {
      if (!seen.insert(endpoint.ToString()).second) continue;
      ConnectionArguments one = arguments;
      one.endpoints = endpoint.Url();
      one.timeout_seconds = kProbeTimeoutSeconds;
      pending_probes.push_back(std::async(std::launch::async, ProbeEndpoint, std::move(one)));
    }
  }
  std::vector<Word> words;
  std::string report;
  for (std::future<Word>& pending : pending_probes) {
    words.push_back(pending.get());
    report += "  " + words.back().endpoint + " " + words.back().text + "\n";
  }
  return report + Advice(words) + "\n";
}

}  // namespace quorate::cli
