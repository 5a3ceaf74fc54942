#include "cli/etcd_commands/flags.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/check.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"

namespace quorate::cli::etcdctl {
namespace {

Status CheckValue(FlagType type, const std::string& value) {
  switch (type) {
    case FlagType::kSwitch:
      return ParseBool(value).status();
    case FlagType::kInt:
      return ParseInt(value, 0).status();
    case FlagType::kUint:
      return ParseUint(value, 0).status();
    case FlagType::kTime:
      return ParseGoDuration(value).status();
    case FlagType::kText:
    case FlagType::kList:
      break;
  }
  return Status::Ok();
}

bool IsArgument(const std::string& word, bool needs_letter) {
  if (word.size() < 2 || word.front() != '-') return true;
  return needs_letter && word != "--" && !absl::ascii_isalpha(static_cast<unsigned char>(word[word[1] == '-' ? 2 : 1]));
}

}  // namespace

Flags::Flags(std::vector<Flag> definitions) : definitions_(std::move(definitions)) {
  for (const Flag& flag : definitions_) values_[std::string(flag.name)].text = flag.default_value;
}

const Flag* Flags::Find(std::string_view name) const {
  const auto found =
      std::find_if(definitions_.begin(), definitions_.end(), [&](const Flag& flag) { return flag.name == name; });
  return found == definitions_.end() ? nullptr : &*found;
}

const Flag* Flags::Find(char shorthand) const {
  const auto found = std::find_if(definitions_.begin(), definitions_.end(),
                                  [&](const Flag& flag) { return flag.shorthand == shorthand; });
  return found == definitions_.end() || shorthand == 0 ? nullptr : &*found;
}

Status Flags::Set(const Flag& flag, const std::string& value) {
  if (const Status status = CheckValue(flag.type, value); !status.ok()) {
    const std::string shorthand = flag.shorthand == 0 ? "" : std::string("-") + flag.shorthand + ", ";
    return Status::InvalidArgument("invalid argument " + GoQuoted(value) + " for \"" + shorthand + "--" +
                                   std::string(flag.name) + "\" flag: " + status.message());
  }
  Value& slot = values_[std::string(flag.name)];
  slot.text = flag.type == FlagType::kList && slot.is_set ? slot.text + "," + value : value;
  slot.is_set = true;
  return Status::Ok();
}

Status Flags::ParseLong(const std::string& word, const std::vector<std::string>& words, std::size_t* next) {
  const std::size_t equals = word.find('=');
  const std::string name = word.substr(2, equals == std::string::npos ? equals : equals - 2);
  if (name.empty() || name.front() == '-') return Status::InvalidArgument("bad flag syntax: " + word);
  const Flag* const flag = Find(name);
  if (flag == nullptr) return Status::InvalidArgument("unknown flag: --" + name);
  if (equals != std::string::npos) return Set(*flag, word.substr(equals + 1));
  if (flag->type == FlagType::kSwitch) return Set(*flag, "true");
  if (*next == words.size()) return Status::InvalidArgument("flag needs an argument: " + word);
  return Set(*flag, words[(*next)++]);
}

Status Flags::ParseShort(const std::string& word, const std::vector<std::string>& words, std::size_t* next) {
  for (std::size_t pos = 1; pos < word.size(); ++pos) {
    const std::string flag_description = std::string("'") + word[pos] + "' in -" + word.substr(pos);
    const Flag* const flag = Find(word[pos]);
    if (flag == nullptr) return Status::InvalidArgument("unknown shorthand flag: " + flag_description);
    const std::string rest = word.substr(pos + 1);
    if (rest.size() > 1 && rest.front() == '=') return Set(*flag, rest.substr(1));
    if (flag->type != FlagType::kSwitch) {
      if (!rest.empty()) return Set(*flag, rest);
      if (*next == words.size()) return Status::InvalidArgument("flag needs an argument: " + flag_description);
      return Set(*flag, words[(*next)++]);
    }
    RETURN_IF_ERROR(Set(*flag, "true"));
  }
  return Status::Ok();
}

void Flags::AddAfterSeparator(const std::vector<std::string>& words, std::vector<std::string>* arguments) {
  separator_ = arguments->size();
  arguments->insert(arguments->end(), words.begin(), words.end());
}

Status Flags::Parse(const std::vector<std::string>& words, std::vector<std::string>* arguments, bool needs_letter) {
  for (std::size_t next = 0; next < words.size();) {
    const std::string& word = words[next++];
    if (IsArgument(word, needs_letter)) {
      arguments->push_back(word);
    } else if (word == "--") {
      AddAfterSeparator({words.begin() + static_cast<std::ptrdiff_t>(next), words.end()}, arguments);
      break;
    } else {
      RETURN_IF_ERROR(word[1] == '-' ? ParseLong(word, words, &next) : ParseShort(word, words, &next));
    }
  }
  return Status::Ok();
}

const std::string& Flags::GetString(std::string_view name) const {
  const auto found = values_.find(name);
  CHECK(found != values_.end()) << name;
  return found->second.text;
}

bool Flags::GetBool(std::string_view name) const {
  return ParseBool(GetString(name)).value();
}

std::int64_t Flags::GetInt(std::string_view name) const {
  return ParseInt(GetString(name), 0).value();
}

double Flags::GetSeconds(std::string_view name) const {
  return std::chrono::duration<double>(ParseGoDuration(GetString(name)).value()).count();
}

bool Flags::IsSet(std::string_view name) const {
  const auto found = values_.find(name);
  return found != values_.end() && found->second.is_set;
}

}  // namespace quorate::cli::etcdctl
