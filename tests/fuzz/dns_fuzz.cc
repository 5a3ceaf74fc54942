// Fuzzes the DNS responder. Each input is used as a query over UDP and TCP, and as a name and address in the catalog.
#include "frontend/dns/directory_testing.h"
#include "frontend/dns/responder.h"
#include "fuzz/target.h"

namespace quorate::fuzz {
namespace {

using namespace frontend::dns;

// Returns the offset after the name that starts at `at`.
std::size_t SkipName(std::string_view message, std::size_t at) {
  for (;;) {
    const auto size = static_cast<unsigned char>(message.at(at));
    if (size == 0) return at + 1;
    if (size >= 64) break;
    at += 1 + size;
  }
  const std::size_t target = Read16(message.substr(at)) ^ 0xc000;
  CHECK(target >= kHeaderBytes && target < at) << "a pointer that does not point back";
  SkipName(message, target);
  return at + kPointerBytes;
}

void CheckAnswer(std::string_view answer, std::size_t limit) {
  if (answer.empty()) return;
  CHECK(answer.size() <= limit) << answer.size() << " bytes";
  CHECK(!ParseQuery(answer)) << "an answer would be answered";
  std::size_t at = Read16(answer.substr(4)) == 0 ? kHeaderBytes : SkipName(answer, kHeaderBytes) + 4;
  for (int remaining = Read16(answer.substr(6)) + Read16(answer.substr(8)) + Read16(answer.substr(10)); remaining > 0;
       --remaining) {
    at = SkipName(answer, at) + 8;
    at += 2 + Read16(answer.substr(at));
  }
  CHECK(at == answer.size()) << "the header counts other records than there are";
}

}  // namespace

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds{"web.node.consul", "odd.service.consul.", "fd00::1"};
  for (const char* name : {"consul", "a.Web.service.dc1.consul", "_web._tcp.consul", "web.node.consul",
                           "web.query.consul", "0a000001.addr.consul", "odd.service.consul", "1.0.0.10.in-addr.arpa",
                           "web.service.http.port.dc1.dc.consul", "_web._http.service.consul"}) {
    for (const Type type : {Type::kSrv, Type::kTxt, Type::kAny}) {
      for (const int edns_bytes : {0, 700}) seeds.push_back(MakeQuery(name, type, edns_bytes));
    }
  }
  return seeds;
}

void Run(std::string_view input) {
  static const Settings settings = *ParseSettings("rate=512");
  FakeDirectory directory;
  directory.Add("web", 20);
  directory.Add("consul", 2);
  const std::string odd(input);
  directory.services["odd"] = {{{odd, odd, {{"key", odd}}}, ""}};
  directory.services["web"].push_back({{odd, "fd00::2"}, ""});
  Responder responder(settings, directory, 1);
  const net::IpAddress from = *net::IpAddress::Parse("10.0.0.3");
  std::string answer;

  responder.AnswerOnStream(input, from, &answer);
  CheckAnswer(answer, kMessageBytesMax);
  responder.AnswerDatagram(input, from, 0, &answer);
  const std::optional<Query> query = ParseQuery(input);
  CheckAnswer(answer, std::max<std::size_t>(kPlainUdpBytes, query ? query->edns_bytes.value_or(0) : 0));

  for (const char* name : {"odd.service.consul", "odd.node.consul", "web.service.consul"}) {
    for (const Type type : {Type::kAny, Type::kTxt, Type::kSrv}) {
      responder.AnswerDatagram(MakeQuery(name, type), from, 0, &answer);
      CheckAnswer(answer, kPlainUdpBytes);
    }
  }
  responder.AnswerDatagram(input, from, 0, &answer);  // The queries above have used up the rate limit.
  CheckAnswer(answer, input.size());
}

}  // namespace quorate::fuzz
