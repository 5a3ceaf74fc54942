// FleetNode: the spaces of one node, wired: the fleet, and the services over it.
//
// Made by Node once group 1 runs. Thread rule: the home thread.
#pragma once

#include "node/config/config.h"
#include "server/services/backup_service.h"
#include "server/services/integrity_guard.h"
#include "server/services/ledger_scanner.h"
#include "server/services/space_admin_service.h"
#include "server/services/space_overview.h"
#include "spaces/manager/space_manager.h"
#include "spaces/space_backends.h"
#include "spaces/txn/transaction_manager.h"

namespace quorate::server {

class SpaceNode {
 public:
  struct Dependencies {  // all outlive it
    const ServeConfig& config;
    host::NodeServices node;
    store::Store& store;
    env::Random& random;
    host::GroupHost& system_group;
    bool has_reactors = false;
    std::function<void(const Status&)> restart;  // See IntegrityGuard.
  };
  // `like`: what group 1 was started with.
  SpaceNode(const Dependencies& deps, const host::HostOptions& system_options, host::OpenEtcdFile open_etcd_file);

  Status Open();  // the copies that the log names; blocks
  spaces::SpaceManager& manager() { return manager_; }
  spaces::SpaceBackends& backends() { return backends_; }
  spaces::TransactionManager& transactions() { return transactions_; }
  BackupService& backups() { return *backups_; }
  SpaceOverview& overview() { return overview_; }
  IntegrityGuard& integrity() { return integrity_; }
  LedgerScanner& ledgers() { return ledgers_; }

 private:
  const Dependencies deps_;
  spaces::SpaceManager manager_;
  spaces::SpaceBackends backends_{manager_};
  spaces::TransactionManager transactions_{manager_, backends_};
  SpaceOverview overview_{manager_};
  IntegrityGuard integrity_{manager_, deps_.restart};
  LedgerScanner ledgers_{manager_};
  SpaceAdminService service_{deps_.config, manager_};
  const std::unique_ptr<BackupService> backups_ = BackupService::Make(manager_, service_, transactions_);
};

}  // namespace quorate::server
