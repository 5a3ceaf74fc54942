// The program under the name of etcd's server: its flags, environment, configuration file, URLs and defaults.
//
// Called by main.cc for a link called `etcd` and for `quorate etcd`. argv[0] is the name.
#pragma once

namespace quorate::cli {

int EtcdMain(int argc, char** argv);

}  // namespace quorate::cli
