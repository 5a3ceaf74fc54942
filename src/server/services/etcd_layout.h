// EtcdLayout keeps the parts of etcd's data directory that installers read, for a member that was started as etcd.
//
//   member/wal/      Empty. Installers take this folder as the sign that the member has been initialized.
//   member/snap/db   Only under RKE2: an etcd database with just the keys below /bootstrap. RKE2 reads its certificates
//                    from this file before it starts the member. It refuses to start if member/wal/ exists and the keys
//                    do not, so that folder is created after the file.
//
// If member/ holds the files of a real etcd, as after a switch, nothing is written. Runs on the main thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/lifetime_guard.h"
#include "coord/backend.h"
#include "env/disk.h"

namespace quorate::server {

class EtcdLayout {
 public:
  EtcdLayout(env::Disk& disk, coord::Backend& backend);
  void Tick(std::uint64_t now_ns);  // Rewrites RKE2's database within a second after its keys have changed.

 private:
  void Write(const std::string& database);  // Creates only the folder if `database` is empty.

  env::Disk& disk_;
  coord::Backend& backend_;
  bool keeps_database_ = false;
  bool busy_ = false;
  std::uint64_t next_read_ns_ = 0;
  std::string written_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
