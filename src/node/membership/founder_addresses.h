// FounderAddresses chooses the addresses from which the ids of a new ensemble derive, because the servers' files may
// spell a host differently. Each server chooses its own address, and reports the member id that derives from it.
// docs/dev/design/011-server-lines.md explains why this merges no ensembles. Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/config/config.h"
#include "node/membership/server_report.h"

namespace quorate::server::zookeeper {

class FounderAddresses {
 public:
  // This server recognizes its own report by `cluster` and `mark`.
  FounderAddresses(const ServeConfig& config, ClusterId cluster, std::uint64_t mark);

  // Returns the other voters' addresses, and the addresses that their files have for this server.
  std::vector<HostPort> AddressesToAsk() const;
  void OnReport(const HostPort& peer, const std::optional<ServerReport>& report) { answers_[peer.ToString()] = report; }
  const ServerReport* ReportOf(ServerId voter) const;  // Returns null for this server, or if there is no report.

  bool FilesDiffer() const;
  bool HasTriedOwnAddresses() const;
  // Returns this server's addresses, best first. There are none while only a wildcard is known.
  std::vector<HostPort> OwnAddresses() const;
  // Returns the voters in the order of their member ids. REQUIRES: OwnAddresses() is not empty.
  std::vector<Member> Founders() const;

 private:
  const ServerReport* ReportAt(const HostPort& peer) const;
  std::vector<HostPort> ReportedAddresses(ServerId id) const;
  bool IsOwnAddress(const HostPort& peer) const;
  HostPort AddressOf(ServerId voter) const;

  const ServerList list_;
  const ServerId own_id_;
  const std::string token_;
  const ClusterId cluster_;
  const std::uint64_t mark_;
  std::optional<HostPort> advertised_;
  std::map<std::string, std::optional<ServerReport>> answers_;  // By HOST:PORT.
};

}  // namespace quorate::server::zookeeper
