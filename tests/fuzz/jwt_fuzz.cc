// JSON Web Tokens as clients send them, and with a good signature over anything.
#include "frontend/etcd/auth/jwt.h"
#include "fuzz/target.h"

namespace quorate::fuzz {
namespace {

constexpr std::string_view kUrlDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

struct NoExecutor final : env::Executor {
  void Post(std::function<void()> task) override { task(); }
  env::TimerId After(std::uint64_t, std::function<void()>) override { return 1; }
  void Cancel(env::TimerId) override {}
};

std::string ToBase64Url(std::string_view bytes) {
  std::string text;
  unsigned held = 0;
  int bits = 0;
  for (const char c : bytes) {
    held = held << 8 | static_cast<unsigned char>(c);
    for (bits += 8; bits >= 6; bits -= 6) text += kUrlDigits[held >> (bits - 6) & 63];
  }
  if (bits > 0) text += kUrlDigits[held << (6 - bits) & 63];
  return text;
}

}  // namespace

// A token; or, behind an exclamation mark, its header and its claims with a line end between them.
std::vector<std::string> Seeds() {
  const std::string header = R"({"alg":"HS256","typ":"JWT"})";
  const std::string claims = R"({"exp":2000000000,"nbf":1,"revision":5,"username":"root"})";
  return {"!" + header + "\n" + claims, ToBase64Url(header) + "." + ToBase64Url(claims) + ".c2lnbmF0dXJl"};
}

void Run(std::string_view input) {
  static const auto keys = std::make_shared<const frontend::etcd::JwtKeys>(
      frontend::etcd::JwtKeys::Make("HS256", "", "a secret that is long enough for the method", 300).value());
  NoExecutor executor;
  frontend::etcd::JwtTokens tokens(keys, executor, [] { return std::int64_t{1'000'000'000}; });
  std::string token(input);
  const std::size_t line = input.find('\n');
  if (input.starts_with('!') && line != std::string_view::npos) {
    token = ToBase64Url(input.substr(1, line - 1)) + "." + ToBase64Url(input.substr(line + 1));
    token += "." + ToBase64Url(keys->Sign(token));
  }
  const coord::Credential shown = tokens.Show(token);
  const auto* who = std::get_if<coord::Identity>(&shown);
  CHECK(who == nullptr || (!who->principal.empty() && who->auth_revision > 0)) << "a token of nobody was taken";
}

}  // namespace quorate::fuzz
