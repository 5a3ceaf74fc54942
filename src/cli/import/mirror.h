// `quorate make-mirror`: etcdctl's. A second cluster that follows this one for as long as the command runs; to take a
// cluster over there is `quorate import`.
//
// Called by commands.cc and by the program called etcdctl. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <string>

#include "cli/common/connection.h"

namespace quorate::cli {

struct MirrorArguments {
  ConnectionArguments from;
  ConnectionArguments to;
  std::string prefix;
  std::string to_prefix;
  bool strip_prefix = false;
  std::int64_t revision = 0;
};

int RunMirror(const MirrorArguments& arguments);

}  // namespace quorate::cli
