#include "cli/etcd_compat/etcdctl/flags.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "cli/common/fields.h"
#include "cli/etcd_compat/etcdctl/go_text.h"

namespace quorate::cli::etcdctl {
namespace {

Status CheckValue(Kind kind, const std::string& value) {
  switch (kind) {
    case Kind::kSwitch:
      return ParseBool(value).status();
    case Kind::kInt:
      return ParseInt(value, 0).status();
    case Kind::kUint:
      return ParseUint(value, 0).status();
    case Kind::kTime:
      return ParseTime(value).status();
    case Kind::kText:
    case Kind::kList:
      break;
  }
  return Status::Ok();
}

}  // namespace

Flags::Flags(std::vector<Flag> known) : known_(std::move(known)) {
  for (const Flag& flag : known_) values_[std::string(flag.name)].text = flag.value;
}

const Flag* Flags::Find(std::string_view name) const {
  const auto found = std::find_if(known_.begin(), known_.end(), [&](const Flag& flag) { return flag.name == name; });
  return found == known_.end() ? nullptr : &*found;
}

const Flag* Flags::Find(char letter) const {
  const auto found =
      std::find_if(known_.begin(), known_.end(), [&](const Flag& flag) { return flag.letter == letter; });
  return found == known_.end() || letter == 0 ? nullptr : &*found;
}

Status Flags::Set(const Flag& flag, const std::string& value) {
  if (const Status checked = CheckValue(flag.kind, value); !checked.ok()) {
    const std::string letter = flag.letter == 0 ? "" : std::string("-") + flag.letter + ", ";
    return Status::InvalidArgument("invalid argument " + GoQuoted(value) + " for \"" + letter + "--" +
                                   std::string(flag.name) + "\" flag: " + checked.message());
  }
  Value& slot = values_[std::string(flag.name)];
  slot.text = flag.kind == Kind::kList && slot.given ? slot.text + "," + value : value;
  slot.given = true;
  return Status::Ok();
}

Status Flags::ParseLong(const std::string& word, const std::vector<std::string>& words, std::size_t* next) {
  const std::size_t equals = word.find('=');
  const std::string name = word.substr(2, equals == std::string::npos ? equals : equals - 2);
  if (name.empty() || name.front() == '-') return Status::InvalidArgument("bad flag syntax: " + word);
  const Flag* const flag = Find(name);
  if (flag == nullptr) return Status::InvalidArgument("unknown flag: --" + name);
  if (equals != std::string::npos) return Set(*flag, word.substr(equals + 1));
  if (flag->kind == Kind::kSwitch) return Set(*flag, "true");
  if (*next == words.size()) return Status::InvalidArgument("flag needs an argument: " + word);
  return Set(*flag, words[(*next)++]);
}

Status Flags::ParseShort(const std::string& word, const std::vector<std::string>& words, std::size_t* next) {
  for (std::size_t at = 1; at < word.size(); ++at) {
    const std::string of = std::string("'") + word[at] + "' in -" + word.substr(at);
    const Flag* const flag = Find(word[at]);
    if (flag == nullptr) return Status::InvalidArgument("unknown shorthand flag: " + of);
    const std::string rest = word.substr(at + 1);
    if (rest.size() > 1 && rest.front() == '=') return Set(*flag, rest.substr(1));
    if (flag->kind != Kind::kSwitch) {
      if (!rest.empty()) return Set(*flag, rest);
      if (*next == words.size()) return Status::InvalidArgument("flag needs an argument: " + of);
      return Set(*flag, words[(*next)++]);
    }
    RETURN_IF_ERROR(Set(*flag, "true"));
  }
  return Status::Ok();
}

Status Flags::Parse(const std::vector<std::string>& words, std::vector<std::string>* arguments) {
  for (std::size_t next = 0; next < words.size();) {
    const std::string& word = words[next++];
    if (word.size() < 2 || word.front() != '-') {
      arguments->push_back(word);
    } else if (word == "--") {
      arguments->insert(arguments->end(), words.begin() + static_cast<std::ptrdiff_t>(next), words.end());
      break;
    } else {
      RETURN_IF_ERROR(word[1] == '-' ? ParseLong(word, words, &next) : ParseShort(word, words, &next));
    }
  }
  return Status::Ok();
}

const std::string& Flags::Text(std::string_view name) const {
  const auto found = values_.find(name);
  CHECK(found != values_.end()) << name;
  return found->second.text;
}

bool Flags::Is(std::string_view name) const {
  return ParseBool(Text(name)).value();
}

std::int64_t Flags::Int(std::string_view name) const {
  return ParseInt(Text(name), 0).value();
}

double Flags::Seconds(std::string_view name) const {
  return std::chrono::duration<double>(ParseTime(Text(name)).value()).count();
}

bool Flags::Given(std::string_view name) const {
  const auto found = values_.find(name);
  return found != values_.end() && found->second.given;
}

}  // namespace quorate::cli::etcdctl
