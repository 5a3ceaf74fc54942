// Implements `quorate make-mirror`, the equivalent of etcdctl's command. It replicates keys to a second cluster for as
// long as it runs. To migrate a cluster, use `quorate import` instead. It runs on the calling thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "toolkit/connection.h"

namespace quorate::cli {

struct MirrorArguments {
  ConnectionArguments from;
  ConnectionArguments to;
  std::string prefix;
  std::string to_prefix;
  bool strip_prefix = false;
  std::int64_t revision = 0;
  std::optional<std::size_t> max_txn_operations;
};

int RunMirror(const MirrorArguments& arguments);

}  // namespace quorate::cli
