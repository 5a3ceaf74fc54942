// PodNames derives the name and peer address of every pod in a StatefulSet from those of one pod.
// It is a plain value, and may be used on any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/posix/host_port.h"

namespace quorate::cli::kubernetes {

class PodNames {
 public:
  // Expects for example "quorate-1" and "quorate-1.quorate-peers.prod.svc:2380". Otherwise returns INVALID_ARGUMENT.
  static Result<PodNames> Parse(const std::string& name, const env::HostPort& peer);

  const std::string& stateful_set() const { return stateful_set_; }
  int own_ordinal() const { return own_ordinal_; }
  std::string Name(int ordinal) const { return stateful_set_ + "-" + std::to_string(ordinal); }
  env::HostPort PeerAddress(int ordinal) const { return {Name(ordinal) + domain_.host, domain_.port}; }
  // Both return nullopt if the name or address does not belong to a pod of this StatefulSet.
  std::optional<int> Ordinal(std::string_view name) const;
  std::optional<int> OrdinalOfAddress(const env::HostPort& peer) const;

 private:
  std::string stateful_set_;
  int own_ordinal_ = 0;
  env::HostPort domain_;  // The host suffix after a pod's name, and the peer port.
};

}  // namespace quorate::cli::kubernetes
