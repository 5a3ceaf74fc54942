#include "frontend/dns/zone.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/hash/stable_hash.h"
#include "frontend/dns/names.h"
#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kAliasesMax = 3;
constexpr std::size_t kTxtChunkBytes = 255;
constexpr std::string_view kServersService = "consul";
constexpr std::uint32_t kSoaRefresh = 3600, kSoaRetry = 600, kSoaExpire = 86'400;

Type TypeOfAddress(const net::IpAddress& address) {
  return address.v4() ? Type::kA : Type::kAaaa;
}

// Encodes KEY=VALUE as in RFC 1464. If the key begins with "rfc1035-", encodes only the value.
std::string EncodeTxtData(const std::string& key, const std::string& value) {
  std::string text = value;
  if (!net::LowerCase(key).starts_with("rfc1035-")) {
    text = key + "=";
    for (const char c : value) text.append(c == '`' ? 2 : 1, c);
  }
  std::string data;
  for (std::size_t pos = 0; pos == 0 || pos < text.size(); pos += kTxtChunkBytes) {
    const std::string chunk = text.substr(pos, kTxtChunkBytes);
    data.append(1, static_cast<char>(chunk.size())).append(chunk);
  }
  return data;
}

class ZoneLookup {
 public:
  ZoneLookup(Type type, const Settings& settings, Directory& directory)
      : type_(type), settings_(settings), directory_(directory), datacenter_(net::LowerCase(directory.datacenter())) {}

  Records Run(std::string name) {
    for (;;) {
      parsed_name_ = ParseName(name, settings_, datacenter_);
      if (parsed_name_.kind == ParsedName::Kind::kOutOfZone)
        return Finish(records_.aliases.empty() ? Code::kRefused : Code::kNoError);
      if (!directory_.may_answer()) return Finish(Code::kServerFailure);
      ttl_ = settings_.node_ttl;
      if (!Visit()) return directory_.caught_up() ? FinishNegative(Code::kNoSuchName) : Finish(Code::kServerFailure);
      if (!alias_) return records_.answers.empty() ? FinishNegative(Code::kNoError) : Finish(Code::kNoError);
      if (records_.aliases.size() == kAliasesMax) return Finish(Code::kServerFailure);
      records_.aliases.push_back({*alias_, RecordBody(Type::kCname, ttl_, *alias_)});
      if (type_ == Type::kCname) return Finish(Code::kNoError);
      name = net::LowerCase(*std::exchange(alias_, std::nullopt));
    }
  }

 private:
  // The Visit methods add the records of the current name, and return whether that name exists.
  bool Visit() {
    switch (parsed_name_.kind) {
      case ParsedName::Kind::kApex:
        return VisitApex();
      case ParsedName::Kind::kNameServer:
        return VisitInstances(directory_.FindService(kServersService, ""));
      case ParsedName::Kind::kService:
        ttl_ = settings_.ServiceTtl(parsed_name_.name);
        return VisitInstances(directory_.FindService(parsed_name_.name, parsed_name_.tag));
      case ParsedName::Kind::kQuery:
        return VisitQuery();
      case ParsedName::Kind::kNode:
        return VisitNode();
      case ParsedName::Kind::kAddress:
        AddAddress(parsed_name_.address);
        return true;
      case ParsedName::Kind::kReverse:
        return VisitReverse();
      default:
        return parsed_name_.kind == ParsedName::Kind::kEmptyNonTerminal;
    }
  }

  bool VisitApex() {
    if (Wants(Type::kSoa)) records_.answers.push_back({0, SoaBody()});
    if (!Wants(Type::kNs)) return true;
    for (const Instance& server : directory_.FindService(kServersService, "")) AddTarget(Type::kNs, "", server);
    return true;
  }

  bool VisitQuery() {
    const std::optional<QueryResult> selection = directory_.RunQuery(parsed_name_.name);
    if (!selection) return false;
    ttl_ = selection->ttl.value_or(settings_.ServiceTtl(net::LowerCase(selection->service)));
    records_.near_client = selection->near == "_ip";
    for (const Instance& instance : selection->instances) {
      if (instance.host.name == selection->near) records_.near = net::IpAddress::Parse(instance.host.address);
    }
    return VisitInstances(selection->instances);
  }

  bool VisitNode() {
    const std::optional<Host> host = directory_.FindHost(parsed_name_.name);
    if (!host) return false;
    if (const auto address = net::IpAddress::Parse(host->address)) {
      AddAddress(*address);
    } else if (type_ != Type::kTxt) {
      alias_ = EncodeName(host->address);
    }
    if (Wants(Type::kTxt) && !alias_) AddTxtRecords(*host);
    return true;
  }

  bool VisitReverse() {
    const std::optional<AddressOwner> owner = directory_.FindOwner(parsed_name_.address);
    const auto name = owner ? QualifiedName(owner->name, owner->is_service ? "service" : "node") : std::nullopt;
    if (name && Wants(Type::kPtr)) Add(Type::kPtr, *name);
    return name.has_value();
  }

  bool VisitInstances(const std::vector<Instance>& instances) {
    bool has_address = false;
    for (const Instance& instance : instances) {
      host_ = net::IpAddress::Parse(instance.host.address);
      if (type_ == Type::kSrv) {
        std::string srv_fields;
        for (const std::uint16_t number : {std::uint16_t{1}, instance.weight, instance.port})
          Append16(number, &srv_fields);
        AddTarget(Type::kSrv, srv_fields, instance);
      } else if (type_ == Type::kTxt) {
        AddTxtRecords(instance.host);
      } else if (const auto address = net::IpAddress::Parse(EffectiveAddress(instance))) {
        has_address = true;
        AddAddress(*address);
      } else if (!alias_) {
        alias_ = EncodeName(EffectiveAddress(instance));
      }
    }
    if (has_address) alias_.reset();  // A CNAME cannot coexist with other records.
    return !instances.empty();
  }

  // Adds an SRV or NS record that points to `instance`, and a glue record if the target's address is known.
  void AddTarget(Type type, const std::string& data_prefix, const Instance& instance) {
    const auto address = net::IpAddress::Parse(EffectiveAddress(instance));
    std::optional<std::string> target;
    if (address && instance.address.empty()) target = QualifiedName(instance.host.name, "node");
    if (!target)
      target = address ? QualifiedName(AddressLabel(*address), "addr") : EncodeName(EffectiveAddress(instance));
    if (!target) return;
    Records::Answer& answer = Add(type, data_prefix + *target);
    answer.rank = StableHash(*target, instance.port);  // Excludes the weight, so changing it keeps the rank.
    const auto glue = address ? address : AddressOfNode(*target);
    if (!glue) return;
    const auto [entry, is_new] = glue_index_by_name_.try_emplace(*target, records_.glue.size());
    if (is_new) records_.glue.push_back({*target, RecordBody(TypeOfAddress(*glue), ttl_, glue->bytes())});
    answer.glue = entry->second;
  }

  std::optional<net::IpAddress> AddressOfNode(const std::string& name) const {
    const ParsedName parsed = ParseName(net::LowerCase(name), settings_, datacenter_);
    const auto host = parsed.kind == ParsedName::Kind::kNode ? directory_.FindHost(parsed.name) : std::nullopt;
    return host ? net::IpAddress::Parse(host->address) : std::nullopt;
  }

  void AddAddress(const net::IpAddress& address) {
    if (Wants(TypeOfAddress(address))) Add(TypeOfAddress(address), address.bytes());
  }

  void AddTxtRecords(const Host& host) {
    for (const auto& [key, value] : host.meta) Add(Type::kTxt, EncodeTxtData(key, value));
  }

  Records::Answer& Add(Type type, std::string_view data) {
    records_.answers.push_back({StableHash(data), RecordBody(type, ttl_, data), host_});
    return records_.answers.back();
  }

  std::string SoaBody() const {
    std::string data = *EncodeName("ns." + parsed_name_.domain) + *EncodeName("hostmaster." + parsed_name_.domain);
    const auto serial = static_cast<std::uint32_t>(directory_.version());
    for (const std::uint32_t number : {serial, kSoaRefresh, kSoaRetry, kSoaExpire, settings_.negative_ttl}) {
      Append32(number, &data);
    }
    return RecordBody(Type::kSoa, settings_.negative_ttl, data);
  }

  // Adds the SOA record, except for a reverse name: resolvers distrust an SOA that is not an ancestor of the name.
  Records FinishNegative(Code code) {
    if (parsed_name_.kind != ParsedName::Kind::kReverse)
      records_.authority = *EncodeName(parsed_name_.domain) + SoaBody();
    return Finish(code);
  }

  Records Finish(Code code) {
    records_.code = code;
    auto& answers = records_.answers;
    std::sort(answers.begin(), answers.end(),
              [](const auto& a, const auto& b) { return std::tie(a.rank, a.body) < std::tie(b.rank, b.body); });
    answers.erase(std::ranges::unique(answers, {}, &Records::Answer::body).begin(), answers.end());
    return std::move(records_);
  }

  bool Wants(Type type) const { return type_ == type || type_ == Type::kAny; }
  std::optional<std::string> QualifiedName(const std::string& name, const char* kind) const {
    return EncodeName(name + "." + kind + "." + datacenter_ + "." + parsed_name_.domain);
  }
  static const std::string& EffectiveAddress(const Instance& instance) {
    return instance.address.empty() ? instance.host.address : instance.address;
  }

  const Type type_;
  const Settings& settings_;
  Directory& directory_;
  const std::string datacenter_;
  Records records_;
  std::map<std::string, std::size_t> glue_index_by_name_;
  // State of the name and the instance that are being visited.
  ParsedName parsed_name_;
  std::uint32_t ttl_ = 0;
  std::optional<std::string> alias_;
  std::optional<net::IpAddress> host_;
};

}  // namespace

Records LookUp(std::string_view lower_case_name, Type type, const Settings& settings, Directory& directory) {
  return ZoneLookup(type, settings, directory).Run(std::string(lower_case_name));
}

}  // namespace quorate::frontend::dns
