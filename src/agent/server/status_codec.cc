#include "agent/server/status_codec.h"

#include <algorithm>
#include <array>
#include <vector>

#include "frontend/consul/input.h"
#include "toolkit/json.h"

namespace quorate::cli::consul {
namespace {

constexpr std::array<std::string_view, 3> kServerStateNames = {"empty", "member", "left"};  // In the enum's order.

JsonObject FounderToJson(const Founder& founder) {
  return JsonObject().Add("Name", founder.name).Add("Nonce", founder.nonce).Add("Peer", founder.peer.ToString());
}

std::vector<std::string> AddressesToText(const std::vector<env::HostPort>& addresses) {
  std::vector<std::string> texts;
  texts.reserve(addresses.size());
  for (const env::HostPort& address : addresses) texts.push_back(address.ToString());
  return texts;
}

env::HostPort AddressFromJson(const frontend::consul::Value& value) {
  const Result<env::HostPort> address = env::ParseHostPort(value.Text());
  if (!address.ok()) value.Fail(address.status().message());
  return address.ok() ? *address : env::HostPort();
}

std::vector<env::HostPort> AddressesFromJson(const frontend::consul::Value& list) {
  std::vector<env::HostPort> addresses;
  for (const frontend::consul::Value& item : list.Items()) addresses.push_back(AddressFromJson(item));
  return addresses;
}

Founder FounderFromJson(const frontend::consul::Value& value) {
  return {value["Name"].Text(), value["Nonce"].Unsigned(), AddressFromJson(value["Peer"])};
}

}  // namespace

std::string EncodeServerStatus(const ServerStatus& status) {
  std::vector<JsonObject> promise;
  promise.reserve(status.promise.size());
  for (const Founder& founder : status.promise) promise.push_back(FounderToJson(founder));
  JsonObject json;
  json.Add("Self", FounderToJson(status.self)).Add("State", kServerStateNames[static_cast<std::size_t>(status.state)]);
  json.Add("BootstrapExpect", std::uint64_t{status.bootstrap_expect}).Add("Promise", promise);
  json.Add("Token", status.token).Add("LAN", status.lan.ToString()).Add("MemberID", status.member_id);
  json.Add("Imported", status.imported).Add("Preparation", static_cast<int>(status.preparation));
  return json.Add("Servers", AddressesToText(status.servers)).Add("Peers", AddressesToText(status.peers)).Line();
}

Result<ServerStatus> DecodeServerStatus(std::string_view json) {
  frontend::consul::Input input(json);
  ServerStatus status{FounderFromJson(input["Self"])};
  const auto* const state = std::ranges::find(kServerStateNames, input["State"].Text());
  status.bootstrap_expect = static_cast<std::uint32_t>(input["BootstrapExpect"].Unsigned());
  for (const frontend::consul::Value& item : input["Promise"].Items()) status.promise.push_back(FounderFromJson(item));
  status.token = input["Token"].Text();
  status.member_id = input["MemberID"].Unsigned();
  status.imported = input["Imported"].Bool();
  status.preparation = static_cast<ServerStatus::Preparation>(input["Preparation"].Unsigned());
  status.lan = AddressFromJson(input["LAN"]);
  status.servers = AddressesFromJson(input["Servers"]);
  status.peers = AddressesFromJson(input["Peers"]);
  const bool has_duplicate_names =
      std::ranges::adjacent_find(status.promise, {}, &Founder::name) != status.promise.end();
  if (!input.status().ok() || state == kServerStateNames.end() || !std::ranges::is_sorted(status.promise) ||
      has_duplicate_names)
    return Status::InvalidArgument("it does not answer as a Quorate server does");
  status.state = static_cast<ServerStatus::State>(state - kServerStateNames.begin());
  return status;
}

}  // namespace quorate::cli::consul
