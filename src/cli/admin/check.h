// `quorate check perf` and `check datascale`: etcdctl's two quick judgements of a cluster, with its workloads and its
// limits. For measurements there is `quorate bench`.
//
// Called by commands.cc and by the program called etcdctl. Thread rule: one thread.
#pragma once

#include <string>

#include "cli/common/connection.h"

namespace quorate::cli {

struct CheckArguments : ConnectionArguments {
  std::string load = "s";
  std::string prefix;
  double seconds = 60;
  bool auto_compact = false;
  bool auto_defrag = false;
};

// REQUIRES a load that is s, m, l or xl.
int CheckPerf(const CheckArguments& arguments);
int CheckDataScale(const CheckArguments& arguments);

}  // namespace quorate::cli
