// Generates the usage, help and version texts of `etcd`, and its page of documentation. The flag descriptions come from
// EtcdOptionGroups. The functions may run on any thread.
#pragma once

#include <string>

namespace quorate::cli {

std::string EtcdUsage();
std::string EtcdHelp();         // Lists every flag with its default.
std::string EtcdVersionText();  // Uses etcd's layout, which scripts parse.
std::string EtcdFlagsPage();    // Returns the content of docs/reference/etcd-flags.md.

}  // namespace quorate::cli
