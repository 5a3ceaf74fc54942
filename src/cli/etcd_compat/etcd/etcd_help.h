// EtcdHelp: what `etcd` says of itself, made from its options.
//
// Used by EtcdMain; the table is docs/reference/etcd-flags.md, which a test compares. Thread rule: pure.
#pragma once

#include <string>

namespace quorate::cli {

std::string EtcdUsage();
std::string EtcdHelp();         // every flag with its default
std::string EtcdVersionText();  // in the lines that scripts read
std::string EtcdFlagsPage();    // Markdown

}  // namespace quorate::cli
