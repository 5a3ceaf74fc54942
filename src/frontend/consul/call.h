// Call: one request on its way: read barrier, token, handler; then its answer, its write, or its wait.
//
// Made by Api, and ends with its exchange. Thread rule: the group's executor thread. What answers returns ok, so that a
// handler can end with it.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coord/consul/indexes.h"
#include "frontend/consul/api.h"
#include "frontend/consul/output.h"
#include "frontend/consul/request.h"
#include "frontend/consul/routes.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {

inline constexpr char kJsonType[] = "application/json";

class Call final : public std::enable_shared_from_this<Call>, private BlockingQueries::Waiter {
 public:
  using OutcomeHandler = std::function<Status(Call&, const Outcome&)>;
  using OutputHandler = std::function<Status(Call&, Output&)>;

  Call(Api& owner, const Route& route, net::HttpExchange& exchange) : api(owner), route_(route), exchange_(exchange) {}
  ~Call() override;
  void Start(const Status& parse_status, bool cache_hit);

  const Store& store() const { return api.group().store(); }
  const Options& options() const { return api.options(); }
  const Rights& rights() const { return *rights_; }
  const std::shared_ptr<const Rights>& shared_rights() const { return rights_; }                    // for a renderer
  const std::string& node() const { return request.node.empty() ? options().node : request.node; }  // the agent's
  std::string peer() const { return exchange_.peer(); }
  Status Authorize(AccessLevel level, Resource resource, std::string_view name = {}) const;
  Status CheckBodySize(std::uint64_t bytes_max, const char* setting) const;

  // True: the handler returns, and runs again. Else the answer will bear the topics' index.
  bool BlockIfUnchanged(TopicKind about, std::string_view name = {}) {
    return BlockIfUnchanged({TopicOf(about, name)});
  }
  bool BlockIfUnchanged(const Strings& topics);
  bool BlockIfUnchanged(Index index, const Strings& topics, bool as_prefixes);
  bool WaitForChange(const Strings& topics, bool as_prefixes = false);  // their next change, unless the time is over
  bool WaitForBarrier();  // of a blind route that finds that it reads: the same, for a barrier

  // Reserves space among the port's unsent answers for the outcome of a write, which cannot be dropped and built again.
  // Returns false if there is none: the handler returns, and runs again when there is.
  bool ReserveResponse(std::uint64_t bytes);
  Status Propose(const Operations& operations, OutcomeHandler then);
  Status Write(const Operations& operations, OutcomeHandler then);  // a failure is the answer
  static Status RespondTrue(Call& call, const Outcome&) { return call.SendJson("true"); }
  static Status RespondEmpty(Call& call, const Outcome&) { return call.Send(200); }
  static OutcomeHandler RespondWithId(std::string id);
  std::function<void(const Status&)> BindCallback(std::function<Status(Call&)> then);

  void AddHeader(const char* name, std::string value);
  void AddLeaderHeaders();
  void AddIndexHeaders(Index index);
  Status SendJson(std::string json, int status = 200);
  Status SendJson(Output& out, int status = 200);
  Status Send(int status, const char* type = "", std::string body = {});

  // Runs `render`, in the background if it is expensive (long_reads.h), and passes its output to `then`. Unless the
  // call has written, the handler may instead run again from its beginning.
  Status Render(Renderer render, RenderQueue queue, OutputHandler then);
  // Like Render, for JSON. It applies ?pretty, and by default answers with status 200.
  Status RenderJson(Renderer render, RenderQueue queue = RenderQueue::kPlain, OutputHandler then = SendRenderedJson);
  static Status SendRenderedJson(Call& call, Output& out) { return call.Send(200, kJsonType, out.Take()); }
  // Answers with an array, for which `show(out, item)` writes each item. `show` is subject to the rules of a Renderer.
  template <class Item, class ItemWriter>
  Status RenderArray(std::vector<Item> items, ItemWriter write_item) {
    return RenderJson([items = std::move(items), write_item = std::move(write_item)](Output& out) {
      out.Array();
      for (auto item = items.begin(); item != items.end() && !out.full(); ++item) write_item(out, *item);
      return Status();
    });
  }

  Api& api;
  Request request;

 private:
  void OnWoken() override;
  Status Validate() const;
  bool MayBeStale() const;
  Status Dispatch();
  bool IsSmall() const;
  Status Run();
  Status RunHandler();
  Status RunAfterBarrier();
  bool HasCapacity() const { return reserved_ || exchange_.HasRoom(net::AnswerSize::kLarge); }
  void AwaitTurn(RenderQueue queue, std::function<Status(Call&)> resume);
  void Finish(const Status& status);

  const Route& route_;
  net::HttpExchange& exchange_;
  std::shared_ptr<const Rights> rights_;
  net::HttpHeaders headers_;
  env::TimerId timer_ = 0;
  std::shared_ptr<std::atomic<bool>> cancelled_;  // of its renderer in the background
  bool has_turn_ = false, reserved_ = false;
  bool capacity_checked_ = false;  // before the answer was built in the background
  bool cache_hit_ = false, barrier_requested_ = false, wait_expired_ = false, proposed_ = false;
};

}  // namespace quorate::frontend::consul
