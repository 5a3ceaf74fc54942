// LookUp finds all records for a name and a type. The result does not depend on the client or on a size limit, so
// Responder can cache it. LookUp does not follow CNAME records, because each response chooses one of them. It reads the
// Directory, so it runs on the main thread.
//
// Invariant: members with the same catalog return the same records in the same order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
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
  struct Answer {
    std::uint64_t rank = 0;  // The position on the hash ring, independent of the other answers.
    std::string body;
    std::optional<net::IpAddress> host = {};  // The address of the instance's host.
    bool is_near = false;                     // The instance is on the host that a prepared query names in `Near`.
    std::optional<std::size_t> glue = {};     // An index into Records::glue.
  };
  // The address records for the target of an SRV or NS answer.
  struct Glue {
    std::string name;
    std::vector<std::string> bodies;
  };

  // The host whose instance comes first.
  enum class Near : std::uint8_t { kNone, kNamedHost, kClient };

  Code code = Code::kNoError;
  std::vector<Answer> answers = {};  // Sorted by rank, without duplicates.
  // A CNAME record for each instance that has a host name. A response has only one, and only if there are no answers.
  std::vector<Answer> aliases = {};
  std::vector<Glue> glue = {};
  std::string authority = {};  // The complete SOA record of a negative response.
  Near near = Near::kNone;
  std::size_t answers_max = std::numeric_limits<std::size_t>::max();  // For each response.
  std::map<Subject, std::uint64_t> versions = {};  // The records are current while these subjects keep their versions.
};

Records LookUp(std::string_view lower_case_name, Type type, const Settings& settings, Directory& directory);

}  // namespace quorate::frontend::dns
