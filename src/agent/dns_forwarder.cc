#include "agent/dns_forwarder.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "agent/dns/external_alias.h"
#include "base/log.h"
#include "env/posix/os_random.h"
#include "frontend/consul/text_util.h"
#include "frontend/dns/names.h"
#include "net/http/header_fields.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kDnsQueriesInFlightMax = 512, kDnsConnectionsMax = 256;
constexpr std::size_t kResolvedTargetsMax = 16;  // Of one response.
constexpr std::size_t kOwnResponseUdpBytes = 1232;
constexpr std::uint64_t kDnsTimeoutNs = 2 * kSecond;
constexpr char kRecursionAvailable = '\x80';  // A flag in the fourth byte of a message, which also holds the code.

bool IsLoopbackAddress(const net::IpAddress& address) {
  return address.v4() ? address.bytes()[0] == 127 : address == net::IpAddress::Parse("::1");
}

}  // namespace

DnsForwarder::DnsForwarder(env::AsioExecutor& executor, net::Reactor& reactor, ServerLink& link,
                           const AgentState& state, const AgentTokens& tokens)
    : reactor_(reactor),
      link_(link),
      state_(state),
      tokens_(tokens),
      limiter_(settings_, env::OsRandom().Next()),
      recursors_(executor, settings_, env::OsRandom().Next()),
      pacer_(executor, clock_) {}

Status DnsForwarder::Configure(const AgentArguments& arguments) {
  if (arguments.listen_dns.empty()) return Status::Ok();
  Result<frontend::dns::Settings> settings = frontend::dns::ParseSettings(arguments.dns);
  if (!settings.ok()) return Status::InvalidArgument("--dns: " + settings.status().message());
  RETURN_IF_ERROR(recursors_.Open(arguments.recursors));
  settings_ = *std::move(settings);
  frontend::dns::ForwardedSettings forwarded = frontend::dns::SplitForForwarding(arguments.dns);
  if (forwarded_settings_ != forwarded || !arguments.dns_cache) cache_.Clear();
  forwarded_settings_ = std::move(forwarded);
  uses_cache_ = arguments.dns_cache;
  return Status::Ok();
}

Status DnsForwarder::Listen(const AgentArguments& arguments) {
  if (arguments.listen_dns.empty()) return Status::Ok();
  RETURN_IF_ERROR(Configure(arguments));
  const auto handler = [this](bool over_tcp) {
    return [this, over_tcp](std::string_view query, const net::IpAddress& from, const Reply& reply) {
      Answer(std::string(query), from, over_tcp, reply);
    };
  };
  std::vector<env::HostPort> tcp_addresses, udp_addresses;
  for (const std::string_view text : SplitList(arguments.listen_dns)) {
    const Result<env::HostPort> address = env::ParseHostPort(text);
    if (!address.ok()) return Status::InvalidArgument("--listen-dns: " + address.status().message());
    RETURN_IF_ERROR(tcp_servers_.emplace_back(reactor_, handler(true), pacer_, kDnsConnectionsMax)
                        .Listen(*address, &tcp_addresses)
                        .status());
    RETURN_IF_ERROR(
        udp_servers_.emplace_back(reactor_, handler(false)).Listen(address->host, address->port, &udp_addresses));
  }
  LogInfo("serving DNS on " + arguments.listen_dns);
  return Status::Ok();
}

void DnsForwarder::Answer(const std::string& message, const net::IpAddress& from, bool over_tcp, const Reply& reply) {
  using frontend::dns::Code;
  using Kind = frontend::dns::ParsedName::Kind;
  const std::optional<frontend::dns::Query> query = frontend::dns::ParseQuery(message);
  if (!query) return reply("");
  if (query->refusal != Code::kNoError) return reply(MakeEmptyResponse(message, {query->refusal}));
  const Kind kind = frontend::dns::ParseName(net::LowerCase(query->name), settings_, "").kind;
  if (kind == Kind::kOutOfZone && recursors_.empty()) return reply(MakeEmptyResponse(message, {Code::kRefused}));
  const Recursors::Done finish = [=, this](std::string response) {
    const std::uint64_t now_ns = net::Reactor::NowNs();
    if (response.size() < frontend::dns::kHeaderBytes) return reply(MakeEmptyResponse(message, {Code::kServerFailure}));
    if (!over_tcp && !limiter_.Allows(from, now_ns)) return reply(MakeEmptyResponse(message, {.truncated = true}));
    if (!over_tcp && response.size() > message.size()) limiter_.Charge(from, response.size() - message.size(), now_ns);
    if (!recursors_.empty()) response[3] |= kRecursionAvailable;
    reply(response);
  };
  if (kind == Kind::kOutOfZone) return AskRecursors(message, over_tcp, finish);
  if (recursors_.empty()) return AskServersOrCache({message, from, over_tcp}, finish);
  AskServersOrCache({message, from, over_tcp}, [=, this](const std::string& response) {
    CompleteWithRecursors(message, response, over_tcp, finish);
  });
}

void DnsForwarder::AskRecursors(const std::string& message, bool over_tcp, Recursors::Done done) {
  if (at_recursors_ == kDnsQueriesInFlightMax) {
    done("");
    return;
  }

  ++at_recursors_;
  recursors_.Resolve(message, over_tcp, [this, done = std::move(done)](std::string response) {
    --at_recursors_;
    done(std::move(response));
  });
}

void DnsForwarder::CompleteWithRecursors(const std::string& message, const std::string& response, bool over_tcp,
                                         const Recursors::Done& done) {
  const frontend::dns::Query query = *frontend::dns::ParseQuery(message);
  const bool found =
      response.size() >= frontend::dns::kHeaderBytes && frontend::dns::Read16(response.substr(6, 2)) != 0;
  if (!found && net::LowerCase(query.name).ends_with(std::string_view("\4arpa\0", 6)))
    return AskRecursors(message, over_tcp, done);

  std::vector<ExternalTarget> targets = FindExternalTargets(query, response, settings_);
  if (targets.empty()) return done(response);
  targets.resize(std::min(targets.size(), kResolvedTargetsMax));
  const std::size_t bytes_max = over_tcp ? frontend::dns::kMessageBytesMax
                                         : std::clamp<std::size_t>(query.edns_bytes.value_or(0),
                                                                   frontend::dns::kPlainUdpBytes, settings_.udp_bytes);

  struct Completion {
    std::string response;
    std::size_t unresolved;
  };
  const auto completion = std::make_shared<Completion>(response, targets.size());
  for (const ExternalTarget& target : targets) {
    AskRecursors(target.query, over_tcp, [=](const std::string& resolved) {
      AddTargetAddresses(target, resolved, bytes_max, &completion->response);
      if (--completion->unresolved == 0) done(std::move(completion->response));
    });
  }
}

void DnsForwarder::RefreshCache() {
  if (link_.offline()) return;
  for (const DnsCache::Lookup& lookup : cache_.DueForRefresh(net::Reactor::NowNs()))
    AskServers(lookup,
               [this, lookup](const std::string& response) { cache_.Store(lookup, response, net::Reactor::NowNs()); });
}

void DnsForwarder::AskServersOrCache(const DnsCache::Lookup& lookup, Recursors::Done done) {
  if (!uses_cache_) {
    AskServers(lookup, std::move(done));
    return;
  }

  std::optional<std::string> cached = cache_.Find(lookup, net::Reactor::NowNs());
  if (cached && link_.offline()) {
    done(*std::move(cached));
    return;
  }
  AskServers(lookup, [this, lookup, cached = std::move(cached), done = std::move(done)](const std::string& response) {
    cache_.Store(lookup, response, net::Reactor::NowNs());
    done(response.empty() ? cached.value_or("") : response);
  });
}

void DnsForwarder::AskServers(const DnsCache::Lookup& lookup, Recursors::Done done) {
  using frontend::consul::EscapeUrl;
  if (at_servers_ == kDnsQueriesInFlightMax) {
    done("");
    return;
  }

  const auto& [message, from, over_tcp] = lookup;
  // The client's address selects a subset of a large service, which must differ from host to host.
  const net::IpAddress client =
      IsLoopbackAddress(from) ? net::IpAddress::Parse(state_.header.address).value_or(from) : from;
  const std::string path = "internal/agent/dns?settings=" + EscapeUrl(forwarded_settings_.original) +
                           "&newer-settings=" + EscapeUrl(forwarded_settings_.newer) +
                           "&client=" + EscapeUrl(client.ToString()) + (over_tcp ? "&tcp" : "");
  ServerRequest request = link_.MakePut(path, message, settings_.token.empty() ? tokens_.for_dns() : settings_.token);
  request.timeout_ns = kDnsTimeoutNs;
  request.needs_quorum = false;
  ++at_servers_;
  link_.servers().Send(std::move(request), [this, done = std::move(done)](Result<net::HttpReply> reply) {
    --at_servers_;
    done(reply.ok() && reply->status == 200 ? std::move(reply->body) : "");
  });
}

std::string DnsForwarder::MakeEmptyResponse(const std::string& message,
                                            const frontend::dns::ResponseSummary& summary) const {
  const frontend::dns::Query query = *frontend::dns::ParseQuery(message);
  std::string response;
  frontend::dns::BeginResponse(query, &response);
  frontend::dns::EndResponse(query, summary, kOwnResponseUdpBytes, &response);
  if (!recursors_.empty()) response[3] |= kRecursionAvailable;
  return response;
}

}  // namespace quorate::cli::consul
