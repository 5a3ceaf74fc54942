// Implements `quorate check perf` and `quorate check datascale`, etcdctl's two quick checks of a cluster, with
// etcdctl's workloads and thresholds. Use `quorate bench` for measurements. The functions block and are not
// thread-safe.
#pragma once

#include <string>

#include "toolkit/connection.h"

namespace quorate::cli {

struct CheckArguments : ConnectionArguments {
  std::string load = "s";
  std::string prefix;
  double seconds = 60;
  bool auto_compact = false;
  bool auto_defrag = false;
};

// Both functions print their result and return the exit status. REQUIRES: `arguments.load` is s, m, l or xl.
int CheckPerf(const CheckArguments& arguments);
int CheckDataScale(const CheckArguments& arguments);

}  // namespace quorate::cli
