// The four-letter words, to the blank as ZooKeeper 3.8 prints them: collectors read them by position and by pattern.
//
// Behind Hooks::answer_word. Thread rule: that of Facts.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/zookeeper/server_info.h"

namespace quorate::server::zookeeper {

// Nothing: `sent` begins with none.
std::optional<std::string> HandleFourLetterWord(ServerInfo& info, std::string_view input);
std::string ConfigurationText(const ServerInfo& info);  // that of `conf`; it has no secrets

}  // namespace quorate::server::zookeeper
