#include "coord/consul/operations.h"

#include "base/hex.h"
#include "coord/rows.h"

namespace quorate::coord {

template <>
inline constexpr auto kFields<consul::PackedRecord> =
    std::tuple(&consul::PackedRecord::kind, &consul::PackedRecord::bytes);
template <>
inline constexpr auto kFields<consul::Operation> = std::tuple(&consul::Operation::verb, &consul::Operation::record);
template <>
inline constexpr auto kFields<consul::Failure> =
    std::tuple(&consul::Failure::operation, &consul::Failure::message, &consul::Failure::declined);
template <>
inline constexpr auto kFields<consul::Outcome> = std::tuple(&consul::Outcome::results, &consul::Outcome::failures);

namespace consul {

ChangeConsul EncodeOperations(const Operations& operations) {
  ChangeConsul command{EncodeFieldsRow(operations)};
  for (const auto& [verb, record] : operations) {
    if (AddsData(verb)) command.adds_bytes += record.bytes.size();
  }
  return command;
}

std::optional<Operations> DecodeOperations(const ChangeConsul& command) {
  return DecodeFieldsRow<Operations>(command.operations);
}

ConsulChanged EncodeOutcome(const Outcome& outcome) {
  return {EncodeFieldsRow(outcome)};
}

Outcome DecodeOutcome(const ConsulChanged& response) {
  return DecodeFieldsRow<Outcome>(response.outcome).value_or(Outcome());
}

std::string Quote(std::string_view text) {
  constexpr std::string_view kEscaped = "\"\\\n\r\t", kEscapeLetters = "\"\\nrt";
  std::string quoted = "\"";
  for (const char ch : text) {
    const auto byte = static_cast<unsigned char>(ch);
    if (const std::size_t at = kEscaped.find(ch); at != std::string_view::npos) {
      quoted += {'\\', kEscapeLetters[at]};
    } else if (byte < ' ' || byte == 0x7f) {
      quoted += "\\x" + Hex(byte, 2);
    } else {
      quoted += ch;
    }
  }
  return quoted + '"';
}

}  // namespace consul
}  // namespace quorate::coord
