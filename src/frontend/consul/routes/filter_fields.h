// The fields that a Filter can select, for each format of a list. A field has the name that it has in the response, and
// is read directly from the records. Everything here is immutable, and may be used on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <variant>
#include <vector>

#include "coord/consul/instances.h"
#include "frontend/consul/options.h"

namespace quorate::frontend::consul {

struct LoginIdentity;

// One item of a list. Each FilterSchema below names the members that it needs.
struct FilterItem {
  const Node* node = nullptr;
  const Service* service = nullptr;
  const Check* check = nullptr;
  const Instance* instance = nullptr;
  const NamedPort* port = nullptr;
  const LoginIdentity* identity = nullptr;
};

struct FilterField {
  enum class Type : std::uint8_t { kText, kNumber, kBool, kCollection };
  // A field of a list's elements is read once for each element, which the filter puts into the FilterItem.
  enum class Each : std::uint8_t { kNothing, kCheck, kPort, kUpstream };

  // What a comparison adds to its field: the map key that its selector names, and the value that it compares with.
  struct Arguments {
    std::string_view key, value;
  };
  // What a comparison needs to know about a list or a map. `work` is in the units of Output::ChargeWork.
  struct Collection {
    bool empty = true, contains_value = false;
    std::size_t work = 0;
  };
  // std::monostate means that a map lacks the key.
  using Content = std::variant<std::monostate, std::string_view, std::int64_t, bool, Collection>;

  Strings path;  // The step "*" stands for any key of a map.
  Type type = Type::kText;
  Each each = Each::kNothing;
  std::function<Content(const FilterItem&, const Arguments&)> read;
};
using FilterSchema = std::vector<FilterField>;

const FilterSchema& NodeSchema();            // Needs `node`.
const FilterSchema& ServiceSchema();         // Needs `service`.
const FilterSchema& CheckSchema();           // Needs `check`, and `service` if the check has linked tags.
const FilterSchema& CatalogServiceSchema();  // Needs `node` and `service`.
const FilterSchema& InstanceSchema();        // Needs `node`, `service` and `instance`.
const FilterSchema& LoginIdentitySchema();   // Needs `identity`.

}  // namespace quorate::frontend::consul
