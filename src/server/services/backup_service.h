// Backups: quorate.v1.Backups, over the fleet. The frontend has judged who asks.
//
// Owned by FleetNode. Thread rule: the home thread. It is destroyed before all that it was given.
#pragma once

#include <functional>
#include <memory>

#include "server/services/space_admin_service.h"
#include "spaces/manager/space_manager.h"
#include "spaces/txn/transaction_manager.h"

namespace quorate::server {

class BackupService {
 public:
  static std::unique_ptr<BackupService> Make(spaces::SpaceManager& manager, const SpaceAdminService& space_service,
                                             spaces::TransactionManager& transactions);
  virtual ~BackupService() = default;

  virtual void SaveFinalSnapshot(spaces::Replica& replica, spaces::Done done) = 0;  // FleetOptions::keep_last
  virtual void Tick() = 0;                                                          // with the fleet's
  virtual void SetFullBackupCallback(std::function<void()> callback) = 0;  // a client has read such a file to its end
};

}  // namespace quorate::server
