// PodNames: what the pods of a StatefulSet are called and where they are reached, all from one pod's name and address.
//
// Made by command.cc. Plain values, no thread rule.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "env/posix/host_port.h"

namespace quorate::cli::kubernetes {

class PodNames {
 public:
  // Of "quorate-1" at "quorate-1.quorate-peers.prod.svc:2380". INVALID_ARGUMENT: they are not of this form.
  static Result<PodNames> Parse(const std::string& name, const env::HostPort& peer);

  const std::string& stateful_set() const { return stateful_set_; }
  int own_ordinal() const { return own_ordinal_; }
  std::string Name(int ordinal) const { return stateful_set_ + "-" + std::to_string(ordinal); }
  env::HostPort PeerAddress(int ordinal) const { return {Name(ordinal) + domain_.host, domain_.port}; }
  // Nothing: it is no pod of this set.
  std::optional<int> Ordinal(std::string_view name) const;
  std::optional<int> OrdinalOfAddress(const env::HostPort& peer) const;

 private:
  std::string stateful_set_;
  int own_ordinal_ = 0;
  env::HostPort domain_;  // what follows a pod's name
};

}  // namespace quorate::cli::kubernetes
