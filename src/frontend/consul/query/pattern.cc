#include "frontend/consul/query/pattern.h"

#include <re2/re2.h>

namespace quorate::frontend::consul {

Pattern::Pattern(const std::string& text) {
  constexpr std::size_t kTextBytesMax = 4 << 10;
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(128 << 10);
  if (text.size() <= kTextBytesMax) compiled_ = std::make_shared<const RE2>(text, options);
}

std::string Pattern::error() const {
  if (compiled_ == nullptr) return "error parsing regexp: expression too large";
  if (compiled_->ok()) return {};
  const bool missing_paren = compiled_->error_code() == RE2::ErrorMissingParen;
  return "error parsing regexp: " +
         (missing_paren ? "missing closing ): `" + compiled_->pattern() + "`" : compiled_->error());
}

std::size_t Pattern::instructions() const {
  return error().empty() ? static_cast<std::size_t>(compiled_->ProgramSize()) : 0;
}

std::size_t Pattern::group_count() const {
  return error().empty() ? static_cast<std::size_t>(compiled_->NumberOfCapturingGroups()) : 0;
}

bool Pattern::Matches(std::string_view text) const {
  return error().empty() && RE2::PartialMatch({text.data(), text.size()}, *compiled_);
}

std::vector<std::string> Pattern::Groups(std::string_view text) const {
  if (!error().empty()) return {};
  const int count = 1 + compiled_->NumberOfCapturingGroups();
  std::vector<re2::StringPiece> groups(static_cast<std::size_t>(count));
  if (!compiled_->Match({text.data(), text.size()}, 0, text.size(), RE2::UNANCHORED, groups.data(), count)) return {};
  return {groups.begin(), groups.end()};
}

}  // namespace quorate::frontend::consul
