#include "env/posix/pem_file.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/text.h"
#include "env/posix/file_bytes.h"

namespace quorate::env {
namespace {

constexpr std::string_view kBlanks = " \t\r\v\f";

Status InvalidPem(std::string reason) {
  return Status::InvalidArgument(std::move(reason));
}

Status InvalidPemFile(std::string_view description, const std::string& path, const std::string& reason) {
  return InvalidPem(std::string(description) + " " + path + ": " + reason);
}

std::string_view Trim(std::string_view line) {
  const std::size_t first = line.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return line.substr(first, line.find_last_not_of(kBlanks) - first + 1);
}

int NoPassword(char*, int, int, void*) {
  return 0;  // A server must never prompt.
}

std::unique_ptr<BIO, OpensslDeleter> MemoryBio(const std::string& text) {
  return std::unique_ptr<BIO, OpensslDeleter>(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string LastError() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason == nullptr ? "" : std::string(" (") + reason + ")";
}

}  // namespace

Result<std::string> ReadWholeFile(const std::string& path) {
  Result<std::string> bytes = ReadFileBytes(path);
  if (bytes.ok()) return bytes;
  const Status& status = bytes.status();
  return InvalidPem("cannot be read: " + (status.code() == StatusCode::kNotFound ? "no such file" : status.message()));
}

Result<std::string> NormalizePem(std::string_view text) {
  ASSIGN_OR_RETURN(const std::string normalized, NormalizeText(std::string(text), "it"));
  text = normalized;
  if (text.empty()) return InvalidPem("it is empty");
  if (text.find("-----BEGIN ") == std::string_view::npos) {
    const bool binary = text.front() == '\x30';  // The tag of an ASN.1 SEQUENCE.
    return InvalidPem(binary
                          ? "it is no PEM but binary (DER or PKCS #12): openssl x509, pkey or pkcs12 turn it into PEM"
                          : "it is no PEM: there is no line -----BEGIN ...-----");
  }
  std::string pem;
  pem.reserve(text.size() + 1);
  bool after_header = false;  // An empty line after a PEM header is significant.
  while (!text.empty()) {
    const std::string_view rest = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), rest.size() + 1));
    std::string_view line = Trim(rest);
    // Split the line that "cat a.pem b.pem" produces if a.pem lacks a final newline.
    const std::size_t joined = line.find("----------BEGIN ");
    if (joined != std::string_view::npos) {
      pem.append(line.substr(0, joined + 5)).append("\n");
      line.remove_prefix(joined + 5);
    }
    if (!line.empty() || after_header) pem.append(line).append("\n");
    after_header = line.find(':') != std::string_view::npos;
  }
  return pem;
}

Result<std::string> ReadPemFile(std::string_view description, const std::string& path) {
  Result<std::string> text = ReadWholeFile(path);
  if (text.ok()) text = NormalizePem(*text);
  if (!text.ok()) return InvalidPemFile(description, path, text.status().message());
  return text;
}

Result<std::vector<CertificatePtr>> ReadCertificates(std::string_view description, const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, ReadPemFile(description, path));
  Result<std::vector<CertificatePtr>> found = ParseCertificates(text);
  if (!found.ok()) return InvalidPemFile(description, path, found.status().message());
  return found;
}

Result<std::vector<CertificatePtr>> ParseCertificates(const std::string& pem) {
  const auto reader = MemoryBio(pem);
  std::vector<CertificatePtr> found;
  ERR_clear_error();
  while (X509* const next = PEM_read_bio_X509_AUX(reader.get(), nullptr, NoPassword, nullptr)) found.emplace_back(next);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    return InvalidPem("certificate " + std::to_string(found.size() + 1) + " in it is damaged" + LastError());
  }
  ERR_clear_error();
  if (found.empty()) return InvalidPem("there is no certificate in it");
  return found;
}

std::string EncodeCertificates(const std::vector<CertificatePtr>& certificates) {
  const std::unique_ptr<BIO, OpensslDeleter> text(BIO_new(BIO_s_mem()));
  for (const CertificatePtr& certificate : certificates) PEM_write_bio_X509(text.get(), certificate.get());
  char* data = nullptr;
  const long length = BIO_get_mem_data(text.get(), &data);
  return {data, static_cast<std::size_t>(length)};
}

Result<KeyPtr> ParseKey(const std::string& pem) {
  if (pem.find("-----BEGIN ENCRYPTED PRIVATE KEY-----") != std::string::npos ||
      pem.find("Proc-Type: 4,ENCRYPTED") != std::string::npos) {
    return InvalidPem(
        "the key is encrypted, and nobody is asked for its password: openssl pkey -in FILE -out NEW writes it "
        "without one");
  }
  ERR_clear_error();
  KeyPtr key(PEM_read_bio_PrivateKey(MemoryBio(pem).get(), nullptr, NoPassword, nullptr));
  if (key != nullptr) {
    ERR_clear_error();
    return key;
  }
  const bool has_key =
      pem.find(" PRIVATE KEY-----") != std::string::npos || pem.find("BEGIN PRIVATE KEY") != std::string::npos;
  const std::string reason = LastError();
  return InvalidPem(has_key ? "the private key in it is damaged, or of a kind that is not known here" + reason
                            : "there is no private key in it");
}

Result<KeyPtr> ReadKey(std::string_view description, const std::string& path) {
  ASSIGN_OR_RETURN(const std::string text, ReadPemFile(description, path));
  Result<KeyPtr> key = ParseKey(text);
  if (!key.ok()) return InvalidPemFile(description, path, key.status().message());
  return key;
}

}  // namespace quorate::env
