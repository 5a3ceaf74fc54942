// Runs Quorate as a replacement for the etcd server, with etcd's flags, environment variables, configuration file and
// defaults. This is the entry point for a link named `etcd` and for `quorate etcd`. argv[0] is the program name.
#pragma once

namespace quorate::cli {

int EtcdMain(int argc, char** argv);

}  // namespace quorate::cli
