#include "server/consul/dns/forwarded_queries.h"

#include <utility>

#include "frontend/dns/names.h"
#include "net/http/header_fields.h"

namespace quorate::server::consul {
namespace {

constexpr std::size_t kViewsMax = 8;  // Each has a cache of up to 16 MiB.

}  // namespace

ForwardedQueries::ForwardedQueries(const coord::consul::ChangeFeed& feed, frontend::consul::AclResolver& authority,
                                   std::string datacenter, const host::GroupBackend& replica, env::Random& random)
    : feed_(feed), authority_(authority), datacenter_(std::move(datacenter)), replica_(replica), random_(random) {}

ForwardedQueries::View::View(ForwardedQueries& owner, frontend::dns::Settings agent_settings, const std::string& node)
    : settings(std::move(agent_settings)),
      directory(owner.feed_, owner.authority_,
                {owner.datacenter_, node, settings.token, settings.only_passing, owner.replica_}),
      responder(settings, directory, owner.random_.Next()) {}

Result<std::string> ForwardedQueries::Answer(const frontend::consul::Request& request) {
  using frontend::dns::ParsedName;
  std::string list = request["settings"];
  if (const std::string& newer = request["newer-settings"]; !newer.empty())
    list.append(list.empty() ? "" : ",").append(newer);
  ASSIGN_OR_RETURN(frontend::dns::Settings settings,
                   frontend::dns::ParseSettings(list, frontend::dns::TokenFile::kIgnore));
  const std::optional<net::IpAddress> client = net::IpAddress::Parse(request["client"]);
  const std::optional<frontend::dns::Query> query = frontend::dns::ParseQuery(request.body);
  if (!client || !query || query->name.empty()) return Status::InvalidArgument("not a DNS query of an agent");
  settings.token = request.token;
  settings.trusted = *net::ParseNetworks("0.0.0.0/0,::/0");
  // Only a prepared query can depend on the agent's node.
  const ParsedName name = frontend::dns::ParseName(net::LowerCase(query->name), settings, net::LowerCase(datacenter_));
  const std::string node = name.kind == ParsedName::Kind::kQuery ? request.node : "";
  const std::tuple key(list, request.token, node);
  if (views_.size() == kViewsMax && !views_.contains(key))
    views_.erase(std::next(views_.begin(), static_cast<std::ptrdiff_t>(random_.Below(kViewsMax))));
  frontend::dns::Responder& responder =
      views_.try_emplace(key, *this, std::move(settings), node).first->second.responder;
  std::string answer;
  request.Has("tcp") ? responder.AnswerOnStream(request.body, *client, &answer)
                     : responder.AnswerDatagram(request.body, *client, 0, &answer);
  return answer;
}

}  // namespace quorate::server::consul
