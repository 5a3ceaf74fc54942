#include "server/zookeeper/x509_subject.h"

#include <openssl/x509.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "base/hex.h"

namespace quorate::server::zookeeper {
namespace {

// RFC 2253 has keywords for these attributes. All others, including the email address, are written as numeric OIDs.
constexpr std::array kAttributesWithKeywords{NID_commonName,       NID_localityName,           NID_stateOrProvinceName,
                                             NID_organizationName, NID_organizationalUnitName, NID_countryName,
                                             NID_streetAddress,    NID_domainComponent,        NID_userId};

std::string TakeFromOpenssl(unsigned char* bytes, int length) {
  std::string copy(bytes, bytes + std::max(length, 0));
  OPENSSL_free(bytes);
  return copy;
}

std::string EscapeAttributeValue(std::string_view value) {
  const std::size_t first = value.find_first_not_of(" \r");
  const std::size_t last = value.find_last_not_of(" \r");
  std::string text;
  for (std::size_t i = 0; i < value.size(); ++i) {
    if (i < first || i > last || std::string_view(",=+<>#;\"\\").find(value[i]) != std::string_view::npos) text += '\\';
    text += value[i] == '\0' ? "\\00" : value.substr(i, 1);
  }
  return text;
}

std::string FormatOid(const ASN1_OBJECT* type) {
  const int length = std::max(OBJ_obj2txt(nullptr, 0, type, 1), 0);
  std::string text(static_cast<std::size_t>(length), '\0');
  OBJ_obj2txt(text.data(), length + 1, type, 1);
  return text;
}

std::string FormatAttribute(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* const type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(entry);
  const int nid = OBJ_obj2nid(type);
  const bool has_keyword = std::ranges::count(kAttributesWithKeywords, nid) > 0;
  const std::string name = !has_keyword ? FormatOid(type) : nid == NID_streetAddress ? "STREET" : OBJ_nid2sn(nid);
  unsigned char* bytes = nullptr;
  int length = has_keyword ? ASN1_STRING_to_UTF8(&bytes, value) : -1;
  if (length >= 0) return name + "=" + EscapeAttributeValue(TakeFromOpenssl(bytes, length));
  length = i2d_ASN1_PRINTABLE(value, &bytes);
  return name + "=#" + HexBytes(TakeFromOpenssl(bytes, length));
}

}  // namespace

// The relative distinguished names are printed in reverse order. The attributes within each one keep their order.
std::string FormatJavaSubject(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  std::string text;
  std::size_t pos = 0;
  for (int i = 0, rdn = -1; i < X509_NAME_entry_count(subject); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, i);
    const bool same_rdn = X509_NAME_ENTRY_set(entry) == rdn;
    rdn = X509_NAME_ENTRY_set(entry);
    if (!same_rdn && i > 0) text.insert(pos = 0, ",");
    const std::string attribute = (same_rdn ? "+" : "") + FormatAttribute(entry);
    text.insert(pos, attribute);
    pos += attribute.size();
  }
  return text;
}

}  // namespace quorate::server::zookeeper
