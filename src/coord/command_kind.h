// Kind describes one kind of command: its body type, its response type and its KindRules. Each family
// (coord/command_families.h) lists its kinds in a Kinds table. CommandBody, the encoding and the admission checks
// (coord/admission.h) are derived from these tables at compile time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <type_traits>
#include <variant>

namespace quorate::coord {

// The permission that a command requires while auth is enabled.
enum class AuthRule : std::uint8_t {
  kInternal,       // None. The server issues the command; a frontend has verified any client input in it.
  kAdmin,          // The root role.
  kAuthenticated,  // A valid user with permission for every key that the command accesses (coord/plan.h).
  kKeyPermission,  // Permission for every key that the command accesses. It always has at least one access.
};

// The encoded fields of a body, in encoding order (coord/fields.h), such as std::tuple(&Body::first, &Body::second).
template <class Body>
inline constexpr std::tuple<> kFields{};

// How the proposer refuses a command for which the group lacks quota, memory or disk space (host/growth_guard.h).
enum class RefusalStyle : std::uint8_t {
  kReply,           // It answers with the error, and proposes nothing.
  kInSessionOrder,  // It logs the refusal in the command's place, because the session's later commands wait for that.
  kUnlessRetry,     // It still proposes the repetition of a transaction, so that the client can learn the outcome.
};

struct KindRules {
  std::uint8_t number = 0;  // Identifies the kind on disk. Never reuse a number.
  AuthRule auth_rule = AuthRule::kAdmin;
  std::uint32_t level = 1;                // The lowest feature level that admits the command.
  bool blocked_by_corrupt_alarm = false;  // Refused while a CORRUPT alarm is active.
  bool opens_session = false;  // Clients may need a session to delete, so a full space gets a limited number more.
  RefusalStyle refusal = RefusalStyle::kReply;
};

template <class BodyType, class ResponseType, KindRules kRow>
struct Kind {
  using Body = BodyType;
  using Response = ResponseType;
  static constexpr KindRules kRules = kRow;
};

// Appends to `Variant` each type of `More` that it does not contain yet.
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
  static constexpr std::array<KindRules, sizeof...(KindList)> kRules{KindList::kRules...};  // Indexed like Bodies.
  template <class Body>
  static constexpr bool kContains = (std::is_same_v<Body, typename KindList::Body> || ...);
};
// Never called. It exists so that decltype(A() + B()) concatenates two tables.
template <class... A, class... B>
Kinds<A..., B...> operator+(Kinds<A...>, Kinds<B...>);

}  // namespace quorate::coord
