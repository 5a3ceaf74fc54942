// Copies the database file of a running etcd, without a lock and without credentials.
//
// etcd reuses the pages of one commit as soon as the next one is complete, so a plain copy of a large file is torn.
// This reads each bucket in short steps instead, and repeats a step if etcd committed during it. Every record of the
// copy is intact, but the copy does not show one moment. It is fit for a trial, and not for a backup.
#pragma once

#include <string>

#include "base/result.h"

namespace quorate::server::etcd_file {

// Blocks. Also creates a temporary file beside `to`.
Status CopyLiveDatabase(const std::string& from, const std::string& to);

}  // namespace quorate::server::etcd_file
