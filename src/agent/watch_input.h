// Turns a response of the API into the JSON that Consul passes to the handler of a watch. Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace quorate::cli::consul {

// Consul decodes the response and encodes it again, which adds the fields that the API omits.
std::string WatchInputOf(const std::string& type, std::string_view body);

// Returns the events after `last_id`, and advances it. If it is unset, all events count as old: the servers keep past
// events, which a Consul agent that has just started would not know.
std::string TakeNewEvents(std::string_view body, std::optional<std::string>* last_id);

}  // namespace quorate::cli::consul
