// Volume: the data directories on a pod's volume.
//
//   member/      the one that is served
//   next/        one that is being made; it becomes member/ when the record says what it says
//   former/      of the member that was last removed or set back here
//   cluster-ID/  of a cluster that a restore has ended
//
// Made by command.cc. Thread rule: blocking, while no member runs. Invariant: a directory changes its part by one
// durable rename, so the pod may be killed at any moment.
#pragma once

#include <memory>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "env/disk.h"
#include "env/posix/asio_executor.h"
#include "node/config/config.h"

namespace quorate::cli::kubernetes {

struct MemberIdentity {  // of a data directory; both 0: there is none
  ClusterId cluster;
  ReplicaId member;
};

class Volume {
 public:
  static constexpr const char* kMember = "member";
  static constexpr const char* kNext = "next";
  static constexpr const char* kFormer = "former";

  // Locks it. FAILED_PRECONDITION: it is in use, or is itself a data directory.
  Status Open(const std::string& root);

  std::string Path(const std::string& folder) const { return root_ + "/" + folder; }
  Result<MemberIdentity> ReadIdentity(const std::string& folder) const;
  Status Delete(const std::string& folder) const;
  // next/, with the identities and members of `config`.
  Status CreateNext(server::ServeConfig config);
  Status ActivateNext();
  // member/, if there is one, in place of what `folder` held.
  Status SetAside(const std::string& folder);

 private:
  std::string root_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::Disk> disk_;
};

}  // namespace quorate::cli::kubernetes
