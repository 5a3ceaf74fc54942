#include "frontend/consul/migration/import_checks.h"

#include <set>

#include "frontend/consul/builtin_registrar.h"

namespace quorate::frontend::consul::migration {

Status CheckDestination(const DatacenterSettings& source, const DatacenterSettings& destination) {
  if (source.name != destination.name) {
    return Status::FailedPrecondition("the data is of another datacenter: start the members with --consul datacenter=" +
                                      source.name);
  }
  if (source.has_acls && !destination.has_acls) {
    return Status::FailedPrecondition(
        "ACLs protect the data, and here anyone could read it: start the members with --consul acl.enabled=true and "
        "the same acl.default_policy as the data's source");
  }
  if (source.has_acls && source.denies_by_default && !destination.denies_by_default) {
    return Status::FailedPrecondition(
        "Consul denies access by default, and here anyone could read its data: start the members with "
        "--consul acl.default_policy=deny");
  }
  return {};
}

void ReportEntriesOfServers(const Rows& existing, const Rows& incoming, DroppedFields* dropped) {
  std::set<std::string> servers;
  for (const Service& service : RecordsIn<Service>(existing)) {
    if (service.id == kConsulService) servers.insert(Lower(service.node));
  }

  const auto report = [&](const std::string& kind, const auto& record) {
    if (!servers.contains(Lower(record.node)) || existing.contains(RowKeyOf(record))) return;
    (*dropped)[kind + ": all that a `consul agent -server` would delete from its node (`quorate serve` keeps them)"]
        .push_back(record.node + "/" + record.id);
  };
  for (const Service& service : RecordsIn<Service>(incoming)) report("services", service);
  for (const Check& check : RecordsIn<Check>(incoming)) {
    if (check.id != kSerfHealth) report("checks", check);
  }
}

std::string DescribeDropped(const std::string& field, const std::vector<std::string>& names) {
  return ListSomeNames("Cannot carry over from " + field, names);
}

}  // namespace quorate::frontend::consul::migration
