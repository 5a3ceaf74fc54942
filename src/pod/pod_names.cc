#include "pod/pod_names.h"

#include "base/quantities.h"

namespace quorate::cli::kubernetes {

Result<PodNames> PodNames::Parse(const std::string& name, const env::HostPort& peer) {
  PodNames names;
  names.stateful_set_ = name.substr(0, name.rfind('-'));
  const std::optional<int> ordinal = names.Ordinal(name);
  if (!ordinal || name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos) {
    return Status::InvalidArgument("QUORATE_NAME must be the name of a StatefulSet's pod, like quorate-0");
  }
  if (!peer.host.starts_with(name + ".")) {
    return Status::InvalidArgument("QUORATE_ADVERTISE_PEER must be this pod's name in its headless service, like " +
                                   name + ".quorate-peers.NAMESPACE.svc:2380");
  }
  names.own_ordinal_ = *ordinal;
  names.domain_ = {peer.host.substr(name.size()), peer.port};
  return names;
}

std::optional<int> PodNames::Ordinal(std::string_view name) const {
  const int ordinal = ParseLeadingInteger<int>(name.substr(name.rfind('-') + 1));
  return name == Name(ordinal) ? std::optional(ordinal) : std::nullopt;
}

std::optional<int> PodNames::OrdinalOfAddress(const env::HostPort& peer) const {
  const std::optional<int> ordinal = Ordinal(peer.host.substr(0, peer.host.find('.')));
  return ordinal && PeerAddress(*ordinal) == peer ? ordinal : std::nullopt;
}

}  // namespace quorate::cli::kubernetes
