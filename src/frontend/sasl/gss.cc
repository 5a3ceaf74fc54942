#include "frontend/sasl/gss.h"

#include <dlfcn.h>

#include <algorithm>

namespace quorate::server::zookeeper {

Result<Gss> Gss::Load() {
  void* const library = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
  const auto find = [library]<class Symbol>(const char* name, Symbol* symbol) {
    *symbol = reinterpret_cast<Symbol>(dlsym(library, name));
    return *symbol != nullptr;
  };
  Gss gss{};
  if (library != nullptr && find("gss_mech_krb5", &gss.mechanism) && find("gss_mech_set_krb5", &gss.mechanisms) &&
      find("GSS_KRB5_NT_PRINCIPAL_NAME", &gss.principal_type) && find("gss_import_name", &gss.import_name) &&
      find("gss_canonicalize_name", &gss.canonicalize_name) && find("gss_display_name", &gss.display_name) &&
      find("gss_display_status", &gss.display_status) && find("gss_acquire_cred_from", &gss.acquire_cred_from) &&
      find("gss_accept_sec_context", &gss.accept_sec_context) && find("gss_wrap", &gss.wrap) &&
      find("gss_unwrap", &gss.unwrap) && find("gss_delete_sec_context", &gss.delete_sec_context) &&
      find("gss_release_buffer", &gss.release_buffer) && find("gss_release_name", &gss.release_name) &&
      find("gss_release_cred", &gss.release_cred)) {
    return gss;
  }
  return Status::FailedPrecondition(std::string("Kerberos needs the package libgssapi-krb5-2 or krb5-libs: ") +
                                    dlerror());
}

std::string Gss::TakeBytes(Buffer buffer) const {
  std::string bytes(buffer.bytes, buffer.bytes + buffer.length);
  Code minor = 0;
  release_buffer(&minor, &buffer);
  return bytes;
}

std::string Gss::TakeName(Handle name) const {
  Code minor = 0;
  Buffer text;
  display_name(&minor, name, &text, nullptr);
  release_name(&minor, &name);
  return TakeBytes(text);
}

Status Gss::ToStatus(Code major, Code minor) const {
  constexpr Code kUnspecified = 13 << 16;
  constexpr int kGssCode = 1, kMechanismCode = 2;
  constexpr std::size_t kMessageBytesMax = 400;
  const auto describe = [this](Code code, int kind) {
    Code ignored = 0, message_context = 0;
    Buffer text;
    display_status(&ignored, code, kind, nullptr, &message_context, &text);
    return TakeBytes(text).substr(0, kMessageBytesMax);
  };
  std::string message = "Kerberos";
  if (major != kUnspecified) message += ": " + describe(major, kGssCode);
  if (minor != 0) message += ": " + describe(minor, kMechanismCode);
  // The message may quote names from a client's ticket.
  std::ranges::replace_if(
      message, [](char c) { return c < ' ' || c > '~'; }, '?');
  return Status::InvalidArgument(message);
}

}  // namespace quorate::server::zookeeper
