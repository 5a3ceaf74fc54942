// SpaceNode owns and connects a node's support for spaces: the SpaceManager, the spaces' backends, cross-space
// transactions, and the services built on them.
//
// Runs on the main thread. Create it after the system group has started.
#pragma once

#include "node/config/config.h"
#include "server/services/backup_service.h"
#include "server/services/integrity_guard.h"
#include "server/services/ledger_scanner.h"
#include "server/services/node_call_dispatcher.h"
#include "server/services/site_seeder.h"
#include "server/services/space_admin_service.h"
#include "server/services/space_overview.h"
#include "server/services/standby_service.h"
#include "spaces/manager/space_manager.h"
#include "spaces/space_backends.h"
#include "spaces/txn/transaction_manager.h"

namespace quorate::server {

class SpaceNode {
 public:
  struct Dependencies {  // Everything referenced here must outlive the SpaceNode.
    const ServeConfig& config;
    host::NodeServices node;
    store::Store& store;
    env::Random& random;
    host::GroupHost& system_group;
    bool has_reactors = false;
    std::function<void(const Status&)> restart;  // Fails the node instead if it is given an error.
    PromotionState& promotion;
    std::function<void(ReplicaId, std::string reason)> close_link;  // See env::TcpTransport::CloseLink.
    spaces::CapacityOptions capacity;
    std::function<bool(std::uint64_t, std::uint64_t)> may_hold_both_states;  // See coord::MachineOptions.
  };
  // The options of the spaces are derived from `system_options`, the options of the system group.
  SpaceNode(const Dependencies& deps, const host::HostOptions& system_options, host::OpenEtcdFile open_etcd_file);

  Status Open();  // Opens the replicas that the log lists, and restores their quarantines. Blocks.
  void Tick();    // Call about every 100 ms.
  NodeCallDispatcher& calls() { return calls_; }
  spaces::SpaceManager& manager() { return manager_; }
  spaces::SpaceBackends& backends() { return backends_; }
  spaces::TransactionManager& transactions() { return transactions_; }
  BackupService& backups() { return *backups_; }
  SpaceOverview& overview() { return overview_; }
  IntegrityGuard& integrity() { return integrity_; }
  LedgerScanner& ledgers() { return ledgers_; }

 private:
  const Dependencies deps_;
  NodeCallDispatcher calls_;
  spaces::SpaceManager manager_;
  spaces::SpaceBackends backends_{manager_};
  spaces::TransactionManager transactions_{manager_, backends_};
  SpaceOverview overview_{manager_};
  IntegrityGuard integrity_{manager_, deps_.restart};
  LedgerScanner ledgers_{manager_};
  SpaceAdminService service_{calls_, deps_.config, manager_};
  SiteSeeder site_seeder_{deps_.config, manager_};
  StandbyService standby_{calls_, deps_.config, manager_, deps_.promotion, [this] { deps_.restart({}); }};
  const std::unique_ptr<BackupService> backups_ = BackupService::Make(calls_, manager_, service_, transactions_);
};

}  // namespace quorate::server
