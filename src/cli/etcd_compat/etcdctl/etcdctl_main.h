// The program under the names of etcd's clients: what they take, print and end with.
//
// Called by main.cc for links called `etcdctl` and `etcdutl`, and for `quorate etcdctl`. argv[0] is the name.
#pragma once

namespace quorate::cli {

int EtcdctlMain(int argc, char** argv);
int EtcdutlMain(int argc, char** argv);

}  // namespace quorate::cli
