// Kind and KindRules: what there is to know of one kind of command, in one row. The families (coord/command_families.h)
// put their rows together to a table; CommandBody, the encoding and the judge (coord/admission.h) are made from it.
//
// Constants and types only, no thread rule.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <type_traits>
#include <variant>

namespace quorate::coord {

// Who may have it executed, once there are users.
enum class AuthRule : std::uint8_t {
  kInternal,       // it is no request of a client's. What a client says in it, a frontend has established before
  kAdmin,          // who has the role root
  kAuthenticated,  // whoever is known, and may touch what the command touches (coord/plan.h), if that is anything
  kKeyPermission,  // who may touch what the command touches, which is something in any case
};

// What is encoded of a body, in this order (coord/fields.h): std::tuple(&Body::one, &Body::other).
template <class Body>
inline constexpr std::tuple<> kFields{};

struct KindRules {
  std::uint8_t number = 0;  // in the encoding: on disk, never used again for something else
  AuthRule auth_rule = AuthRule::kAdmin;
  std::uint32_t level = 1;                // the feature level from which on there is such a command
  bool blocked_by_corrupt_alarm = false;  // refused while an alarm says that their keyspaces differ
};

template <class BodyType, class ResponseType, KindRules kRow>
struct Kind {
  using Body = BodyType;
  using Response = ResponseType;
  static constexpr KindRules kRules = kRow;
};

// `Variant` with those of `More` that it lacks.
template <class Variant, class... More>
struct VariantUnion {
  using type = Variant;
};
template <class... Existing, class First, class... Rest>
struct VariantUnion<std::variant<Existing...>, First, Rest...>
    : VariantUnion<std::conditional_t<(std::is_same_v<Existing, First> || ...), std::variant<Existing...>,
                                      std::variant<Existing..., First>>,
                   Rest...> {};

template <class... KindList>
struct Kinds {
  using Bodies = std::variant<typename KindList::Body...>;
  using Responses = typename VariantUnion<std::variant<std::monostate>, typename KindList::Response...>::type;
  static constexpr std::array<KindRules, sizeof...(KindList)> kRules{KindList::kRules...};  // by the index in Bodies
  template <class Body>
  static constexpr bool kContains = (std::is_same_v<Body, typename KindList::Body> || ...);
};
// Never called: decltype(A() + B()) has the kinds of both.
template <class... A, class... B>
Kinds<A..., B...> operator+(Kinds<A...>, Kinds<B...>);

}  // namespace quorate::coord
