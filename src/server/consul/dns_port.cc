#include "server/consul/dns_port.h"

#include "host/group_host.h"
#include "monitor/metrics/exposition.h"

namespace quorate::server::consul {

DnsPort::DnsPort(const Port::Context& context, const frontend::consul::Options& options,
                 frontend::consul::AclResolver& authority, env::Pacer& pacer, const frontend::dns::Settings& settings)
    : reactor_(context.reactor),
      pacer_(pacer),
      directory_(context.host.machine().consul(), authority,
                 {options.datacenter, options.node, settings.token, settings.only_passing, context.host.backend(),
                  options.acl.public_dns}),
      responder_(settings, directory_, context.random.Next()) {
  responder_.AccountIn(reactor_.gate, options.acl.space);
}

Status DnsPort::Listen(HostPort address, std::size_t connections_max) {
  DnsTcpServer& tcp_server = tcp_servers_.emplace_back(reactor_, responder_, pacer_, connections_max);
  ASSIGN_OR_RETURN(address.port, tcp_server.Listen(address, &tcp_addresses_));
  return udp_servers_.emplace_back(reactor_, responder_).Listen(address.host, address.port, &udp_addresses_);
}

void DnsPort::Serve(std::unique_ptr<net::Stream> stream, std::size_t connections_max) {
  if (tcp_servers_.empty()) tcp_servers_.emplace_back(reactor_, responder_, pacer_, connections_max);
  const Result<HostPort> peer = env::ParseHostPort(stream->peer());
  const std::optional<net::IpAddress> from = net::IpAddress::Parse(peer.ok() ? peer->host : "");
  if (from) tcp_servers_.front().Serve(std::move(stream), *from);
}

std::string DnsPort::AnswerDatagram(std::string_view query, const net::IpAddress& from) {
  std::string answer;
  responder_.AnswerDatagram(query, from, net::Reactor::CoarseNowNs(), &answer);
  return answer;
}

std::string DnsPort::Metrics() const {
  using enum frontend::dns::Code;
  auto [answers, truncated, limited] = responder_.counters();
  Exposition page;
  page.Counters("quorate_dns_answers_total", "DNS questions that were answered.", "code",
                {{"NOERROR", answers[kNoError]},
                 {"FORMERR", answers[kFormatError]},
                 {"SERVFAIL", answers[kServerFailure]},
                 {"NXDOMAIN", answers[kNoSuchName]},
                 {"NOTIMP", answers[kNotImplemented]},
                 {"REFUSED", answers[kRefused]},
                 {"BADVERS", answers[kBadVersion]}});
  page.Counter("quorate_dns_truncated_total", "DNS answers that were truncated because not all records fit.",
               truncated);
  page.Counter("quorate_dns_limited_total", "DNS queries over the rate limit, whose senders were told to use TCP.",
               limited);
  return page.Take();
}

}  // namespace quorate::server::consul
