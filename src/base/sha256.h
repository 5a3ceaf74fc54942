// Sha256 computes a SHA-256 digest incrementally, using OpenSSL. An object is not thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace quorate {

class Sha256 {
 public:
  static constexpr std::size_t kDigestBytes = 32;

  static std::string Of(std::string_view bytes);  // Returns the digest of `bytes`. May be called on any thread.

  Sha256();
  void Add(std::string_view bytes);
  std::string Digest() const;  // Returns the digest of all bytes added so far. More may be added afterwards.

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace quorate
