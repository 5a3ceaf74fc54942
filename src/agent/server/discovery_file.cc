#include "agent/server/discovery_file.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "base/log.h"
#include "node/directory/sealed_file.h"

namespace quorate::cli::consul {
namespace {

constexpr std::string_view kDiscoveryMagic = "QRTCONS1";
constexpr char kDiscoveryFileName[] = "consul-servers";
constexpr std::size_t kRememberedServersMax = 9;

void PutHostPort(const env::HostPort& address, Writer* w) {
  w->PutBytes(address.host);
  w->PutVarint(address.port);
}

env::HostPort GetHostPort(Reader* r) {
  env::HostPort address;
  address.host = r->GetBytes();
  address.port = static_cast<std::uint16_t>(r->GetVarint());
  return address;
}

}  // namespace

Status DiscoveryFile::Open(std::uint64_t new_nonce, const std::vector<env::HostPort>& retry_join) {
  const std::lock_guard lock(mutex_);
  contents_ = {.nonce = new_nonce, .retry_join = retry_join};
  if (!disk_.Exists(kDiscoveryFileName)) return Save();
  ASSIGN_OR_RETURN(const std::string content, server::ReadWhole(disk_, kDiscoveryFileName));
  ASSIGN_OR_RETURN(const std::string_view fields, server::Unseal(content, kDiscoveryMagic, kDiscoveryFileName));
  Reader r(fields);
  contents_.nonce = r.Get64();
  contents_.promise.resize(r.GetCount());
  for (Founder& founder : contents_.promise) {
    founder.name = r.GetBytes();
    founder.nonce = r.Get64();
    founder.peer = GetHostPort(&r);
  }
  for (std::vector<env::HostPort>* list : {&contents_.servers, &contents_.retry_join}) {
    list->resize(r.GetCount());
    for (env::HostPort& address : *list) address = GetHostPort(&r);
  }
  if (!r.Done()) return Status::DataLoss("the file \"consul-servers\" in the data directory does not decode");
  if (std::exchange(contents_.retry_join, retry_join) != retry_join) contents_.servers.clear();
  return Status::Ok();
}

DiscoveryFile::Contents DiscoveryFile::contents() const {
  const std::lock_guard lock(mutex_);
  return contents_;
}

Status DiscoveryFile::SetPromise(const Founders& promise) {
  const std::lock_guard lock(mutex_);
  contents_.promise = promise;
  return Save();
}

void DiscoveryFile::RememberServers(const std::vector<env::HostPort>& servers) {
  const std::lock_guard lock(mutex_);
  std::vector<env::HostPort>& known = contents_.servers;
  const auto is_known = [&known](const auto& address) { return std::ranges::find(known, address) != known.end(); };
  if (std::ranges::all_of(servers, is_known)) return;
  for (const env::HostPort& address : servers) {
    std::erase(known, address);
    known.insert(known.begin(), address);
  }
  known.resize(std::min(known.size(), std::max(servers.size(), kRememberedServersMax)));
  if (const Status saved = Save(); !saved.ok()) LogWarn("cannot store the servers' addresses: " + saved.message());
}

Status DiscoveryFile::Save() const {
  Writer w;
  w.PutRaw(kDiscoveryMagic);
  w.Put64(contents_.nonce);
  w.PutVarint(contents_.promise.size());
  for (const Founder& founder : contents_.promise) {
    w.PutBytes(founder.name);
    w.Put64(founder.nonce);
    PutHostPort(founder.peer, &w);
  }
  for (const std::vector<env::HostPort>* list : {&contents_.servers, &contents_.retry_join}) {
    w.PutVarint(list->size());
    for (const env::HostPort& address : *list) PutHostPort(address, &w);
  }
  return server::WriteWhole(disk_, kDiscoveryFileName, server::Seal(std::move(w)));
}

}  // namespace quorate::cli::consul
