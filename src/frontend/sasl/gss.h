// Gss holds the GSS-API functions (RFC 2744) that a server needs, from MIT's Kerberos library. The library is loaded on
// demand and never unloaded, so the program builds and runs on machines without Kerberos. Gss may be used on any
// thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/result.h"

namespace quorate::server::zookeeper {

struct Gss {
  using Code = std::uint32_t;
  using Handle = void*;  // Refers to a name, credentials or a context.
  using Oid = const void*;
  struct Buffer {
    std::size_t length = 0;
    const char* bytes = nullptr;
  };
  struct Setting {
    const char* key;
    const char* value;
  };
  struct Store {
    std::uint32_t count;
    const Setting* settings;
  };
  static constexpr Code kComplete = 0, kContinueNeeded = 1;
  static constexpr int kUsageAccept = 2;

  static Result<Gss> Load();

  // These convert their argument to a string, and release it.
  std::string TakeBytes(Buffer buffer) const;
  std::string TakeName(Handle name) const;
  Status ToStatus(Code major, Code minor) const;  // The message is safe to log.

  const Oid* mechanism;
  const Oid* mechanisms;  // A set that contains only Kerberos.
  const Oid* principal_type;
  Code (*import_name)(Code* minor, const Buffer* text, Oid type, Handle* name);
  Code (*canonicalize_name)(Code* minor, Handle name, Oid mechanism, Handle* canonical);
  Code (*display_name)(Code* minor, Handle name, Buffer* text, Oid* type);
  Code (*display_status)(Code* minor, Code code, int kind, Oid mechanism, Code* message_context, Buffer* text);
  Code (*acquire_cred_from)(Code* minor, Handle name, Code seconds, Oid mechanisms, int usage, const Store* store,
                            Handle* credentials, Oid* actual_mechanisms, Code* lifetime);
  Code (*accept_sec_context)(Code* minor, Handle* context, Handle credentials, const Buffer* in, void* bindings,
                             Handle* client, Oid* mechanism, Buffer* out, Code* flags, Code* lifetime,
                             Handle* delegated);
  Code (*wrap)(Code* minor, Handle context, int encrypt, Code qop, const Buffer* in, int* encrypted, Buffer* out);
  Code (*unwrap)(Code* minor, Handle context, const Buffer* in, Buffer* out, int* encrypted, Code* qop);
  Code (*delete_sec_context)(Code* minor, Handle* context, Buffer* out);
  Code (*release_buffer)(Code* minor, Buffer* buffer);
  Code (*release_name)(Code* minor, Handle* name);
  Code (*release_cred)(Code* minor, Handle* credentials);
};

}  // namespace quorate::server::zookeeper
