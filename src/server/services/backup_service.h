// BackupService implements quorate.v1.Backups: it pins and reads backups, lists deleted spaces, and restores spaces.
// The frontend has already authorized each request.
//
// Runs on the main thread. The arguments of Make must outlive the service.
#pragma once

#include <functional>
#include <memory>

#include "server/services/node_call_dispatcher.h"
#include "server/services/space_admin_service.h"
#include "spaces/manager/space_manager.h"
#include "spaces/txn/transaction_manager.h"

namespace quorate::server {

class BackupService {
 public:
  static std::unique_ptr<BackupService> Make(NodeCallDispatcher& calls, spaces::SpaceManager& manager,
                                             const SpaceAdminService& space_service,
                                             spaces::TransactionManager& transactions);
  virtual ~BackupService() = default;

  // Saves the replica of a deleted space to a local file (deleted_spaces.h).
  virtual void SaveFinalSnapshot(spaces::Replica& replica, spaces::Done done) = 0;
  virtual void Tick() = 0;  // Call about every 100 ms.
  // `callback` runs whenever a client has read a backup of all spaces to its end.
  virtual void SetFullBackupCallback(std::function<void()> callback) = 0;
};

}  // namespace quorate::server
