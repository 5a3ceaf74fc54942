#include "cli/admin/space/space_print.h"

#include <algorithm>

#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/space/types.h"
#include "env/posix/certificate_names.h"
#include "env/posix/pem_file.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/table.h"

namespace quorate::cli::space {
namespace {

std::string FormatBinarySize(std::uint64_t bytes) {
  constexpr std::uint64_t kKi = 1024;
  for (const char* unit : {" B", " KiB", " MiB"}) {
    if (bytes < kKi || (bytes < 10 * kKi && bytes % kKi != 0)) return std::to_string(bytes) + unit;
    bytes /= kKi;
  }
  return std::to_string(bytes) + " GiB";
}

std::string OrDash(const std::string& text) {
  return text.empty() ? "-" : Printable(text);
}

std::string QuotaText(const v1::SpaceInfo& space) {
  return space.settings().quota_bytes() == 0 ? "none" : FormatBinarySize(space.settings().quota_bytes());
}

std::string StateText(const v1::SpaceInfo& space) {
  return space.state() + (space.alarmed() ? ", alarm" : "");
}

std::string CompactionText(const v1::SpaceRequest& settings) {
  const std::string& retention = settings.auto_compaction_retention();
  if (retention.empty()) return "";
  if (retention == "0") return "off";
  return "keeps " + retention + (settings.auto_compaction_mode() == "revision" ? " revisions" : "");
}

std::string TrustedCaText(const v1::SpaceInfo& space) {
  const auto certificates = env::ParseCertificates(space.settings().trusted_ca());
  if (!certificates.ok()) return "";
  std::string text;
  for (const env::CertificatePtr& certificate : *certificates) text += env::QuotedSubject(certificate.get()) + ", ";
  // Some CAs are valid for longer than a time in nanoseconds can express.
  const std::int64_t expires_ms = std::min(space.trusted_ca_expires_unix_ms(), NsToMs(INT64_MAX));
  return text + "until " + FormatTime(MsToNs(expires_ms));
}

}  // namespace

std::string ReplicaNodeNames(const v1::SpaceInfo& space) {
  std::string names;
  int read_replicas = 0;
  for (const auto& replica : space.copies()) {
    read_replicas += replica.never_votes() ? 1 : 0;
    if (!replica.never_votes()) names.append(names.empty() ? "" : ",").append(replica.node());
  }
  return OrDash(names) + (read_replicas == 0 ? "" : " +" + std::to_string(read_replicas) + " read");
}

std::string SpaceText(const v1::SpaceInfo& space) {
  const v1::SpaceRequest& settings = space.settings();
  Table properties({"space", settings.name()});
  const auto add = [&properties](const char* name, const std::string& value) {
    if (!value.empty()) properties.Add({name, Printable(value)});
  };
  const bool is_default = settings.name() == coord::kDefaultSpace;
  add("id", Hex(space.id()));
  if (!is_default) add("created", FormatTime(MsToNs(space.created_unix_ms())));
  add("state", StateText(space));
  add("protocol", settings.protocol());
  add("copies", std::to_string(settings.copies()) + (settings.across_zones() ? ", each in another zone" : ""));
  add("only on", settings.nodes());
  add("leader zones", settings.leader_zones());
  add("size", FormatBinarySize(space.size_bytes()));
  add("quota", QuotaText(space));
  add("revision", std::to_string(space.revision()));
  if (!is_default) add("load", std::to_string(space.load()) + " a second");
  add("etcd port", settings.listen());
  add("ZooKeeper port", settings.listen_zookeeper());
  add("Consul port", settings.listen_consul());
  add("DNS port", settings.listen_dns());
  if (space.has_contents()) {
    add("keys", std::to_string(space.contents().keys()));
    add("znodes", std::to_string(space.contents().znodes()));
    add("Consul keys", std::to_string(space.contents().consul_keys()));
    add("services", std::to_string(space.contents().consul_services()));
    add("locks", std::to_string(space.contents().locks()));
  }
  add("compaction", CompactionText(settings));
  add("closed", settings.closed() ? "yes" : "");
  add("trusted CA", TrustedCaText(space));
  Table replicas({"NODE", "ROLE", "APPLIED", ""});
  for (const auto& replica : space.copies()) {
    replicas.Add({OrDash(replica.node()), replica.role(), std::to_string(replica.applied()),
                  replica.asleep() ? "asleep" : Printable(replica.trouble())});
  }
  return properties.Text() + "\n" + replicas.Text();
}

std::string SpacesTable(const v1::ListSpacesResponse& list) {
  if (list.spaces().empty()) return "There is no space but default. To make one: quorate space create NAME\n";
  Table table({"SPACE", "STATE", "PROTOCOL", "LEADER", "COPIES", "SIZE", "QUOTA", "LOAD", "PORT"});
  for (const v1::SpaceInfo& space : list.spaces()) {
    table.Add({space.settings().name(), StateText(space), space.settings().protocol(), OrDash(space.leader()),
               ReplicaNodeNames(space), FormatBinarySize(space.size_bytes()), QuotaText(space),
               std::to_string(space.load()) + "/s", OrDash(space.settings().listen())});
  }
  return table.Text();
}

std::string NodesTable(const v1::ListSpacesResponse& list) {
  const bool has_roles = std::ranges::any_of(
      list.nodes(), [](const auto& node) { return !node.role().empty() && node.role() != "regular"; });
  const auto row = [has_roles](std::vector<std::string> cells, std::string role) {
    if (has_roles) cells.push_back(std::move(role));
    return cells;
  };
  Table table(row({"NODE", "STATE", "ZONE", "COPIES", "LEADS", "SIZE", "LOAD"}, "ROLE"));
  for (const auto& node : list.nodes()) {
    table.Add(
        row({OrDash(node.name()), node.state(), OrDash(node.zone()), std::to_string(node.copies()),
             std::to_string(node.leaders()), FormatBinarySize(node.size_bytes()), std::to_string(node.load()) + "/s"},
            OrDash(node.role())));
  }
  const std::string when = list.replace_after_ms() == 0
                               ? "only when it is removed"
                               : "after " + std::to_string(list.replace_after_ms() / 1'000) + " s";
  return table.Text() + "\nA silent node's copies are made elsewhere " + when +
         ". Spaces that move at once: " + std::to_string(list.moves_at_once()) + ".\n";
}

std::string MoveText(const v1::SpaceMove& move) {
  return Printable(move.name() + (move.leader() ? ": leader" : ": copy") +
                   (move.from().empty() ? "" : " from " + move.from()) + " to " + move.to()) +
         "\n";
}

}  // namespace quorate::cli::space
