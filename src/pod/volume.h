// Volume manages the data directories on a pod's persistent volume:
// - member/ is the directory of the pod's current member.
// - next/ is being prepared. It becomes member/ once the ClusterRecord lists its identity.
// - former/ belongs to the last member on this volume that was removed or rolled back.
// - cluster-ID/ belongs to a cluster that a restore or a recovery has replaced.
// The file moved-from lists the former owners of a volume while its adoption is incomplete (ownership.h).
//
// A directory changes its role by a single durable rename, so the pod may be killed at any moment. The methods block
// and are not thread-safe. The volume may be modified only while no member is running.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "env/disk.h"
#include "env/posix/asio_executor.h"
#include "node/config/config.h"
#include "node/directory/data_directory.h"

namespace quorate::cli::kubernetes {

struct MemberIdentity {  // Both ids are 0 if the data directory does not exist.
  ClusterId cluster;
  ReplicaId member;
};

class Volume {
 public:
  static constexpr const char* kMember = "member";
  static constexpr const char* kNext = "next";
  static constexpr const char* kFormer = "former";

  // Opens and locks the volume. Returns FAILED_PRECONDITION if it is in use, or if `root` is itself a data directory.
  Status Open(const std::string& root);

  std::string Path(const std::string& folder) const { return root_ + "/" + folder; }
  Result<MemberIdentity> ReadIdentity(const std::string& folder) const;
  Result<server::ClusterFile> ReadClusterFile(const std::string& folder) const;
  Result<std::set<std::string>> ReadFormerOwners() const;
  Status WriteFormerOwners(const std::set<std::string>& owners);  // Durable when it returns.
  Status Delete(const std::string& folder) const;
  // Creates next/ with the ids and members in `config`, replacing any existing next/.
  Status CreateNext(server::ServeConfig config);
  // Renames next/ to member/. An existing member/ becomes former/.
  Status ActivateNext();
  // Renames member/ to `folder`, deleting the previous contents of `folder`. Does nothing if member/ does not exist.
  Status SetAside(const std::string& folder);

 private:
  std::string root_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::Disk> disk_;
};

}  // namespace quorate::cli::kubernetes
