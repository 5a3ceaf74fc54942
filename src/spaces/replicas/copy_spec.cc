#include "spaces/replicas/copy_spec.h"

#include <algorithm>

#include "base/bug.h"
#include "coord/rows.h"

template <>
inline constexpr auto quorate::coord::kFields<quorate::fleet::CopySpec> =
    std::tuple(&fleet::CopySpec::group, &fleet::CopySpec::name, &fleet::CopySpec::protocol, &fleet::CopySpec::self,
               &fleet::CopySpec::voters);

namespace quorate::fleet {

CopySpec SpecOf(const coord::Space& space, ReplicaId copy) {
  CopySpec spec{space.group, space.name, space.protocol, copy, space.first};
  if (std::ranges::binary_search(space.first, copy)) return spec;
  spec.voters = space.placed();
  std::erase(spec.voters, copy);
  std::ranges::sort(spec.voters);
  if (QUORATE_BUG(fleet_newcomer_founds_a_group)) spec.voters = space.wanted;
  return spec;
}

Bytes EncodeCopySpec(const CopySpec& spec) {
  return Bytes(coord::EncodeFieldsRow(spec));
}

std::optional<CopySpec> DecodeCopySpec(const Bytes& encoded) {
  return coord::DecodeFieldsRow<CopySpec>(encoded.view());
}

}  // namespace quorate::fleet
