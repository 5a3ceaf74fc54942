#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>
#include <openssl/opensslv.h>

#include <deque>
#include <fstream>
#include <string>
#include <vector>

#include "env/posix/tls_context.h"
#include "env/posix/tls_testing.h"

namespace quorate::env {
namespace {

using ::testing::HasSubstr;
using State = TlsSession::State;

// One direction of a connection that holds so many bytes.
struct Pipe {
  std::string bytes;
  std::size_t capacity = SIZE_MAX;
  bool closed = false;
};

class PipeWire final : public TlsWire {
 public:
  PipeWire(Pipe& in, Pipe& out) : in_(in), out_(out) {}
  Outcome Read(std::span<char> into) override {
    if (in_.bytes.empty()) return {in_.closed ? State::kClosed : State::kWouldBlock, 0};
    const std::size_t n = in_.bytes.copy(into.data(), std::min(into.size(), at_once));
    in_.bytes.erase(0, n);
    return {State::kOk, n};
  }
  Outcome Write(std::string_view from) override {
    if (out_.closed) return {State::kClosed, 0};
    const std::size_t n = std::min({from.size(), out_.capacity - std::min(out_.capacity, out_.bytes.size()), at_once});
    out_.bytes.append(from, 0, n);
    return {n == 0 ? State::kWouldBlock : State::kOk, n};
  }
  std::size_t at_once = SIZE_MAX;  // bytes that one call moves

 private:
  Pipe& in_;
  Pipe& out_;
};

class TlsSessionTest : public ::testing::Test {
 protected:
  TlsSessionTest() {
    ca_.WriteTo(ca_file());
    ca_.Issue("server", File("server.pem"), File("server.key"));
    ca_.Issue("root", File("client.pem"), File("client.key"));
  }

  std::string File(const std::string& name) const { return folder_.File(name); }
  std::string ca_file() const { return File("ca.pem"); }
  TlsOptions ServerOptions() const {
    TlsOptions options;
    options.certificate_file = File("server.pem");
    options.key_file = File("server.key");
    return options;
  }
  TlsOptions MutualOptions() const {
    TlsOptions options = ServerOptions();
    options.ca_file = ca_file();
    options.client_cert_auth = true;
    return options;
  }
  TlsOptions ClientOptions() const {
    TlsOptions options;
    options.ca_file = ca_file();
    return options;
  }
  TlsOptions ShowingOptions() const {
    TlsOptions options = ClientOptions();
    options.certificate_file = File("client.pem");
    options.key_file = File("client.key");
    return options;
  }

  void Connect(const TlsOptions& server, const TlsOptions& client, const std::string& host = "127.0.0.1") {
    Connect(*TlsContext::Open(server).value(), *TlsContext::Open(client).value(), host);
  }
  void Connect(TlsContext& server, TlsContext& client, const std::string& host = "127.0.0.1") {
    up_ = down_ = {};
    server_ = server.Accept(server_wire_);
    client_ = client.Dial(client_wire_, host);
  }

  static void Append(const std::string& from, const std::string& to) {
    std::ofstream(to, std::ios::app) << std::ifstream(from).rdbuf();
  }

  // Both until neither gets any further; true if both are through.
  bool Shake() {
    for (int quiet = 0; quiet < 3; ++quiet) {
      const std::size_t before = up_.bytes.size() + down_.bytes.size();
      const State a = client_->Handshake().state;
      const State b = server_->Handshake().state;
      if (a == State::kOk && b == State::kOk) return true;
      if (before != up_.bytes.size() + down_.bytes.size() || !up_.bytes.empty() || !down_.bytes.empty()) quiet = -1;
      if (a == State::kFailed || b == State::kFailed) break;
    }
    client_->Handshake();
    server_->Handshake();
    return false;
  }
  // What the client hears after the server has refused: in TLS 1.3 its own handshake is over by then.
  std::string ClientFailure() {
    if (client_->established()) {
      std::vector<char> buffer(100);
      client_->Read(buffer);
    }
    return client_->failure();
  }

  TestFolder folder_;
  TestCa ca_{"test CA"};
  Pipe up_, down_;  // to the server, to the client
  PipeWire server_wire_{up_, down_};
  PipeWire client_wire_{down_, up_};
  std::unique_ptr<TlsSession> server_, client_;
};

TEST_F(TlsSessionTest, AHandshakeMayComeInPiecesOfOneByte) {
  server_wire_.at_once = client_wire_.at_once = 1;
  Connect(MutualOptions(), ShowingOptions());
  EXPECT_TRUE(Shake()) << server_->failure() << client_->failure();
  EXPECT_EQ(server_->certificate_name(), "root");
  EXPECT_EQ(client_->certificate_name(), "server");
}

TEST_F(TlsSessionTest, MuchGoesBothWaysThroughANarrowWire) {
  Connect(ServerOptions(), ClientOptions());
  ASSERT_TRUE(Shake());
  up_.capacity = down_.capacity = 1000;
  const std::string sent(1 << 20, 'x');
  std::string at_server, at_client;
  std::size_t from_client = 0, from_server = 0;
  std::vector<char> buffer(64 << 10);
  while (at_server.size() < sent.size() || at_client.size() < sent.size()) {
    const auto up = client_->Write(std::string_view(sent).substr(from_client));
    const auto down = server_->Write(std::string_view(sent).substr(from_server));
    from_client += up.bytes;
    from_server += down.bytes;
    const auto a = server_->Read(buffer);
    at_server.append(buffer.data(), a.bytes);
    const auto b = client_->Read(buffer);
    at_client.append(buffer.data(), b.bytes);
    for (const auto& outcome : {up, down, a, b}) ASSERT_NE(outcome.state, State::kFailed);
  }
  EXPECT_EQ(at_server, sent);
  EXPECT_EQ(at_client, sent);
}

TEST_F(TlsSessionTest, TheEndIsToldAndSoIsACutInTheMiddle) {
  Connect(ServerOptions(), ClientOptions());
  ASSERT_TRUE(Shake());
  std::vector<char> buffer(100);
  client_->SendEnd();
  EXPECT_EQ(server_->Read(buffer).state, State::kEnded);
  Connect(ServerOptions(), ClientOptions());
  client_->Handshake();
  up_.bytes.resize(up_.bytes.size() / 2);
  up_.closed = true;
  EXPECT_EQ(server_->Handshake().state, State::kWantRead);
  EXPECT_EQ(server_->Handshake().state, State::kFailed);
  EXPECT_EQ(server_->failure(), "the connection was closed in the middle of the TLS handshake");
}

TEST_F(TlsSessionTest, WhatIsNotTlsIsSaidInWords) {
  Connect(ServerOptions(), ClientOptions());
  up_.bytes = "GET / HTTP/1.1\r\n\r\n";
  EXPECT_EQ(server_->Handshake().state, State::kFailed);
  EXPECT_TRUE(server_->plain());
  EXPECT_THAT(server_->failure(), HasSubstr("HTTP without TLS"));
  EXPECT_EQ(down_.bytes, "");
  down_.bytes = "garbage";
  EXPECT_EQ(client_->Handshake().state, State::kFailed);
  EXPECT_EQ(client_->failure(), "the other end does not speak TLS");
}

TEST_F(TlsSessionTest, GarbageThatLooksLikeTlsFails) {
  Connect(ServerOptions(), ClientOptions());
  up_.bytes = std::string("\x16\x03\x01\x00\x10", 5) + std::string(16, '\x42');
  EXPECT_EQ(server_->Handshake().state, State::kFailed);
  EXPECT_NE(server_->failure(), "");
  EXPECT_FALSE(server_->plain());
}

TEST_F(TlsSessionTest, WithoutACertificateNobodyIsLetIn) {
  for (const bool auth : {false, true}) {  // a CA file alone asks for one, as in etcd
    TlsOptions options = MutualOptions();
    options.client_cert_auth = auth;
    Connect(options, ClientOptions());
    EXPECT_FALSE(Shake());
    EXPECT_EQ(server_->failure(), "the other end shows no certificate");
    EXPECT_THAT(ClientFailure(), HasSubstr("wants a certificate"));
  }
}

TEST_F(TlsSessionTest, AForeignCaIsRefusedWithTheReasonOnBothSides) {
  TestCa foreign("foreign CA");
  foreign.Issue("root", File("client.pem"), File("client.key"));
  Connect(MutualOptions(), ShowingOptions());
  EXPECT_FALSE(Shake());
  EXPECT_THAT(server_->failure(), HasSubstr("unable to get local issuer certificate"));
  EXPECT_THAT(ClientFailure(), HasSubstr("does not trust the CA"));
  foreign.WriteTo(ca_file());
  Connect(ServerOptions(), ClientOptions());
  EXPECT_FALSE(Shake());
  EXPECT_THAT(client_->failure(), HasSubstr("the other end's certificate is refused"));
  EXPECT_THAT(server_->failure(), HasSubstr("does not trust the CA"));
}

TEST_F(TlsSessionTest, AnExpiredCertificateIsRefused) {
  ca_.Issue("root", File("client.pem"), File("client.key"), "DNS:localhost", -60);
  Connect(MutualOptions(), ShowingOptions());
  EXPECT_FALSE(Shake());
  EXPECT_THAT(server_->failure(), HasSubstr("certificate has expired"));
  EXPECT_THAT(ClientFailure(), HasSubstr("expired"));
}

TEST_F(TlsSessionTest, ACertificateThatNamesSomebodyElseIsRefused) {
  Connect(ServerOptions(), ClientOptions(), "localhost");
  EXPECT_TRUE(Shake()) << client_->failure();
  for (const std::string other : {"server", "10.0.0.1"}) {  // the common name alone counts for nothing
    Connect(ServerOptions(), ClientOptions(), other);
    EXPECT_FALSE(Shake());
    EXPECT_THAT(client_->failure(), HasSubstr("does not name " + other));
  }
  TlsOptions careless = ClientOptions();
  careless.skip_verify = true;
  Connect(ServerOptions(), careless, "10.0.0.1");
  EXPECT_TRUE(Shake());
  EXPECT_EQ(client_->certificate_name(), "") << "what nobody has verified";
}

TEST_F(TlsSessionTest, AnAddressWithAScopeIsCheckedToo) {
  Connect(ServerOptions(), ClientOptions(), "fe80::1%eth0");
  EXPECT_FALSE(Shake());
  EXPECT_THAT(client_->failure(), HasSubstr("does not name fe80::1%eth0"));
  ca_.Issue("server", File("server.pem"), File("server.key"), "IP:fe80::1");
  Connect(ServerOptions(), ClientOptions(), "fe80::1%eth0");
  EXPECT_TRUE(Shake()) << client_->failure();
}

TEST_F(TlsSessionTest, OfTwoCasOfOneNameBothCount) {
  TestCa renewed("test CA");
  renewed.Issue("root", File("renewed.pem"), File("renewed.key"));
  renewed.WriteTo(File("renewed-ca.pem"));
  TlsOptions client = ShowingOptions();
  client.certificate_file = File("renewed.pem");
  client.key_file = File("renewed.key");
  Connect(MutualOptions(), client);
  EXPECT_FALSE(Shake());
  EXPECT_THAT(server_->failure(),
              HasSubstr("is called \"test CA\" but has another key than the one of that name in " + ca_file()));
  Append(File("renewed-ca.pem"), ca_file());
  Connect(MutualOptions(), client);
  EXPECT_TRUE(Shake()) << server_->failure();
  Connect(MutualOptions(), ShowingOptions());
  EXPECT_TRUE(Shake()) << server_->failure();
}

TEST_F(TlsSessionTest, AChainMayStandBeforeItsCertificate) {
  Append(File("server.pem"), ca_file());
  TlsOptions server = ServerOptions();
  server.certificate_file = ca_file();
  Connect(server, ClientOptions());
  EXPECT_TRUE(Shake()) << client_->failure();
  EXPECT_EQ(client_->certificate_name(), "server");
}

TEST_F(TlsSessionTest, ARevokedCertificateIsRefusedAsSoonAsTheListSaysSo) {
  TestCa("another").Revoke(File("server.pem"), File("revoked.pem"));
  TlsOptions options = MutualOptions();
  options.revoked_file = File("revoked.pem");
  const auto server = TlsContext::Open(options).value();
  const auto client = TlsContext::Open(ShowingOptions()).value();
  Connect(*server, *client);
  ASSERT_TRUE(Shake()) << server_->failure();
  ca_.Revoke(File("client.pem"), File("revoked.pem"));
  Connect(*server, *client);
  EXPECT_FALSE(Shake());
  EXPECT_THAT(server_->failure(), HasSubstr("certificate revoked"));
  EXPECT_THAT(ClientFailure(), HasSubstr("revoked"));
  options.revoked_file = File("client.key");
  EXPECT_THAT(TlsContext::Open(options).status().message(), HasSubstr("client.key: no list of them can be read"));
}

TEST_F(TlsSessionTest, OnlyTheNameThatIsAllowedIsLetIn) {
  struct Case {
    std::string TlsOptions::*rule;
    std::string allowed;
    bool let_in;
  };
  for (const Case& rule :
       {Case{&TlsOptions::allowed_name, "root", true}, Case{&TlsOptions::allowed_name, "roo", false},
        Case{&TlsOptions::allowed_name, "roo, root", true},
        Case{&TlsOptions::allowed_host, "elsewhere,localhost", true},
        Case{&TlsOptions::allowed_host, "localhost", true}, Case{&TlsOptions::allowed_host, "127.0.0.1", true},
        Case{&TlsOptions::allowed_host, "root", false}}) {
    TlsOptions options = MutualOptions();
    options.*rule.rule = rule.allowed;
    Connect(options, ShowingOptions());
    EXPECT_EQ(Shake(), rule.let_in) << rule.allowed << ": " << server_->failure();
    EXPECT_THAT(server_->failure(), HasSubstr(rule.let_in ? "" : "the name that this end allows"));
  }
  TlsOptions options = ShowingOptions();  // of whom it dials as well
  options.allowed_name = "root";
  Connect(MutualOptions(), options);
  EXPECT_FALSE(Shake());
  EXPECT_THAT(client_->failure(), HasSubstr("the name that this end allows"));
}

TEST_F(TlsSessionTest, ACertificateMadeByItselfIsTakenByWhoeverDoesNotCheck) {
  TlsOptions options;
  options.self_signed = true;
  Connect(options, options);
  EXPECT_TRUE(Shake()) << client_->failure();
  EXPECT_EQ(client_->certificate_name(), "");
  Connect(options, ClientOptions());
  EXPECT_FALSE(Shake());
  EXPECT_THAT(client_->failure(), HasSubstr("certificate is refused"));
}

TEST_F(TlsSessionTest, CiphersAreNamedAsTlsNamesThem) {
  EXPECT_EQ(*ParseCipherSuites(""), "");
  EXPECT_EQ(*ParseCipherSuites("TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305,TLS_AES_128_GCM_SHA256,"
                               "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"),
            "ECDHE-RSA-CHACHA20-POLY1305:ECDHE-ECDSA-AES256-GCM-SHA384");
  EXPECT_THAT(ParseCipherSuites("ECDHE-RSA-CHACHA20-POLY1305").status().message(), HasSubstr("no cipher"));
  EXPECT_THAT(ParseCipherSuites("TLS_AES_128_GCM_SHA256").status().message(), HasSubstr("always on"));
}

TEST_F(TlsSessionTest, HttpIsAgreedOnAndNothingElse) {
  TlsOptions server = ServerOptions();
  TlsOptions client = ClientOptions();
  server.http = client.http = true;
  Connect(server, client);
  ASSERT_TRUE(Shake());
  EXPECT_EQ(server_->protocol(), "h2");
  client.http = false;
  Connect(server, client);
  ASSERT_TRUE(Shake()) << "who says nothing of protocols is let in";
  EXPECT_EQ(server_->protocol(), "");
}

TEST_F(TlsSessionTest, ChangedFilesAreTakenAndBrokenOnesAreNot) {
  const auto server = TlsContext::Open(MutualOptions()).value();
  const auto client = [&] { return TlsContext::Open(ShowingOptions()).value(); };
  ca_.Issue("second", File("server.pem"), File("server.key"));
  Connect(*server, *client());
  ASSERT_TRUE(Shake());
  EXPECT_EQ(client_->certificate_name(), "second");
  // Half of a pair, as in the middle of being replaced; then a file that is none.
  ca_.Issue("third", File("server.pem"), File("ignored.key"));
  Connect(*server, *client());
  ASSERT_TRUE(Shake()) << server_->failure();
  EXPECT_EQ(client_->certificate_name(), "second");
  std::ofstream(File("server.pem")) << "no certificate";
  Connect(*server, *client());
  ASSERT_TRUE(Shake());
  EXPECT_EQ(client_->certificate_name(), "second");
  ca_.Issue("fourth", File("server.pem"), File("server.key"));
  Connect(*server, *client());
  ASSERT_TRUE(Shake());
  EXPECT_EQ(client_->certificate_name(), "fourth");
}

TEST_F(TlsSessionTest, AChangedCaIsTaken) {
  const auto server = TlsContext::Open(MutualOptions()).value();
  const auto client = TlsContext::Open(ShowingOptions()).value();
  Connect(*server, *client);
  ASSERT_TRUE(Shake());
  TestCa next("next CA");
  next.WriteTo(ca_file());
  next.Issue("server", File("server.pem"), File("server.key"));
  Connect(*server, *client);
  EXPECT_FALSE(Shake()) << "the old client";
  next.Issue("root", File("client.pem"), File("client.key"));
  Connect(*server, *client);
  EXPECT_TRUE(Shake()) << server_->failure() << client_->failure();
}

TEST_F(TlsSessionTest, FilesThatAreMissingOrDoNotFitAreNamed) {
  TlsOptions options = ServerOptions();
  options.ca_file = File("nowhere.pem");
  EXPECT_THAT(TlsContext::Open(options).status().message(), HasSubstr("nowhere.pem: cannot be read: no such file"));
  options = ServerOptions();
  options.key_file = File("client.key");
  EXPECT_THAT(TlsContext::Open(options).status().message(), HasSubstr("client.key: key values mismatch"));
}

TEST_F(TlsSessionTest, AnIdleSessionHoldsNoBuffer) {
  const auto server = TlsContext::Open(MutualOptions()).value();
  const auto client = TlsContext::Open(ShowingOptions()).value();
  constexpr std::size_t kCount = 64;
  const auto used = [] { return ::mallinfo2().uordblks; };
  std::vector<std::unique_ptr<TlsSession>> kept;
  std::size_t before = 0;
  for (std::size_t i = 0; i <= kCount; ++i) {
    if (i == 1) before = used();  // what the first one alone makes OpenSSL keep is not counted
    Connect(*server, *client);
    ASSERT_TRUE(Shake());
    std::vector<char> buffer(100);
    server_->Read(buffer);
    kept.push_back(std::move(server_));
    client_.reset();
  }
  up_ = down_ = {};
  const std::size_t each = (used() - before) / kCount;
  RecordProperty("bytes", static_cast<int>(each));
  std::printf("             %zu bytes for an idle session with a client's certificate\n", each);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
  // A buffer would add 16 KiB. From 3.5 on, OpenSSL keeps more of the handshake, such as its post-quantum key share.
  EXPECT_LT(each, (OPENSSL_VERSION_PREREQ(3, 5) ? 40U : 32U) << 10);
#endif
}

}  // namespace
}  // namespace quorate::env
