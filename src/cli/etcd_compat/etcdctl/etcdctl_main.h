// Runs Quorate as a replacement for etcdctl or etcdutl, with their flags, output and exit statuses. These are the entry
// points for links with those names, and for `quorate etcdctl` and `quorate etcdutl`. argv[0] is the program name.
#pragma once

namespace quorate::cli {

int EtcdctlMain(int argc, char** argv);
int EtcdutlMain(int argc, char** argv);

}  // namespace quorate::cli
