// The DataModel of Consul's keys.
#include <algorithm>
#include <set>

#include "coord/consul/change_feed.h"
#include "coord/consul/store.h"
#include "frontend/consul/input.h"
#include "frontend/consul/output.h"
#include "frontend/consul/text_util.h"
#include "toolkit/consul/server_pool.h"
#include "toolkit/json.h"
#include "undo/data_models.h"

namespace quorate::cli::undo {
namespace {

using coord::consul::Entry;
using frontend::consul::EscapeUrl;
using frontend::consul::IsExactInJson;

std::optional<Item> ItemOfEntry(const Entry* entry) {
  if (entry == nullptr) return std::nullopt;
  return Item{.key = entry->key,
              .value = entry->value,
              .attributes = std::to_string(entry->flags),
              .create_revision = static_cast<Revision>(entry->create_index),
              .has_session = !entry->session.empty()};
}

std::string FlagsOf(const Item& item) {
  return item.attributes.empty() ? "0" : item.attributes;
}

class ConsulKeys final : public DataModel {
 public:
  ConsulKeys(const Options& options, const coord::consul::Store* backup) : options_(options), backup_(backup) {}
  Status Open(const consul::ServerPoolArguments& arguments) {
    RETURN_IF_ERROR(servers_.Open(arguments));
    const char* const token = std::getenv("CONSUL_HTTP_TOKEN");
    if (token != nullptr && arguments.token_file.empty()) servers_.set_token(token);
    return Status::Ok();
  }

  Result<std::string> ReadSpaceId() override {
    ASSIGN_OR_RETURN(const net::HttpReply reply,
                     servers_.SendAndWait(servers_.MakeGet("kv/" + EscapeUrl(options_.key) + "?keys&limit=1")));
    const std::string* id = net::FindHeader(reply.headers, "x-quorate-space-id");
    return id == nullptr ? std::string() : *id;
  }

  Status Compare(Plan* plan) override {
    RETURN_IF_ERROR(options_.prefix ? ComparePrefix(plan) : CompareKey(options_.key, plan));
    if (plan->count(Decision::kRestore) != 0) plan->Warn("A restored key has a new create index and modify index.");
    return Status::Ok();
  }

  Result<std::vector<Status>> Write(std::span<const Step> steps) override {
    return WriteInHalves(steps, [this](std::span<const Step> part) {
      // An older server fails the whole transaction if it has a key that is not UTF-8.
      const bool are_all_text = std::ranges::all_of(part, [](const Step& step) { return IsUtf8(step.item.key); });
      if (part.size() > 1 && !are_all_text) return Status::InvalidArgument("these keys must be written one by one");
      return WriteAtomically(part, /*forbids_new_keys=*/false);
    });
  }

  Result<std::vector<Item>> List() override {
    ASSIGN_OR_RETURN(Listing all, Get(options_.key, options_.prefix ? "&recurse" : ""));
    if (!options_.prefix && !all.items.empty()) {
      all.items[0].key = options_.key;
    } else if (!all.inexact_keys.empty()) {
      return Status::FailedPrecondition("this server cannot list a key that is not UTF-8: " +
                                        *all.inexact_keys.begin());
    }
    return std::move(all.items);
  }

  Status WriteAtomically(std::span<const Step> steps, bool /*forbids_new_keys*/) override {
    // Some keys, such as "a//b", can be written only by a transaction, and the largest values only without one. Older
    // servers also need the URL for a key that is not UTF-8.
    constexpr std::size_t kTransactionValueBytesMax = 256 << 10;
    const Item& first = steps.front().item;
    const bool is_large = first.value && first.value->size() > kTransactionValueBytesMax;
    const bool needs_url = steps.size() == 1 && IsWrite(steps[0].decision) && (is_large || !IsUtf8(first.key));

    consul::ServerRequest request = needs_url ? MakeSingleWrite(steps[0]) : MakeTransaction(steps);
    for (const std::string& token : options_.fences) request.http.target += "&fence=" + token;
    if (!options_.reason.empty()) request.http.target += "&quorate-reason=" + EscapeUrl(options_.reason);
    request.idempotent = false;
    constexpr std::size_t kRequestBytesMax = 8 << 20;  // The server may close the connection instead of refusing more.
    if (steps.size() > 1 && request.http.body.size() > kRequestBytesMax) return TooLarge("it has more than 8 MiB");

    ASSIGN_OR_RETURN(const net::HttpReply reply, servers_.SendAndWait(request));
    if (reply.status == 429) return Status::Unavailable(reply.body);
    if (reply.status == 413) return TooLarge(reply.body);
    const auto says = [&reply](const char* words) { return reply.body.find(words) != std::string::npos; };
    const bool is_stale = reply.status == 409 && (says("index is stale") || says("index check") || says("check index"));
    if (is_stale || (reply.status == 200 && reply.body.starts_with("false"))) return ChangedSincePlan();
    return consul::BodyOf(reply).status();
  }

 private:
  struct Listing {
    std::vector<Item> items;
    std::set<std::string> inexact_keys;  // JSON has mangled them, and the server has not sent their bytes.
    std::string next;                    // The query parameter for the next page, or empty.
  };

  Result<Listing> Get(const std::string& key, const std::string& parameters) {
    ASSIGN_OR_RETURN(const net::HttpReply reply,
                     servers_.SendAndWait(servers_.MakeGet("kv/" + EscapeUrl(key) + "?consistent" + parameters)));
    Listing listing;
    if (reply.status == 404 && net::FindHeader(reply.headers, "x-consul-index") != nullptr) return listing;
    if (reply.status == 403)
      return Status(StatusCode::kPermissionDenied, "Consul's ACLs forbid reading these keys: see --token-file");
    ASSIGN_OR_RETURN(const std::string body, consul::BodyOf(reply));
    if (const std::string* after = net::FindHeader(reply.headers, "x-quorate-after")) listing.next = "&after=" + *after;
    frontend::consul::Input in(body);
    for (const frontend::consul::Value& entry : in.root().Items()) {
      const std::string name = entry["KeyBase64"] ? entry["KeyBase64"].Base64() : entry["Key"].Text();
      if (!entry["KeyBase64"] && !IsExactInJson(name)) listing.inexact_keys.insert(name);
      listing.items.push_back({name, entry["Value"].Base64(), std::to_string(entry["Flags"].Unsigned()),
                               entry["CreateIndex"].Number(), entry["ModifyIndex"].Number(), 0,
                               !entry["Session"].Text().empty()});
    }
    RETURN_IF_ERROR(in.status("the server's response is malformed: "));
    return listing;
  }

  Status CompareKey(const std::string& key, Plan* plan) {
    ASSIGN_OR_RETURN(const Listing found, Get(key, ""));
    std::optional<Item> now;
    if (!found.items.empty()) now.emplace(found.items[0]).key = key;
    return plan->Add(ItemOfEntry(backup_->Find<Entry>(key)), now);
  }

  Status ComparePrefix(Plan* plan) {
    std::set<const Entry*> existing;
    Listing page;
    do {
      ASSIGN_OR_RETURN(page, Get(options_.key, "&recurse&limit=64" + page.next));
      for (const Item& now : page.items) {
        if (page.inexact_keys.contains(now.key)) {
          if (options_.remove_created) plan->Warn("Keys that are not UTF-8 are removed only if you name them.");
          continue;
        }
        const Entry* old = backup_->Find<Entry>(now.key);
        existing.insert(old);
        RETURN_IF_ERROR(plan->Add(ItemOfEntry(old), now));
      }
    } while (!page.next.empty());
    bool may_read = !existing.empty();  // A listing hides what the token may not read, but reading one key fails.
    for (const Entry& old : backup_->All<Entry>(options_.key)) {
      if (existing.contains(&old)) continue;
      const bool is_absent = std::exchange(may_read, true) && IsExactInJson(old.key);
      RETURN_IF_ERROR(is_absent ? plan->Add(ItemOfEntry(&old), std::nullopt) : CompareKey(old.key, plan));
    }
    return Status::Ok();
  }

  consul::ServerRequest MakeSingleWrite(const Step& step) const {
    const Item& item = step.item;
    consul::ServerRequest request = servers_.MakePut(
        "kv/" + EscapeUrl(item.key) + "?cas=" + std::to_string(item.mod_revision), item.value.value_or(""));
    if (step.decision == Decision::kRemove) {
      request.http.method = "DELETE";
    } else {
      request.http.target += "&flags=" + FlagsOf(item);
    }
    return request;
  }

  consul::ServerRequest MakeTransaction(std::span<const Step> steps) const {
    frontend::consul::Output out;
    out.Array();
    for (const auto& [decision, item] : steps) {
      const char* const write = decision == Decision::kRemove ? "delete-cas" : "cas";
      out.Object().Object("KV").Text("Verb", IsWrite(decision) ? write : "check-index");
      if (IsUtf8(item.key)) {
        out.Text("Key", item.key);
      } else {
        out.Base64("KeyBase64", item.key);
      }
      out.Signed("Index", item.mod_revision);
      if (IsWrite(decision) && item.value) out.Base64("Value", *item.value).Raw("Flags", FlagsOf(item));
      out.End().End();
    }
    return servers_.MakePut("txn?", out.Take());
  }

  static Status TooLarge(const std::string& reason) {
    return Status::OutOfRange("it exceeds a limit of Consul's API, such as txn_max_req_len: " + reason);
  }

  const Options& options_;
  const coord::consul::Store* const backup_;
  env::AsioExecutor executor_;
  net::Reactor reactor_{executor_.context()};
  consul::ServerPool servers_{executor_, reactor_};
};

}  // namespace

Result<std::unique_ptr<DataModel>> OpenConsulKeys(const Options& options, const ConnectionArguments& connection,
                                                  const std::string& token_file, coord::Machine* backup) {
  consul::ServerPoolArguments arguments;
  arguments.connection = connection;
  arguments.token_file = token_file;
  auto keys = std::make_unique<ConsulKeys>(options, backup == nullptr ? nullptr : &backup->consul().store());
  RETURN_IF_ERROR(keys->Open(arguments));
  return std::unique_ptr<DataModel>(std::move(keys));
}

}  // namespace quorate::cli::undo
