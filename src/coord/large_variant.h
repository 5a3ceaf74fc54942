// LargeVariant is a std::variant whose copy, move and destruction are compiled in one source file.
//
// For a variant with many alternatives, these operations need thousands of helper functions. The compiler would
// otherwise generate them again for each source file that holds such a variant. Declare the type in a header:
//
//   using BodyKinds = std::variant<A, B, C>;
//   using Body = LargeVariant<BodyKinds>;
//   extern template class LargeVariant<BodyKinds>;
//
// One source file then repeats the last line without `extern`. std::get, std::visit and the like work as usual.
#pragma once

#include <variant>

namespace quorate::coord {

template <class Variant>
class LargeVariant : public Variant {
 public:
  using Variant::Variant;
  using Variant::operator=;

  LargeVariant();
  LargeVariant(const LargeVariant& other);
  LargeVariant(LargeVariant&& other) noexcept;
  LargeVariant& operator=(const LargeVariant& other);
  LargeVariant& operator=(LargeVariant&& other) noexcept;
  ~LargeVariant();
};

// `extern template` does not apply to functions that are defined inside their class.
template <class Variant>
LargeVariant<Variant>::LargeVariant() = default;
template <class Variant>
LargeVariant<Variant>::LargeVariant(const LargeVariant& other) = default;
template <class Variant>
LargeVariant<Variant>::LargeVariant(LargeVariant&& other) noexcept = default;
template <class Variant>
LargeVariant<Variant>& LargeVariant<Variant>::operator=(const LargeVariant& other) = default;
template <class Variant>
LargeVariant<Variant>& LargeVariant<Variant>::operator=(LargeVariant&& other) noexcept = default;
template <class Variant>
LargeVariant<Variant>::~LargeVariant() = default;

}  // namespace quorate::coord

template <class Variant>
struct std::variant_size<quorate::coord::LargeVariant<Variant>> : std::variant_size<Variant> {};
