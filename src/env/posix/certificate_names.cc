#include "env/posix/certificate_names.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <memory>
#include <optional>
#include <string_view>

namespace quorate::env {
namespace {

namespace ip = boost::asio::ip;

struct NamesDeleter {
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
};
using NamesPtr = std::unique_ptr<GENERAL_NAMES, NamesDeleter>;

NamesPtr AlternativeNames(const X509* certificate) {
  return NamesPtr(static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
}

std::string_view Text(const ASN1_STRING* string) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(string)),
          static_cast<std::size_t>(ASN1_STRING_length(string))};
}

std::string LastAttribute(const X509_NAME* name, int nid) {
  int last = -1;
  for (int at = -1; (at = X509_NAME_get_index_by_NID(name, nid, at)) >= 0;) last = at;
  if (last < 0) return {};
  unsigned char* text = nullptr;
  const int length = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, last)));
  if (length < 0) return {};
  std::string found(reinterpret_cast<const char*>(text), static_cast<std::size_t>(length));
  OPENSSL_free(text);
  return found;
}

// Makes untrusted text safe for a log line: truncates it, and replaces control characters and quotes.
std::string SanitizeForLog(std::string text) {
  constexpr std::size_t kLengthMax = 200;
  if (text.size() > kLengthMax) text = text.substr(0, kLengthMax) + "...";
  std::replace_if(
      text.begin(), text.end(), [](unsigned char c) { return c < ' ' || c == 0x7f || c == '"'; }, '?');
  return text;
}

std::string Quoted(const std::string& text) {
  return "\"" + SanitizeForLog(text) + "\"";
}

std::string QuotedName(const X509_NAME* name) {
  std::string text = LastAttribute(name, NID_commonName);
  if (text.empty()) text = LastAttribute(name, NID_organizationName);
  return text.empty() ? "" : Quoted(text);
}

char Lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
bool EqualsIgnoreCase(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](char x, char y) { return Lower(x) == Lower(y); });
}

// Returns whether `name` is valid for wildcard matching: its labels consist of letters, digits, '-' and '_'.
bool IsHostName(std::string_view name) {
  char previous = '.';
  for (const char c : name) {
    const char low = Lower(c);
    const bool is_label_char =
        (low >= 'a' && low <= 'z') || (c >= '0' && c <= '9') || c == '_' || (c == '-' && previous != '.');
    if (!is_label_char && (c != '.' || previous == '.')) return false;
    previous = c;
  }
  return previous != '.';
}

bool MatchesPattern(std::string_view pattern, std::string_view host) {
  if (EqualsIgnoreCase(pattern, host)) return !pattern.empty();
  if (host.ends_with('.')) host.remove_suffix(1);
  if (!IsHostName(host)) return false;
  if (pattern != "*" && !pattern.starts_with("*.")) return IsHostName(pattern) && EqualsIgnoreCase(pattern, host);
  const std::string_view domain = host.substr(std::min(host.find('.'), host.size()));
  return EqualsIgnoreCase(pattern.substr(1), domain);
}

// Converts an IPv4-mapped IPv6 address to IPv4.
ip::address UnmapIpv4(const ip::address& address) {
  const bool mapped = address.is_v6() && address.to_v6().is_v4_mapped();
  return mapped ? ip::make_address_v4(ip::v4_mapped, address.to_v6()) : address;
}

std::optional<ip::address> AddressFromBytes(std::string_view bytes) {
  ip::address_v4::bytes_type v4_bytes;
  ip::address_v6::bytes_type v6_bytes;
  if (bytes.size() == v4_bytes.size()) {
    std::copy(bytes.begin(), bytes.end(), v4_bytes.begin());
    return ip::address_v4(v4_bytes);
  }
  if (bytes.size() != v6_bytes.size()) return std::nullopt;
  std::copy(bytes.begin(), bytes.end(), v6_bytes.begin());
  return UnmapIpv4(ip::address_v6(v6_bytes));
}

}  // namespace

std::string CommonName(const X509* certificate) {
  return LastAttribute(X509_get_subject_name(certificate), NID_commonName);
}

std::string QuotedSubject(const X509* certificate) {
  std::string name = QuotedName(X509_get_subject_name(certificate));
  if (!name.empty()) return name;
  const std::string hosts = FormatAltNames(certificate);
  return hosts.empty() ? "without a name" : Quoted(hosts);
}

std::string QuotedIssuer(const X509* certificate) {
  const std::string name = QuotedName(X509_get_issuer_name(certificate));
  return name.empty() ? "a CA without a name" : name;
}

bool MatchesHost(const X509* certificate, const std::string& host) {
  const NamesPtr names = AlternativeNames(certificate);
  boost::system::error_code not_numeric;
  const std::size_t scope = host.find('%');
  const ip::address address = ip::make_address(host.substr(0, scope), not_numeric);
  const bool is_name = not_numeric || scope != std::string::npos;  // In etcd, a scoped address matches only DNS names.
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DNS && is_name && MatchesPattern(Text(name->d.dNSName), host)) return true;
    if (name->type == GEN_IPADD && !not_numeric && AddressFromBytes(Text(name->d.iPAddress)) == UnmapIpv4(address))
      return true;
  }
  return false;
}

bool MatchesHostOrCommonName(const X509* certificate, const std::string& host) {
  return FormatAltNames(certificate).empty() ? EqualsIgnoreCase(CommonName(certificate), host)
                                             : MatchesHost(certificate, host);
}

std::string FormatAltNames(const X509* certificate) {
  const NamesPtr names = AlternativeNames(certificate);
  std::string text;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
    if (!text.empty()) text += ", ";
    if (name->type == GEN_DNS) {
      text.append("DNS:").append(Text(name->d.dNSName));
    } else {
      const std::optional<ip::address> address = AddressFromBytes(Text(name->d.iPAddress));
      text += "IP:" + (address ? address->to_string() : "?");
    }
  }
  return SanitizeForLog(text);
}

}  // namespace quorate::env
