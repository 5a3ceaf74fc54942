// LookUp finds all records for a name and a type. The result does not depend on the client or on a size limit, so
// Responder can cache it. LookUp reads the Directory, so it runs on the main thread.
//
// Invariant: members with the same catalog return the same records in the same order.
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

// Names are in wire format. Each `body` is a result of RecordBody.
struct Records {
  struct Alias {
    std::string target, body;
  };
  struct Answer {
    std::uint64_t rank = 0;  // The position on the hash ring, independent of the other answers.
    std::string body;
    std::optional<net::IpAddress> host = {};  // The address of the instance's host.
    std::optional<std::size_t> glue = {};     // An index into Records::glue.
  };
  // The address record for the target of an SRV or NS answer.
  struct Glue {
    std::string name, body;
  };

  Code code = Code::kNoError;
  std::vector<Alias> aliases;   // The CNAME chain from the queried name to the name that has the answers.
  std::vector<Answer> answers;  // Sorted by rank, without duplicates.
  std::vector<Glue> glue;
  std::string authority;               // The complete SOA record of a negative response.
  std::optional<net::IpAddress> near;  // An answer on this host comes first.
  bool near_client = false;            // If true, the client's address takes the place of `near`.
};

Records LookUp(std::string_view lower_case_name, Type type, const Settings& settings, Directory& directory);

}  // namespace quorate::frontend::dns
