// Decides which of a request's unread fields are refused.
//
// Clients are built for many versions of Consul, and send fields that Quorate has no use for. Those are accepted. A
// field that no version has is a mistake, and is refused. So is one that would change a service's address, and
// one that names another tenant or cluster, because the request would then act on the wrong records.
#include <string>
#include <string_view>

#include "frontend/consul/parse.h"

namespace quorate::frontend::consul {
namespace {

// The names in these lists are in lower case and have no underscores. Each has a space on both sides.
constexpr std::string_view kEndpointFields = " socketpath ";
constexpr std::string_view kTenantFields = " authmethodnamespace namespace partition ";
constexpr std::string_view kPeeringFields = " peer peername samenessgroup ";
// These paths end in a name that is right elsewhere. Where they are unread, a write would silently lack its subject.
constexpr std::string_view kMisplacedPaths = " service.address service.check service.checks session ";

// The fields of Consul's requests, up to version 1.22, that some route does not read. That includes the fields of
// responses, because clients send back what they have read.
constexpr std::string_view kUnusedFields =
    " accessorid address authmethod behavior check checkid checks connect contenthash createindex createtime "
    "datacenter datacenters definition description expirationtime expirationttl exposedport failuresbeforewarning "
    "flags h2pingusetls hash id idpname index interval key kind legacy local locality locallyregisteredassidecar "
    "lockindex meta modifyindex name namespacerules native node nodeidentities nodemeta output policies proxy "
    "proxydestination proxygrpc proxyhttp raftindex roles rules secretid segment service servicechecks serviceid "
    "serviceidentities servicename servicetags session sessionname shell skipnodeupdate status syntax taggedaddresses "
    "tags targets templatedpolicies templateid timeout token type value verb warning passing writerequest ";

bool IsListed(std::string_view list, std::string_view field) {
  std::string name = " " + Lower(field) + " ";
  std::erase(name, '_');
  return field.find(' ') == std::string_view::npos && list.find(name) != std::string_view::npos;
}

}  // namespace

Status FinishRequest(Input& input, const char* prefix) {
  RETURN_IF_ERROR(input.status(prefix));

  const Value root = input.root();
  for (const auto& [path, value] : root.UnreadValues()) {
    const std::string field = path.substr(path.rfind('.') + 1);
    if (IsListed(kEndpointFields, field)) {
      root.Fail("quorate: a service has an Address and ports, so it cannot have " + field);
    } else if (IsListed(kTenantFields, field)) {
      if (!IsDefaultTenant(value.Text())) root.Fail("quorate has only the default " + field);
    } else if (IsListed(kPeeringFields, field)) {
      root.Fail("quorate has no peerings, so leave " + field + " out");
    } else if (!IsListed(kUnusedFields, field) || IsListed(kMisplacedPaths, path)) {
      root.Fail("json: unknown field \"" + field + "\"");
    }
  }
  return input.status(prefix);
}

}  // namespace quorate::frontend::consul
