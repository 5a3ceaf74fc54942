// Call serves one HTTP request. It waits for a read barrier if one is needed, resolves the ACL token, and runs the
// route's handler. The handler then uses the Call to respond, to propose a write, or to block until the state changes.
//
// Call runs on the main thread and is destroyed when its HTTP exchange ends. Methods that send a response return an OK
// status, so a handler can end with `return call.Send(...)`.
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

  Call(Api& owner, const Route& route, net::HttpExchange& exchange)
      : api(owner), route_(route), exchange_(exchange), description_(exchange.request()) {}
  ~Call() override;
  // Starts the request, or responds with `parse_status` if that is an error. A cache hit skips the read barrier.
  void Start(const Status& parse_status, bool cache_hit);

  const Store& store() const { return api.group().store(); }
  const Options& options() const { return api.options(); }
  const Rights& rights() const { return *rights_; }
  // Returns the rights in a form that a Renderer can keep.
  const std::shared_ptr<const Rights>& shared_rights() const { return rights_; }
  // Returns the catalog node that acts as the request's agent: that of `quorate agent`, or else this member's.
  const std::string& node() const { return request.node.empty() ? options().node : request.node; }
  std::string peer() const { return exchange_.peer(); }
  std::optional<coord::Origin> origin() const;                     // Unset in the simulator.
  requests::Request* description() const { return description_; }  // Null if the console makes the request.
  Status Authorize(AccessLevel level, Resource resource, std::string_view name = {}) const;
  // Fails with status 413 if the body exceeds `bytes_max`. If `setting` is not null, the error message names it.
  Status CheckBodySize(std::uint64_t bytes_max, const char* setting) const;

  // Implements a blocking query. If the index of the topics does not exceed the request's ?index and the wait time has
  // not expired, returns true: the handler must return, and will run again later. Otherwise adds the index headers and
  // returns false.
  bool BlockIfUnchanged(TopicKind about, std::string_view name = {}) {
    return BlockIfUnchanged({TopicOf(about, name)});
  }
  bool BlockIfUnchanged(const Strings& topics);
  bool BlockIfUnchanged(Index index, const Strings& topics, bool as_prefixes);
  // Blocks until one of `topics` changes, and returns true. Returns false if the wait time has already expired.
  bool WaitForChange(const Strings& topics, bool as_prefixes = false);
  // Starts a read barrier for a Route::kBlindWrite handler that turns out to need a read. If the result is true, the
  // handler must return, and runs again after the barrier. Returns false if the call has already requested a barrier.
  bool WaitForBarrier();
  // The same for a read that may be stale. Returns false if nothing bounds its age.
  bool WaitUntilFresh();

  // Reserves capacity in the port's response buffers for the outcome of a write, which cannot be discarded and rebuilt.
  // Returns false if there is no capacity: the handler must return, and runs again when capacity is free.
  bool ReserveResponse(std::uint64_t bytes);
  // Proposes `operations` as one command, fenced by the request's ?fence tokens. Calls `then` once the command has been
  // applied, even if an operation failed. If the proposal itself fails, responds with the error instead.
  Status Propose(Operations operations, OutcomeHandler then);
  // Like Propose, but if an operation fails, responds with its error and does not call `then`.
  Status Write(Operations operations, OutcomeHandler then);
  // Queues a renewal of `check` with the RenewalBatcher, and runs `then` once it is applied. If the result is false,
  // the handler must call WaitForBarrier.
  bool RenewInBatch(const Check& check, std::function<Status(Call&)> then);
  static Status RespondTrue(Call& call, const Outcome&) { return call.SendJson("true"); }
  static Status RespondEmpty(Call& call, const Outcome&) { return call.Send(200); }
  static OutcomeHandler RespondWithId(std::string id);
  // Returns a callback that resumes this call. Given an OK status, it runs `then`; given an error, it responds with
  // that error. It does nothing if the call has ended.
  std::function<void(const Status&)> BindCallback(std::function<Status(Call&)> then);

  void AddHeader(const char* name, std::string value);
  void AddLeaderHeaders();
  void AddIndexHeaders(Index index);
  Status SendJson(std::string json, int status = 200);
  Status SendJson(Output& out, int status = 200);
  Status Send(int status, const char* type = "", std::string body = {});

  // Runs `walk` over many records in slices, and then `then` on the same state. `walk` must not use the Call. The
  // handler may instead run again from the start.
  Status WalkInSlices(std::function<void(const Store&)> walk, std::function<Status(Call&)> then);
  // Runs `render`, in the background if it is expensive (long_reads.h), and passes its output to `then`. If the call
  // has not proposed a write, the handler may instead run again from the start.
  Status Render(Renderer render, RenderQueue queue, OutputHandler then);
  // Like Render, for JSON. Applies ?pretty, and by default responds with status 200.
  Status RenderJson(Renderer render, RenderQueue queue = RenderQueue::kPlain, OutputHandler then = SendRenderedJson);
  static Status SendRenderedJson(Call& call, Output& out) { return call.Send(200, kJsonType, out.Take()); }
  // Responds with a JSON array, calling `write_item(out, item)` for each item. `write_item` must follow the rules for a
  // Renderer.
  template <class Items, class ItemWriter>
  Status RenderArray(Items items, ItemWriter write_item) {
    return RenderJson([items = std::move(items), write_item = std::move(write_item)](Output& out) {
      out.Array();
      for (auto item = items.begin(); item != items.end() && !out.full(); ++item) write_item(out, *item);
      return Status();
    });
  }

  // Implements a blocking query for a list that callers share (shared_answers.h). If there is no answer to
  // share, it calls `gather`, and runs the Renderer that results. `gather` must not use the call's rights or token, and
  // may read only records whose change touches one of `topics`, and the coordinates for ?near.
  using Gather = std::function<Renderer(VisibilityRecorder&)>;
  Status RespondWithSharedList(const Strings& topics, RenderQueue queue, const Gather& gather);

  // A Transfer sends or receives a body of any size, in steps that are short enough for the event loop. A step that
  // does not end the call must arrange for the next one, through ContinueTransfer, ReadPiece or SendPiece.
  struct Transfer {
    virtual ~Transfer() = default;
    virtual Status Step(Call& call) = 0;
    virtual bool ShouldRetry(const Status& /*error*/) { return false; }  // If so, the next step follows a pause.
  };
  Status StartTransfer(std::unique_ptr<Transfer> transfer);
  Status ContinueTransfer();
  Status ReadPiece(net::BodyCallback take);  // Passes the next piece of the request's body to `take`.
  void BeginResponse(const char* type);      // After this, a step must not fail.
  Status SendPiece(std::string piece, bool is_last);
  void OnWritable();

  Api& api;
  Request request;

 private:
  void OnWoken() override;
  void ExpireWait();
  void NameCaller() const;
  std::string AccessorId() const;  // Empty unless the request has a known token.
  bool IsFromRoot() const { return request.console && request.console->is_root; }
  Status ServeInTurn();
  Status Serve();
  Status Validate() const;
  Status CheckRequiredCredentials() const;
  bool MayBeStale() const;
  Status Dispatch();
  bool IsSmall() const;
  Status Run();
  Status RunHandler();
  Status RunAfterBarrier();
  std::uint64_t StalenessBoundNs() const;  // From ?max_stale and the listener. Zero means no bound.
  Status RunWhenFresh();
  bool HasCapacity() const { return reserved_ || exchange_.HasRoom(net::AnswerSize::kLarge); }
  bool MayRenderInBackground(RenderQueue queue) const;
  Status RenderInBackground(Renderer render, RenderQueue queue, OutputHandler then);
  Status SendShared(const SharedAnswer& answer);
  bool WaitForRoom(std::size_t body_bytes);
  void AwaitTurn(RenderQueue queue, std::function<Status(Call&)> resume);
  void Finish(const Status& status);
  void SetOutcome(StatusCode code) const;
  void CountWatch(int change) const;

  const Route& route_;
  net::HttpExchange& exchange_;
  requests::Request* const description_;
  std::shared_ptr<const Rights> rights_;
  net::HttpHeaders headers_;
  std::unique_ptr<Transfer> transfer_;
  bool awaits_writable_ = false;
  env::TimerId timer_ = 0;
  Index oldest_version_ = 0;  // The version of a shared list when the call was first ready to respond.
  std::shared_ptr<std::atomic<bool>> cancelled_;  // Stops the background renderer when set.
  bool has_turn_ = false, reserved_ = false, freshness_requested_ = false;
  bool capacity_checked_ = false;  // Set while sending a response that was rendered in the background.
  // The handler runs on ACLs that may be out of date. It may propose with a condition, but any response needs a
  // barrier.
  bool tentative_ = false;
  bool condition_failed_ = false;
  bool cache_hit_ = false, barrier_requested_ = false, wait_expired_ = false, proposed_ = false;
};

}  // namespace quorate::frontend::consul
