// The records of a name and a type, whoever asks and however much room there is.
//
// Called by Responder, which keeps what it gets until the directory changes. Thread rule: the directory's.
// Invariant: members with the same catalogue find the same, in the same order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "frontend/dns/directory.h"
#include "frontend/dns/message.h"
#include "frontend/dns/settings.h"

namespace quorate::frontend::dns {

// Names as they are sent; bodies of RecordBody.
struct Records {
  struct Alias {
    std::string target, body;
  };
  struct Answer {
    std::uint64_t rank = 0;  // its place on a ring, whatever else is on it
    std::string body;
    std::optional<net::IpAddress> host = {};
    std::optional<std::size_t> glue = {};
  };
  // The address of a name that answers end with.
  struct Glue {
    std::string name, body;
  };

  Code code = Code::kNoError;
  std::vector<Alias> aliases;   // from the name that was asked for to the one that has the answers
  std::vector<Answer> answers;  // by rank, no two alike
  std::vector<Glue> glue;
  std::string authority;               // the SOA with its name, where there is no answer
  std::optional<net::IpAddress> near;  // an answer of this host comes first
  bool near_client = false;
};

Records LookUp(std::string_view lower_case_name, Type type, const Settings& settings, Directory& directory);

}  // namespace quorate::frontend::dns
