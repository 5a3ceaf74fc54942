#include "frontend/dns/zone.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "base/hash/stable_hash.h"
#include "frontend/dns/names.h"
#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

// Each lookup of an SRV target that names a service visits all instances of that service.
constexpr std::size_t kServiceTargetsMax = 8;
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

// A tagged address of the requested family wins. Other types prefer IPv6, as in Consul.
std::string_view AddressForType(Type type, std::string_view address, const LanAddresses& lan) {
  if (type != Type::kA && !lan.ipv6.empty()) return lan.ipv6;
  if (type != Type::kAaaa && !lan.ipv4.empty()) return lan.ipv4;
  return address;
}

bool IsAddressRecord(std::string_view body) {
  const Type type{Read16(body)};
  return type == Type::kA || type == Type::kAaaa;
}

class ZoneLookup {
 public:
  ZoneLookup(std::string_view name, Type type, const Settings& settings, Directory& directory)
      : name_(name),
        type_(type),
        settings_(settings),
        directory_(directory),
        datacenter_(net::LowerCase(directory.datacenter())),
        parsed_name_(ParseName(name, settings, datacenter_)),
        ttl_(settings.node_ttl) {}

  Records Run() {
    if (parsed_name_.kind == ParsedName::Kind::kOutOfZone) return Finish(Code::kRefused);
    if (!directory_.may_answer()) return Finish(Code::kServerFailure);
    if (!Visit()) return directory_.caught_up() ? FinishNegative(Code::kNoSuchName) : Finish(Code::kServerFailure);
    if (!records_.answers.empty()) records_.aliases.clear();  // A CNAME cannot coexist with other records.
    const bool has_records = !records_.answers.empty() || !records_.aliases.empty();
    return has_records ? Finish(Code::kNoError) : FinishNegative(Code::kNoError);
  }

 private:
  // Where clients reach an instance.
  struct Endpoint {
    std::string_view address;
    bool is_of_host = false;  // The name of the instance's host stands for the address.
  };

  // The Visit methods add the records of the name, and return whether that name exists.
  bool Visit() {
    switch (parsed_name_.kind) {
      case ParsedName::Kind::kApex:
        return VisitApex();
      case ParsedName::Kind::kNameServer:
        return VisitInstances(FindService({kServersService}));
      case ParsedName::Kind::kService:
        ttl_ = settings_.ServiceTtl(parsed_name_.name);
        return VisitInstances(FindService({parsed_name_.name, parsed_name_.tag, parsed_name_.port_name})) ||
               parsed_name_.has_subdomains;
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
    DependOn({Subject::Kind::kAddresses});  // For the serial number.
    if (Wants(Type::kSoa)) records_.answers.push_back({0, SoaBody()});
    if (!Wants(Type::kNs)) return true;
    for (const Instance& server : FindService({kServersService})) {
      Endpoint endpoint = EndpointOf(server);
      endpoint.is_of_host = server.address.empty();
      AddTarget(Type::kNs, "", server, endpoint);
    }
    return true;
  }

  bool VisitQuery() {
    DependOn({Subject::Kind::kQueries});
    const std::optional<QueryResult> selection = directory_.RunQuery(parsed_name_.name);
    if (!selection) return false;

    const std::string service = net::LowerCase(selection->service);
    DependOn({Subject::Kind::kInstances, service});
    ttl_ = selection->ttl.value_or(settings_.ServiceTtl(service));
    if (!selection->near.empty())
      records_.near = selection->near == "_ip" ? Records::Near::kClient : Records::Near::kNamedHost;
    return VisitInstances(selection->instances, net::LowerCase(selection->near));
  }

  bool VisitNode() {
    DependOn({Subject::Kind::kHosts});
    const std::optional<Host> host = directory_.FindHost(parsed_name_.name);
    if (!host) return false;
    if (type_ != Type::kTxt) AddAddressOrAlias(AddressForType(type_, host->address, host->lan));
    if (Wants(Type::kTxt) && records_.aliases.empty()) AddTxtRecords(*host);
    return true;
  }

  bool VisitReverse() {
    DependOn({Subject::Kind::kAddresses});
    const std::optional<AddressOwner> owner = directory_.FindOwner(parsed_name_.address);
    const auto name = owner ? QualifiedName(owner->name, owner->is_service ? "service" : "node") : std::nullopt;
    if (name && Wants(Type::kPtr)) Add(Type::kPtr, *name);
    return name.has_value();
  }

  bool VisitInstances(const std::vector<Instance>& instances, std::string_view near_host = {}) {
    if (settings_.address_records_max != 0 && type_ != Type::kSrv && type_ != Type::kTxt)
      records_.answers_max = settings_.address_records_max;

    // Instances that differ only in their weights are one target.
    std::set<std::tuple<std::string_view, std::string_view, std::uint16_t>> targets;
    for (const Instance& instance : instances) {
      host_ = net::IpAddress::Parse(instance.host.address);
      is_near_ = !near_host.empty() && net::LowerCase(instance.host.name) == near_host;
      const Endpoint endpoint = EndpointOf(instance);
      if (type_ == Type::kTxt) {
        AddTxtRecords(instance.host);
      } else if (type_ != Type::kSrv) {
        AddAddressOrAlias(endpoint.address);
      } else if (targets.emplace(instance.host.name, endpoint.is_of_host ? "" : endpoint.address, instance.port)
                     .second) {
        std::string srv_fields;
        for (const std::uint16_t number : {std::uint16_t{1}, instance.weight, instance.port})
          Append16(number, &srv_fields);
        AddTarget(Type::kSrv, srv_fields, instance, endpoint);
      }
    }
    return !instances.empty();
  }

  Endpoint EndpointOf(const Instance& instance) const {
    const std::string_view own = AddressForType(type_, instance.address, instance.lan);
    const std::string_view of_host = AddressForType(type_, instance.host.address, instance.host.lan);
    if (own.empty()) return {of_host, of_host == instance.host.address};

    // An instance may advertise the name of its own service, which would otherwise be an alias of itself.
    const bool is_queried_name = EncodeName(net::LowerCase(own)) == name_;
    if (is_queried_name && net::IpAddress::Parse(of_host)) return {of_host, true};
    return {own};
  }

  // Adds an SRV or NS record that points to `endpoint`, and glue records if the target's addresses are known.
  void AddTarget(Type type, const std::string& data_prefix, const Instance& instance, const Endpoint& endpoint) {
    const auto address = net::IpAddress::Parse(endpoint.address);
    std::optional<std::string> target;
    if (address && endpoint.is_of_host) target = QualifiedName(instance.host.name, "node");
    if (!target) target = address ? QualifiedName(AddressLabel(*address), "addr") : EncodeName(endpoint.address);
    if (!target) return;

    const auto [entry, is_new] = glue_index_by_name_.try_emplace(*target, records_.glue.size());
    if (is_new && address) {
      records_.glue.push_back({*target, {RecordBody(TypeOfAddress(*address), ttl_, address->bytes())}});
    } else if (is_new) {
      records_.glue.push_back({*target, AddressRecordsOf(net::LowerCase(*target))});
    }
    Records::Answer& answer = Add(type, data_prefix + *target);
    answer.rank = StableHash(*target, instance.port);  // Excludes the weight, so changing it keeps the rank.
    answer.glue = entry->second;
  }

  // Returns nothing for a name outside the zone, and for an alias, which RFC 2782 does not allow as a target.
  std::vector<std::string> AddressRecordsOf(const std::string& name) {
    ZoneLookup lookup(name, Type::kAny, settings_, directory_);
    const ParsedName::Kind kind = lookup.parsed_name_.kind;
    const bool has_instances =
        kind == ParsedName::Kind::kService || kind == ParsedName::Kind::kQuery || kind == ParsedName::Kind::kNameServer;
    if (kind == ParsedName::Kind::kApex || (has_instances && ++service_targets_ > kServiceTargetsMax)) return {};

    Records found = lookup.Run();
    records_.versions.merge(found.versions);
    std::vector<std::string> bodies;
    for (Records::Answer& answer : found.answers) {
      if (IsAddressRecord(answer.body)) bodies.push_back(std::move(answer.body));
    }
    return bodies;
  }

  // Adds nothing if `text` is neither an IP address nor a valid name.
  void AddAddressOrAlias(std::string_view text) {
    if (const auto address = net::IpAddress::Parse(text)) {
      AddAddress(*address);
    } else if (const std::optional<std::string> target = EncodeName(text)) {
      records_.aliases.push_back({0, RecordBody(Type::kCname, ttl_, *target), host_, is_near_});
    }
  }

  void AddAddress(const net::IpAddress& address) {
    if (Wants(TypeOfAddress(address))) Add(TypeOfAddress(address), address.bytes());
  }

  void AddTxtRecords(const Host& host) {
    for (const auto& [key, value] : host.meta) Add(Type::kTxt, EncodeTxtData(key, value));
  }

  Records::Answer& Add(Type type, std::string_view data) {
    records_.answers.push_back({StableHash(data), RecordBody(type, ttl_, data), host_, is_near_});
    return records_.answers.back();
  }

  std::vector<Instance> FindService(const ServiceSelector& selector) {
    DependOn({Subject::Kind::kInstances, std::string(selector.name)});
    return directory_.FindService(selector);
  }

  void DependOn(const Subject& subject) { records_.versions.emplace(subject, directory_.VersionOf(subject)); }

  std::string SoaBody() const {
    std::string data = *EncodeName("ns." + parsed_name_.domain) + *EncodeName("hostmaster." + parsed_name_.domain);
    const auto serial = static_cast<std::uint32_t>(directory_.VersionOf({Subject::Kind::kAddresses}));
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
    // Of equal records, one on the near host is kept.
    std::ranges::sort(answers, [](const Records::Answer& a, const Records::Answer& b) {
      return std::tie(a.rank, a.body, b.is_near) < std::tie(b.rank, b.body, a.is_near);
    });
    answers.erase(std::ranges::unique(answers, {}, &Records::Answer::body).begin(), answers.end());
    return std::move(records_);
  }

  bool Wants(Type type) const { return type_ == type || type_ == Type::kAny; }
  std::optional<std::string> QualifiedName(const std::string& name, const char* kind) const {
    return EncodeName(name + "." + kind + "." + datacenter_ + "." + parsed_name_.domain);
  }

  const std::string_view name_;
  const Type type_;
  const Settings& settings_;
  Directory& directory_;
  const std::string datacenter_;
  const ParsedName parsed_name_;
  std::uint32_t ttl_;
  Records records_;
  std::map<std::string, std::size_t> glue_index_by_name_;
  std::size_t service_targets_ = 0;
  // These describe the instance that is being visited.
  std::optional<net::IpAddress> host_;
  bool is_near_ = false;
};

}  // namespace

Records LookUp(std::string_view lower_case_name, Type type, const Settings& settings, Directory& directory) {
  return ZoneLookup(lower_case_name, type, settings, directory).Run();
}

}  // namespace quorate::frontend::dns
