#include "agent/config/address_template.h"

#include <net/if.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "coord/consul/records.h"
#include "frontend/consul/query/pattern.h"
#include "toolkit/go_text.h"

namespace quorate::cli::consul {
namespace {

constexpr std::string_view kSpecialPurposeNetworks =  // RFC 6890 calls these special, and go-sockaddr private.
    "0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 169.254.0.0/16, 172.16.0.0/12, 192.0.0.0/24, 192.0.2.0/24,"
    "192.88.99.0/24, 192.168.0.0/16, 198.18.0.0/15, 198.51.100.0/24, 203.0.113.0/24, 240.0.0.0/4, ::/127, 64:ff9b::/96,"
    "100::/64, 2001::/16, 2002::/16, fc00::/7, fe80::/10";
constexpr std::string_view kUnforwardableNetworks =
    "0.0.0.0/8, 127.0.0.0/8, 169.254.0.0/16, 192.0.0.0/24, 192.0.2.0/24, 198.51.100.0/24, 203.0.113.0/24, 240.0.0.0/4,"
    "::/127, 2001:db8::/32, 2001:10::/28, fe80::/10";
constexpr std::string_view kNeverGlobalNetworks = "0.0.0.0, 127.0.0.0/8, 169.254.0.0/16, ::/127, fe80::/10";

const std::map<std::string_view, unsigned>& InterfaceFlags() {
  static const std::map<std::string_view, unsigned> kFlags{{"up", IFF_UP},
                                                           {"broadcast", IFF_BROADCAST},
                                                           {"loopback", IFF_LOOPBACK},
                                                           {"multicast", IFF_MULTICAST},
                                                           {"point-to-point", IFF_POINTOPOINT}};
  return kFlags;
}

// The first error is kept, and ends the evaluation.
class AddressPipeline {
 public:
  explicit AddressPipeline(const InterfaceAddresses& interfaces) : interfaces_(interfaces) {}

  // Consumes a pipeline and its closing braces.
  Result<std::string> Evaluate(std::string_view* rest) {
    std::vector<std::string> words;
    for (bool closed = false; !closed && error_.empty();) {
      rest->remove_prefix(std::min(rest->find_first_not_of(" \t\r\n"), rest->size()));
      closed = rest->starts_with("}}") || rest->starts_with("-}}");
      if (closed || rest->starts_with('|')) {
        const bool trims = rest->starts_with('-');
        rest->remove_prefix(closed ? rest->find('}') + 2 : 1);
        if (trims) *rest = Trim(*rest);
        Call(std::exchange(words, {}));
      } else if (rest->starts_with('"') || rest->starts_with('`')) {
        const std::optional<std::string> quoted = TakeQuoted(rest);
        if (!quoted) Fail("a string is malformed");
        words.push_back(quoted.value_or(""));
      } else {
        words.emplace_back(rest->substr(0, rest->find_first_of(" \t\r\n|}\"`")));
        rest->remove_prefix(words.back().size());
        if (words.back().empty()) Fail("}} is missing");
      }
    }
    if (!text_) Fail(R"(the pipeline must end in a step such as attr "address")");
    if (!error_.empty()) return Status::InvalidArgument(error_);
    return *text_;
  }

 private:
  void Fail(const std::string& reason) {
    if (error_.empty()) error_ = reason;
  }

  void Call(const std::vector<std::string>& words) {
    const std::string function = words.empty() ? "" : words[0];
    const auto is = [&](std::string_view name, std::size_t arguments) {
      return function == name && words.size() == arguments + 1 && !text_ && started_ != name.starts_with("Get");
    };
    if (is("GetAllInterfaces", 0) || is("GetDefaultInterfaces", 0)) {
      selected_ = interfaces_;
      if (function == "GetDefaultInterfaces")
        std::erase_if(selected_, [](auto& one) { return !one.has_default_route; });
    } else if (is("GetPrivateInterfaces", 0) || is("GetPublicInterfaces", 0)) {
      SelectReachable(function == "GetPrivateInterfaces");
    } else if (is("GetPrivateIP", 0) || is("GetPrivateIPs", 0) || is("GetPublicIP", 0) || is("GetPublicIPs", 0)) {
      SelectReachable(function.starts_with("GetPrivate"));
      Join("address", " ", function.ends_with('s'));
    } else if (is("GetInterfaceIP", 1) || is("GetInterfaceIPs", 1)) {
      selected_ = interfaces_;
      Filter("name", words[1], true);
      if (function == "GetInterfaceIP") Filter("flag", "forwardable", true);
      Sort("type,size");
      Join("address", " ", function.ends_with('s'));
    } else if (is("include", 2) || is("exclude", 2)) {
      Filter(coord::consul::Lower(words[1]), words[2], function == "include");
    } else if (is("sort", 1)) {
      Sort(coord::consul::Lower(words[1]));
    } else if (is("unique", 1)) {
      const auto repeated = std::ranges::unique(selected_, {}, [&](auto& one) { return Attribute(one, words[1]); });
      selected_.erase(repeated.begin(), repeated.end());
    } else if (is("limit", 1) || is("offset", 1)) {
      Slice(words[1], function == "limit");
    } else if (is("attr", 1) || is("join", 2)) {
      Join(words[1], words.back(), function == "join");
    } else {
      Fail("\"" + function + "\" is not supported at this place, or has the wrong number of arguments");
    }
    started_ = true;
  }

  void SelectReachable(bool private_addresses) {
    selected_ = interfaces_;
    Filter("flag", "forwardable", true);
    Filter("flag", "up", true);
    Filter("rfc", "6890", private_addresses);
    Sort("default,type,size");
  }

  // An address must have all the interface flags in `argument`, or match any of the other terms, as in go-sockaddr.
  void Filter(const std::string& selector, std::string argument, bool include) {
    if (selector == "name" || selector == "address") {
      const frontend::consul::Pattern pattern(argument);
      if (!pattern.error().empty()) return Fail(pattern.error());
      std::erase_if(selected_, [&](auto& one) { return pattern.Matches(Attribute(one, selector)) != include; });
      return;
    }
    std::ranges::replace(argument, '|', ',');
    argument = coord::consul::Lower(argument);
    const std::vector<std::string_view> terms = SplitList(argument);
    const auto is_interface_flag = [](std::string_view term) { return InterfaceFlags().contains(term); };
    const std::ptrdiff_t flags_needed = std::ranges::count_if(terms, is_interface_flag);
    std::erase_if(selected_, [&](const InterfaceAddress& one) {
      std::ptrdiff_t flags = 0;
      bool matched = false;
      for (const std::string_view term : terms) {
        if (Matches(one, selector, term) && (!is_interface_flag(term) || ++flags == flags_needed)) matched = true;
      }
      return matched != include;
    });
  }

  bool Matches(const InterfaceAddress& one, const std::string& selector, std::string_view term) {
    static const std::map<std::string_view, std::string_view> kRfcs{
        {"1122", "0.0.0.0/8, 127.0.0.0/8"}, {"1918", "10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16"},
        {"3927", "169.254.0.0/16"},         {"4193", "fc00::/7"},
        {"6598", "100.64.0.0/10"},          {"6890", kSpecialPurposeNetworks}};
    if (selector == "flag" || selector == "flags") {
      if (InterfaceFlags().contains(term)) return (one.flags & InterfaceFlags().at(term)) != 0;
      if (term == "down") return (one.flags & IFF_UP) == 0;
      if (term == "forwardable") return !IsInNetworks(one.address, kUnforwardableNetworks);
      if (term == "global unicast") return !IsInNetworks(one.address, kNeverGlobalNetworks);
      if (term == "link-local unicast") return IsInNetworks(one.address, "169.254.0.0/16, fe80::/10");
    }
    if (selector == "rfc" && kRfcs.contains(term)) return IsInNetworks(one.address, kRfcs.at(term));
    if (selector == "size") return term == std::to_string(one.prefix_bits);
    if (selector == "type" && (term == "ip" || term == "ipv4" || term == "ipv6" || term == "unix"))
      return term == "ip" || term == (one.address.v4() ? "ipv4" : "ipv6");
    // The interface's whole subnet must lie within the network.
    if (const auto networks = net::ParseNetworks(term); selector == "network" && networks.ok())
      return networks->front().Contains(net::IpNetwork{one.address.Prefix(one.prefix_bits), one.prefix_bits});
    Fail("the selector " + selector + " " + std::string(term) + " is not supported");
    return false;
  }

  void Sort(std::string_view list) {
    const std::vector<std::string_view> keys = SplitList(list);
    for (auto next = keys.rbegin(); next != keys.rend(); ++next) {
      const std::string_view key = next->substr(next->starts_with('+') || next->starts_with('-') ? 1 : 0);
      std::ranges::stable_sort(selected_, [&](const InterfaceAddress& a, const InterfaceAddress& b) {
        return next->starts_with('-') ? SortKey(b, key) < SortKey(a, key) : SortKey(a, key) < SortKey(b, key);
      });
    }
  }

  std::pair<unsigned, std::string> SortKey(const InterfaceAddress& one, std::string_view key) {
    if (key == "address") return {!one.address.v4(), std::string(one.address.bytes())};
    if (key == "default") return {!one.has_default_route, ""};
    if (key == "name") return {0, one.name};
    if (key == "private") return {!IsInNetworks(one.address, kSpecialPurposeNetworks), ""};
    if (key == "size") return {one.prefix_bits, ""};
    if (key == "type") return {!one.address.v4(), ""};
    if (key != "port") Fail("the sort key " + std::string(key) + " is not supported");
    return {};
  }

  void Slice(const std::string& argument, bool is_limit) {
    const Result<std::int64_t> count = ParseInt(argument, 10);
    const std::int64_t size = std::ssize(selected_);
    if (!count.ok() || *count < (is_limit ? 0 : -size) || (!is_limit && *count > size))
      return Fail(argument + " is out of range");
    if (is_limit) return selected_.resize(std::min(*count, size));
    selected_.erase(selected_.begin(), selected_.begin() + (*count < 0 ? size + *count : *count));
  }

  std::string Attribute(const InterfaceAddress& one, const std::string& name) {
    const std::string lower = coord::consul::Lower(name);
    if (lower == "address" || lower == "host") return one.address.ToString();
    if (lower == "name") return one.name;
    if (lower == "network") return one.address.Prefix(one.prefix_bits).ToString();
    Fail("the attribute " + name + " is not supported");
    return {};
  }

  void Join(const std::string& attribute, const std::string& separator, bool all) {
    text_.emplace();
    for (std::size_t i = 0; i < selected_.size() && (all || i == 0); ++i)
      text_->append(i == 0 ? "" : separator).append(Attribute(selected_[i], attribute));
  }

  const InterfaceAddresses& interfaces_;
  bool started_ = false;
  InterfaceAddresses selected_;
  std::optional<std::string> text_;  // Set by the step that turns the selection into text.
  std::string error_;
};

}  // namespace

Result<std::string> ExpandAddressTemplate(std::string_view text, const InterfaceAddresses& interfaces) {
  std::string expanded;
  for (std::size_t open = text.find("{{"); open != std::string_view::npos; open = text.find("{{")) {
    expanded += text.substr(0, open);
    text.remove_prefix(open + 2);
    if (text.starts_with("- ")) {
      expanded = std::string(Trim(expanded));
      text.remove_prefix(1);
    }
    ASSIGN_OR_RETURN(const std::string value, AddressPipeline(interfaces).Evaluate(&text));
    expanded += value;
  }
  return expanded.append(text);
}

}  // namespace quorate::cli::consul
