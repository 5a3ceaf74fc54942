// Tests which of its two stores an agent believes at a start, and what it leaves for Consul.
#include "agent/consul_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "env/posix/asio_executor.h"
#include "env/posix/text_file.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/agent_responses.h"
#include "toolkit/consul/definitions.h"

namespace quorate::cli::consul {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr char kWebFile[] = "services/2567a5ec9705eb7ac2c984033e06189d";  // The MD5 of "web".

class ConsulFilesTest : public testing::Test {
 protected:
  enum class Start : std::uint8_t { kWithoutFiles, kAfterQuorate, kAfterConsul };

  ConsulFilesTest() { EXPECT_NE(::mkdtemp(directory_.data()), nullptr); }
  ~ConsulFilesTest() override { std::filesystem::remove_all(directory_); }

  AgentState& Restart(Start start) {
    state_ = std::make_unique<AgentState>();
    const ConsulFiles::Options options{directory_, "host", start == Start::kAfterConsul, {}};
    files_ = start == Start::kWithoutFiles ? nullptr : std::make_unique<ConsulFiles>(options, executor_);
    EXPECT_TRUE(state_->Open(directory_ + "/agent", executor_, files_.get()).ok());
    return *state_;
  }

  void Register(const EntryKey& key, LocalEntry entry) {
    state_->Put(key, std::move(entry));
    ASSERT_TRUE(state_->Save().ok());
  }
  void RegisterService(const std::string& id) {
    Register(EntryKey::OfService(id), {.service = {.id = id, .name = id}});
  }

  void WriteAsConsul(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(directory_ + "/" + path).parent_path());
    std::ofstream(directory_ + "/" + path) << text;
  }

  std::vector<std::string> Ids() const {
    std::vector<std::string> ids;
    for (const auto& entry : state_->entries()) ids.push_back(entry.first.id);
    return ids;
  }

  std::vector<std::string> StoredServices() const { return *ListStoredFiles(directory_ + "/services"); }

  std::string directory_ = testing::TempDir() + "consul-files-XXXXXX";
  env::AsioExecutor executor_;
  std::unique_ptr<ConsulFiles> files_;
  std::unique_ptr<AgentState> state_;
};

TEST_F(ConsulFilesTest, ServiceThatConsulHasReplacedIsReplaced) {
  for (const Start first : {Start::kAfterQuorate, Start::kWithoutFiles}) {
    Restart(first);
    RegisterService("web");
    std::filesystem::remove_all(directory_ + "/services");
    WriteAsConsul("services/any-name", R"({"Token": "t", "Service": {"ID": "db", "Service": "db"}})");

    const AgentState& state = Restart(Start::kAfterConsul);

    EXPECT_THAT(Ids(), ElementsAre("db"));
    EXPECT_EQ(state.Find(EntryKey::OfService("db"))->token, "t");
  }
}

TEST_F(ConsulFilesTest, JournalThatWasWrittenWithoutTheFilesReplacesThem) {
  WriteAsConsul("services/any-name", R"({"Service": {"ID": "db", "Service": "db"}})");
  Restart(Start::kAfterConsul);
  Restart(Start::kWithoutFiles).Erase(EntryKey::OfService("db"));
  RegisterService("web");

  Restart(Start::kAfterQuorate);

  EXPECT_THAT(Ids(), ElementsAre("web"));
  EXPECT_THAT(StoredServices(), ElementsAre(directory_ + "/" + kWebFile));
}

TEST_F(ConsulFilesTest, DamagedFileDeregistersNothing) {
  Restart(Start::kAfterQuorate);
  RegisterService("web");

  WriteAsConsul(kWebFile, R"({"Serv)");
  EXPECT_NE(Restart(Start::kAfterQuorate).Find(EntryKey::OfService("web")), nullptr);

  WriteAsConsul(kWebFile, R"({"Serv)");
  EXPECT_TRUE(Restart(Start::kAfterConsul).header.adopting);
}

TEST_F(ConsulFilesTest, DeregisteredAndConfiguredServicesHaveNoFile) {
  for (const LocalEntry& entry : {LocalEntry{.removed = true}, LocalEntry{.from_file = true}}) {
    Restart(Start::kAfterQuorate);
    RegisterService("web");

    Register(EntryKey::OfService("web"), entry);

    EXPECT_THAT(StoredServices(), IsEmpty());
  }
}

TEST_F(ConsulFilesTest, NamedPortsAreWrittenWithoutAPortAndReadBack) {
  const coord::consul::Service service{.id = "web", .name = "web", .port = 2, .ports = {{"a", 1}, {"b", 2, true}}};
  Restart(Start::kAfterQuorate);
  Register(EntryKey::OfService("web"), {.service = service});
  std::filesystem::remove_all(directory_ + "/agent");

  const LocalEntry* read = Restart(Start::kAfterConsul).Find(EntryKey::OfService("web"));

  ASSERT_NE(read, nullptr);
  EXPECT_EQ(Pack(read->service).bytes, Pack(service).bytes);
  // Consul would not start if the file had both.
  EXPECT_THAT(*env::ReadTextFile(directory_ + "/" + kWebFile), testing::HasSubstr(R"("Port":0,"Ports":[)"));
}

TEST_F(ConsulFilesTest, EveryKindOfCheckIsReadBackFromItsFile) {
  std::vector<coord::consul::Check> checks{frontend::consul::MaintenanceCheck("", "", "why")};
  for (const std::string fields :
       {R"("TTL": "1m", "Notes": "é\n", "DeregisterCriticalServiceAfter": "1h", "OutputMaxSize": 10)",
        R"("HTTP": "https://a/", "Interval": "1s", "Timeout": "2s", "Method": "PUT", "Body": "b")",
        R"("HTTP": "https://a/", "Interval": "1s", "Header": {"a": ["1", "2"]}, "TLSServerName": "n")",
        R"("HTTP": "http://a/", "Interval": "1s", "DisableRedirects": true, "SuccessBeforePassing": 2)",
        R"("TCP": "a:1", "Interval": "1s", "TCPUseTLS": true, "TLSSkipVerify": true)",
        R"("UDP": "a:1", "Interval": "1s", "FailuresBeforeCritical": 3)",
        R"("TCP": "a:1", "Interval": "1s", "FailuresBeforeCritical": 3, "FailuresBeforeWarning": 2)",
        R"("GRPC": "a:1", "Interval": "1s", "GRPCUseTLS": true)", R"("AliasNode": "other", "AliasService": "db")"})
    checks.push_back(*frontend::consul::ParseAgentCheck(R"({"Name": "Check", )" + fields + "}"));

  for (const coord::consul::Check& check : checks) {
    const EntryKey key = EntryKey::OfCheck(check.id);
    Restart(Start::kAfterQuorate);
    Register(key, {.check = check, .token = "t"});
    std::filesystem::remove_all(directory_ + "/agent");

    const LocalEntry* read = Restart(Start::kAfterConsul).Find(key);

    ASSERT_NE(read, nullptr) << check.type;
    EXPECT_EQ(Pack(read->check).bytes, Pack(check).bytes) << check.type;
    EXPECT_EQ(read->token, "t");
  }
}

TEST_F(ConsulFilesTest, LastUpdateOfATtlCheckIsConsulsAfterConsulHasRun) {
  const EntryKey key = EntryKey::OfCheck("alive");
  Restart(Start::kAfterQuorate);
  Register(key, {.check = *frontend::consul::ParseAgentCheck(R"({"Name": "alive", "TTL": "1m"})")});
  state_->SetReport(key, TtlReport{"passing", "ours", 5'000'000'000});
  state_->SaveReports();
  EXPECT_EQ(Restart(Start::kAfterConsul).Find(key)->report.value_or(TtlReport()).expires_ns, 5'000'000'000);

  std::filesystem::remove_all(directory_ + "/checks/state");
  WriteAsConsul("checks/state/a", R"({"CheckID": "alive", "Status": "warning", "Output": "its", "Expires": 9})");
  EXPECT_EQ(Restart(Start::kAfterConsul).Find(key)->report.value_or(TtlReport()).output, "its");

  std::filesystem::remove_all(directory_ + "/checks/state");
  EXPECT_FALSE(Restart(Start::kAfterConsul).Find(key)->report.has_value());
}

TEST_F(ConsulFilesTest, WhatTheAgentCannotRunStaysInPlaceAndNeverPasses) {
  WriteAsConsul("services/empty", "");
  WriteAsConsul("services/proxy", R"({"Service": {"ID": "proxy", "Service": "proxy", "Kind": "connect-proxy"}})");
  WriteAsConsul("checks/of-proxy", R"({"Check": {"CheckID": "a", "Name": "a", "ServiceID": "proxy"},
                                       "ChkType": {"TTL": 1000}})");
  WriteAsConsul("checks/script", R"({"Check": {"CheckID": "script", "Name": "s", "Status": "passing"},
                                     "ChkType": {"ScriptArgs": ["true"], "Interval": 1000}})");

  const AgentState& state = Restart(Start::kAfterConsul);

  ASSERT_THAT(Ids(), ElementsAre("script"));
  EXPECT_TRUE(state.entries().begin()->second.foreign);
  EXPECT_EQ(state.entries().begin()->second.check.status, coord::consul::kCritical);
  EXPECT_EQ(StoredServices().size(), 2U);
  EXPECT_EQ(ListStoredFiles(directory_ + "/checks")->size(), 2U);
}

}  // namespace
}  // namespace quorate::cli::consul
