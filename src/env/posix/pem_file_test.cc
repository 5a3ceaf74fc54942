#include "env/posix/pem_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>

#include <fstream>
#include <iterator>

#include "env/posix/tls_testing.h"

namespace quorate::env {
namespace {

using ::testing::HasSubstr;

class PemFileTest : public ::testing::Test {
 protected:
  PemFileTest() {
    TestCa("one").WriteTo(File("one.pem"));
    TestCa("two").WriteTo(File("two.pem"));
    one_ = Text("one.pem");
    two_ = Text("two.pem");
  }
  std::string File(const std::string& name) const { return folder_.File(name); }
  std::string Text(const std::string& name) const {
    std::ifstream file(File(name));
    return std::string(std::istreambuf_iterator<char>(file), {});
  }
  void Write(const std::string& text) const { std::ofstream(File("x.pem"), std::ios::binary) << text; }
  std::size_t CountCertificates(const std::string& text) const {
    Write(text);
    const auto found = ReadCertificates("CA", File("x.pem"));
    return found.ok() ? found->size() : 0;
  }
  std::string Refusal(const std::string& text) const {
    Write(text);
    return ReadCertificates("CA", File("x.pem")).status().message();
  }
  static std::string Replace(std::string text, const std::string& from, const std::string& to) {
    for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
      text.replace(at, from.size(), to);
    }
    return text;
  }

  TestFolder folder_;
  std::string one_, two_;
};

TEST_F(PemFileTest, ToleratesBomCrLfWhitespaceAndTextBetweenBlocks) {
  EXPECT_EQ(CountCertificates(one_ + two_), 2u);
  EXPECT_EQ(CountCertificates("\xef\xbb\xbf" + one_ + "text: between\n\n\xff\n" + two_ + "\n\nthe end"), 2u);
  EXPECT_EQ(CountCertificates(Replace(one_ + two_, "\n", "\r\n")), 2u);
  EXPECT_EQ(CountCertificates(Replace(one_ + two_, "\n", "\r\r\n")), 2u) << "twice through a Windows program";
  EXPECT_EQ(CountCertificates(Replace(one_ + two_, "\n", " \n\t")), 2u);
  EXPECT_EQ(CountCertificates(one_.substr(0, one_.size() - 1) + two_.substr(0, two_.size() - 1)), 2u)
      << "no line's end between";
  EXPECT_EQ(
      CountCertificates(one_ + "-----BEGIN DH PARAMETERS-----\nMAYCAQUCAQI=\n-----END DH PARAMETERS-----\n" + two_),
      2u);
}

TEST_F(PemFileTest, UnreadableFileYieldsDescriptiveError) {
  EXPECT_THAT(Refusal(""), HasSubstr("x.pem: it is empty"));
  EXPECT_THAT(Refusal(std::string("\xff\xfe-\0", 4)), HasSubstr("UTF-16: save it as UTF-8"));
  EXPECT_THAT(Refusal("\x30\x82\x01"), HasSubstr("binary"));
  EXPECT_THAT(Refusal("my certificate"), HasSubstr("no PEM"));
  EXPECT_THAT(Refusal(one_ + two_.substr(0, 200)), HasSubstr("certificate 2 in it is damaged"));
  EXPECT_THAT(ReadCertificates("CA", File("none.pem")).status().message(),
              HasSubstr("none.pem: cannot be read: no such file"));
  EXPECT_THAT(ReadCertificates("CA", folder_.File(".")).status().message(),
              HasSubstr("cannot be read: Is a directory"));
  EXPECT_THAT(ReadKey("key", File("one.pem")).status().message(), HasSubstr("one.pem: there is no private key in it"));
}

TEST_F(PemFileTest, EncryptedKeyIsRejectedWithoutPasswordPrompt) {
  const KeyPtr key(EVP_RSA_gen(2048));
  const auto write = [&](auto put) {
    BIO* const file = BIO_new_file(File("x.key").c_str(), "w");
    EXPECT_EQ(put(file), 1);
    BIO_free(file);
    return ReadKey("key", File("x.key")).status().message();
  };
  char password[] = "secret";
  const EVP_CIPHER* const cipher = EVP_aes_128_cbc();
  EXPECT_THAT(write([&](BIO* file) {
                return PEM_write_bio_PrivateKey(file, key.get(), cipher, nullptr, 0, nullptr, password);
              }),
              HasSubstr("x.key: the key is encrypted"));
  EXPECT_THAT(write([&](BIO* file) {
                return PEM_write_bio_PrivateKey_traditional(file, key.get(), cipher, nullptr, 0, nullptr, password);
              }),
              HasSubstr("x.key: the key is encrypted"));
  EXPECT_EQ(write([&](BIO* file) {
              return PEM_write_bio_PrivateKey(file, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
            }),
            "");
}

}  // namespace
}  // namespace quorate::env
