#include <algorithm>
#include <cstdlib>
#include <utility>

#include "env/posix/pem_file.h"
#include "frontend/sasl/gss.h"
#include "frontend/sasl/mechanisms.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::size_t kTokenBytesMax = 64 << 10;  // The largest token that Active Directory issues.
constexpr std::string_view kNoSecurityLayer{"\1\0\0\0", 4};

class KerberosService {
 public:
  KerberosService(const Gss& gss, KerberosOptions options) : gss_(gss), options_(std::move(options)) {}
  KerberosService(const KerberosService&) = delete;
  KerberosService& operator=(const KerberosService&) = delete;
  ~KerberosService() {
    Gss::Code minor = 0;
    gss_.release_cred(&minor, &credentials_);
  }

  Status Open() {
    const bool any_principal = options_.principal == "*";
    Gss::Handle name = any_principal ? nullptr : CanonicalName(options_.principal);
    if (name == nullptr && !any_principal) {
      return Status::InvalidArgument("principal " + options_.principal +
                                     " is not SERVICE/HOST@REALM, or krb5.conf is damaged");
    }
    const Gss::Setting keytab{"keytab", options_.keytab.c_str()};
    const Gss::Store store{1, &keytab};
    Gss::Code minor = 0;
    const Gss::Code major = gss_.acquire_cred_from(&minor, name, 0, *gss_.mechanisms, Gss::kUsageAccept, &store,
                                                   &credentials_, nullptr, nullptr);
    Status status = major == Gss::kComplete ? Status::Ok() : gss_.ToStatus(major, minor);
    gss_.release_name(&minor, &name);
    default_realm_suffix_ = gss_.TakeName(CanonicalName("x")).erase(0, 1);
    return status;
  }

  // Maps a principal to a user name. The principal is returned unchanged if no rule gives it a name, if it contains an
  // escape, or if it has more than two components.
  std::string UserOf(const std::string& principal) const {
    const std::size_t at = principal.find('@');
    const bool plain = !principal.contains('\\') && std::ranges::count(principal, '/') <= 1;
    if (!plain || at == std::string::npos) return principal;

    const std::size_t slash = std::min(principal.find('/'), at);
    std::vector<std::string> components{principal.substr(0, slash)};
    if (slash < at) components.push_back(principal.substr(slash + 1, at - slash - 1));
    const std::string realm_suffix = principal.substr(at);
    std::optional<std::string> user =
        options_.rules.ShortName(components, realm_suffix.substr(1), realm_suffix == default_realm_suffix_);
    if (!user) return principal;

    if (!options_.remove_host) user->append(principal, slash, at - slash);
    return options_.remove_realm ? *user : *user + realm_suffix;
  }

  const Gss& gss() const { return gss_; }
  Gss::Handle credentials() const { return credentials_; }

 private:
  // Returns the canonical name, which is in the default realm unless `principal` names one. Returns null if `principal`
  // is invalid.
  Gss::Handle CanonicalName(std::string_view principal) const {
    const Gss::Buffer text{principal.size(), principal.data()};
    Gss::Code minor = 0;
    Gss::Handle name = nullptr, canonical = nullptr;
    gss_.import_name(&minor, &text, *gss_.principal_type, &name);
    gss_.canonicalize_name(&minor, name, *gss_.mechanism, &canonical);
    gss_.release_name(&minor, &name);
    return canonical;
  }

  const Gss gss_;
  const KerberosOptions options_;
  Gss::Handle credentials_ = nullptr;
  std::string default_realm_suffix_;  // "@" followed by the default realm, or empty if there is none.
};

class KerberosExchange final : public SaslExchange {
 public:
  explicit KerberosExchange(std::shared_ptr<const KerberosService> service)
      : service_(std::move(service)), gss_(service_->gss()) {}
  KerberosExchange(const KerberosExchange&) = delete;
  KerberosExchange& operator=(const KerberosExchange&) = delete;
  ~KerberosExchange() override { gss_.delete_sec_context(&minor_, &context_, nullptr); }

  // The stage becomes kDone unless the step succeeds and sets the next one, so a failed exchange cannot continue.
  Result<Step> ProcessToken(std::string_view token) override {
    const Stage stage = std::exchange(stage_, Stage::kDone);
    if (stage == Stage::kOffer) return OfferSecurityLayer();
    if (stage == Stage::kDone || token.empty() || token.size() > kTokenBytesMax) {
      return Status::InvalidArgument("it does not speak Kerberos");
    }
    const Gss::Buffer in{token.size(), token.data()};
    return stage == Stage::kTicket ? AcceptTicket(in) : AcceptSecurityLayer(in);
  }

 private:
  enum class Stage { kTicket, kOffer, kChoice, kDone };

  Result<Step> AcceptTicket(const Gss::Buffer& in) {
    Gss::Handle client = nullptr;
    Gss::Buffer out;
    const Gss::Code major = gss_.accept_sec_context(&minor_, &context_, service_->credentials(), &in, nullptr, &client,
                                                    nullptr, &out, nullptr, nullptr, nullptr);
    std::string reply = gss_.TakeBytes(out);
    principal_ = gss_.TakeName(client);
    if (major != Gss::kComplete && major != Gss::kContinueNeeded) return gss_.ToStatus(major, minor_);
    if (major == Gss::kComplete && reply.empty()) return OfferSecurityLayer();
    stage_ = major == Gss::kComplete ? Stage::kOffer : Stage::kTicket;
    return Step{std::move(reply), std::nullopt};
  }

  Result<Step> OfferSecurityLayer() {
    const Gss::Buffer in{kNoSecurityLayer.size(), kNoSecurityLayer.data()};
    Gss::Buffer out;
    const Gss::Code major = gss_.wrap(&minor_, context_, 0, 0, &in, nullptr, &out);
    if (major != Gss::kComplete) return gss_.ToStatus(major, minor_);
    stage_ = Stage::kChoice;
    return Step{gss_.TakeBytes(out), std::nullopt};
  }

  Result<Step> AcceptSecurityLayer(const Gss::Buffer& in) {
    Gss::Buffer out;
    const Gss::Code major = gss_.unwrap(&minor_, context_, &in, &out, nullptr, nullptr);
    const std::string choice = gss_.TakeBytes(out);
    if (major != Gss::kComplete) return gss_.ToStatus(major, minor_);
    if (!choice.starts_with(kNoSecurityLayer[0])) return Status::InvalidArgument("it wants a security layer: use TLS");
    gss_.delete_sec_context(&minor_, &context_, nullptr);
    return Step{std::nullopt, service_->UserOf(principal_)};
  }

  const std::shared_ptr<const KerberosService> service_;
  const Gss& gss_;
  Gss::Handle context_ = nullptr;
  Gss::Code minor_ = 0;
  Stage stage_ = Stage::kTicket;
  std::string principal_;
};

}  // namespace

Result<SaslMechanism> MakeKerberosMechanism(const KerberosOptions& options) {
  if (!options.config_file.empty()) {
    const Status status = env::ReadWholeFile(options.config_file).status();  // The library ignores a missing file.
    if (!status.ok()) return Status::InvalidArgument(options.config_file + " " + status.message());
    setenv("KRB5_CONFIG", options.config_file.c_str(), 1);
  }
  ASSIGN_OR_RETURN(const Gss gss, Gss::Load());
  const auto service = std::make_shared<KerberosService>(gss, options);
  RETURN_IF_ERROR(service->Open());
  return SaslMechanism([service] { return std::make_unique<KerberosExchange>(service); });
}

}  // namespace quorate::server::zookeeper
