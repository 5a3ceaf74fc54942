// FleetNode: the spaces of one node, wired: the fleet, and the services over it.
//
// Made by Node once group 1 runs. Thread rule: the home thread.
#pragma once

#include "node/config/config.h"
#include "server/services/backups.h"
#include "server/services/integrity.h"
#include "server/services/ledger_scanner.h"
#include "server/services/overview.h"
#include "server/services/service.h"
#include "spaces/backends.h"
#include "spaces/manager/fleet.h"
#include "spaces/txn/transactions.h"

namespace quorate::server::spaces {

class SpaceNode {
 public:
  struct Parts {  // all outlive it
    const ServeConfig& config;
    host::NodeServices node;
    store::Store& store;
    env::Random& random;
    host::GroupHost& first_group;
    bool has_reactors = false;
    std::function<void(const Status&)> restart;  // See IntegrityGuard.
  };
  // `like`: what group 1 was started with.
  SpaceNode(const Parts& parts, const host::HostOptions& like, host::OpenEtcdFile open_etcd_file);

  Status Open();  // the copies that the log names; blocks
  fleet::SpaceManager& manager() { return manager_; }
  fleet::Backends& backends() { return backends_; }
  fleet::Transactions& transactions() { return transactions_; }
  Backups& backups() { return *backups_; }
  Overview& overview() { return overview_; }
  IntegrityGuard& integrity() { return integrity_; }
  LedgerScanner& ledgers() { return ledgers_; }

 private:
  const Parts parts_;
  fleet::SpaceManager manager_;
  fleet::Backends backends_{manager_};
  fleet::Transactions transactions_{manager_, backends_};
  Overview overview_{manager_};
  IntegrityGuard integrity_{manager_, parts_.restart};
  LedgerScanner ledgers_{manager_};
  Service service_{parts_.config, manager_};
  const std::unique_ptr<Backups> backups_ = Backups::Make(manager_, service_, transactions_);
};

}  // namespace quorate::server::spaces
