#include "frontend/dns/zone.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/scatter.h"
#include "frontend/dns/names.h"
#include "net/http/header_fields.h"

namespace quorate::frontend::dns {
namespace {

constexpr std::size_t kAliasesMax = 3;
constexpr std::size_t kTextPieceBytes = 255;
constexpr std::string_view kServersService = "consul";
constexpr std::uint32_t kSoaRefresh = 3600, kSoaRetry = 600, kSoaExpire = 86'400;

Type TypeOfAddress(const net::IpAddress& address) {
  return address.v4() ? Type::kA : Type::kAaaa;
}

// RFC 1464's KEY=VALUE; the value alone where the key asks for that.
std::string TextData(const std::string& key, const std::string& value) {
  std::string text = value;
  if (!net::LowerCase(key).starts_with("rfc1035-")) {
    text = key + "=";
    for (const char c : value) text.append(c == '`' ? 2 : 1, c);
  }
  std::string data;
  for (std::size_t at = 0; at == 0 || at < text.size(); at += kTextPieceBytes) {
    const std::string piece = text.substr(at, kTextPieceBytes);
    data.append(1, static_cast<char>(piece.size())).append(piece);
  }
  return data;
}

class Search {
 public:
  Search(Type type, const Settings& settings, Directory& directory)
      : type_(type), settings_(settings), directory_(directory), datacenter_(net::LowerCase(directory.datacenter())) {}

  Records Run(std::string name) {
    for (;;) {
      subject_ = SubjectOf(name, settings_, datacenter_);
      if (subject_.kind == Subject::Kind::kForeign)
        return End(found_.aliases.empty() ? Code::kRefused : Code::kNoError);
      ttl_ = settings_.node_ttl;
      if (!Visit()) return directory_.complete() ? Deny(Code::kNoSuchName) : End(Code::kServerFailure);
      if (!alias_) return found_.answers.empty() ? Deny(Code::kNoError) : End(Code::kNoError);
      if (found_.aliases.size() == kAliasesMax) return End(Code::kServerFailure);
      found_.aliases.push_back({*alias_, RecordBody(Type::kCname, ttl_, *alias_)});
      if (type_ == Type::kCname) return End(Code::kNoError);
      name = net::LowerCase(*std::exchange(alias_, std::nullopt));
    }
  }

 private:
  // This and the others say whether the name exists.
  bool Visit() {
    switch (subject_.kind) {
      case Subject::Kind::kApex:
        return VisitApex();
      case Subject::Kind::kNameServer:
        return VisitInstances(directory_.FindService(kServersService, ""));
      case Subject::Kind::kService:
        ttl_ = settings_.ServiceTtl(subject_.name);
        return VisitInstances(directory_.FindService(subject_.name, subject_.tag));
      case Subject::Kind::kQuery:
        return VisitQuery();
      case Subject::Kind::kNode:
        return VisitNode();
      case Subject::Kind::kAddress:
        AddAddress(subject_.address);
        return true;
      case Subject::Kind::kReverse:
        return VisitReverse();
      default:
        return subject_.kind == Subject::Kind::kBranch;
    }
  }

  bool VisitApex() {
    if (Wants(Type::kSoa)) found_.answers.push_back({0, SoaBody()});
    if (!Wants(Type::kNs)) return true;
    for (const Instance& server : directory_.FindService(kServersService, "")) AddTarget(Type::kNs, "", server);
    return true;
  }

  bool VisitQuery() {
    const std::optional<Selection> selection = directory_.RunQuery(subject_.name);
    if (!selection) return false;
    ttl_ = selection->ttl.value_or(settings_.ServiceTtl(net::LowerCase(selection->service)));
    found_.near_client = selection->near == "_ip";
    for (const Instance& instance : selection->instances) {
      if (instance.host.name == selection->near) found_.near = net::IpAddress::Parse(instance.host.address);
    }
    return VisitInstances(selection->instances);
  }

  bool VisitNode() {
    const std::optional<Host> host = directory_.FindHost(subject_.name);
    if (!host) return false;
    if (const auto address = net::IpAddress::Parse(host->address)) {
      AddAddress(*address);
    } else if (type_ != Type::kTxt) {
      alias_ = EncodeName(host->address);
    }
    if (Wants(Type::kTxt) && !alias_) AddTexts(*host);
    return true;
  }

  bool VisitReverse() {
    const std::optional<AddressOwner> owner = directory_.FindOwner(subject_.address);
    const auto name = owner ? NameOf(owner->name, owner->is_service ? "service" : "node") : std::nullopt;
    if (name && Wants(Type::kPtr)) Add(Type::kPtr, *name);
    return name.has_value();
  }

  bool VisitInstances(const std::vector<Instance>& instances) {
    bool has_address = false;
    for (const Instance& instance : instances) {
      host_ = net::IpAddress::Parse(instance.host.address);
      if (type_ == Type::kSrv) {
        std::string numbers;
        for (const std::uint16_t number : {std::uint16_t{1}, instance.weight, instance.port})
          Append16(number, &numbers);
        AddTarget(Type::kSrv, numbers, instance);
      } else if (type_ == Type::kTxt) {
        AddTexts(instance.host);
      } else if (const auto address = net::IpAddress::Parse(Where(instance))) {
        has_address = true;
        AddAddress(*address);
      } else if (!alias_) {
        alias_ = EncodeName(Where(instance));
      }
    }
    if (has_address) alias_.reset();  // a CNAME stands alone
    return !instances.empty();
  }

  // A record whose data ends with the name of an instance.
  void AddTarget(Type type, const std::string& before, const Instance& instance) {
    const auto address = net::IpAddress::Parse(Where(instance));
    std::optional<std::string> target;
    if (address && instance.address.empty()) target = NameOf(instance.host.name, "node");
    if (!target) target = address ? NameOf(AddressLabel(*address), "addr") : EncodeName(Where(instance));
    if (!target) return;
    Records::Answer& answer = Add(type, before + *target);
    answer.rank = Scatter(*target, instance.port);  // a new weight does not move it
    const auto glue = address ? address : AddressOfNode(*target);
    if (!glue) return;
    const auto [place, is_new] = glue_places_.try_emplace(*target, found_.glue.size());
    if (is_new) found_.glue.push_back({*target, RecordBody(TypeOfAddress(*glue), ttl_, glue->bytes())});
    answer.glue = place->second;
  }

  std::optional<net::IpAddress> AddressOfNode(const std::string& name) const {
    const Subject subject = SubjectOf(net::LowerCase(name), settings_, datacenter_);
    const auto host = subject.kind == Subject::Kind::kNode ? directory_.FindHost(subject.name) : std::nullopt;
    return host ? net::IpAddress::Parse(host->address) : std::nullopt;
  }

  void AddAddress(const net::IpAddress& address) {
    if (Wants(TypeOfAddress(address))) Add(TypeOfAddress(address), address.bytes());
  }

  void AddTexts(const Host& host) {
    for (const auto& [key, value] : host.meta) Add(Type::kTxt, TextData(key, value));
  }

  Records::Answer& Add(Type type, std::string_view data) {
    found_.answers.push_back({Scatter(data), RecordBody(type, ttl_, data), host_});
    return found_.answers.back();
  }

  std::string SoaBody() const {
    std::string data = *EncodeName("ns." + subject_.domain) + *EncodeName("hostmaster." + subject_.domain);
    const auto serial = static_cast<std::uint32_t>(directory_.version());
    for (const std::uint32_t number : {serial, kSoaRefresh, kSoaRetry, kSoaExpire, settings_.negative_ttl}) {
      Append32(number, &data);
    }
    return RecordBody(Type::kSoa, settings_.negative_ttl, data);
  }

  // Resolvers distrust an SOA that does not lie above the name, as it would for a reverse one.
  Records Deny(Code code) {
    if (subject_.kind != Subject::Kind::kReverse) found_.authority = *EncodeName(subject_.domain) + SoaBody();
    return End(code);
  }

  Records End(Code code) {
    found_.code = code;
    auto& answers = found_.answers;
    std::sort(answers.begin(), answers.end(),
              [](const auto& a, const auto& b) { return std::tie(a.rank, a.body) < std::tie(b.rank, b.body); });
    answers.erase(std::ranges::unique(answers, {}, &Records::Answer::body).begin(), answers.end());
    return std::move(found_);
  }

  bool Wants(Type type) const { return type_ == type || type_ == Type::kAny; }
  std::optional<std::string> NameOf(const std::string& name, const char* kind) const {
    return EncodeName(name + "." + kind + "." + datacenter_ + "." + subject_.domain);
  }
  static const std::string& Where(const Instance& instance) {
    return instance.address.empty() ? instance.host.address : instance.address;
  }

  const Type type_;
  const Settings& settings_;
  Directory& directory_;
  const std::string datacenter_;
  Records found_;
  std::map<std::string, std::size_t> glue_places_;
  // Of the name and the instance that are being visited.
  Subject subject_;
  std::uint32_t ttl_ = 0;
  std::optional<std::string> alias_;
  std::optional<net::IpAddress> host_;
};

}  // namespace

Records LookUp(std::string_view lower_case_name, Type type, const Settings& settings, Directory& directory) {
  return Search(type, settings, directory).Run(std::string(lower_case_name));
}

}  // namespace quorate::frontend::dns
