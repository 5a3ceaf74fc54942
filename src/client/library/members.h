// Members: the cluster as the library's requests see it: one connection to one member, and the way to the next.
//
// Owned by Client::Core; used by its operations. Thread rule: the loop's thread. Invariants:
//  1. Members are tried in the order given, from the one behind the last; a round without success is followed by a
//  pause.
//  2. Calls are only made once the user is signed in. A token that the cluster no longer takes is replaced.
//  3. A member that leaves calls unanswered and then a question of our own too is left, with all calls.
#pragma once

#include <quorate/client.h>

#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/endpoint.h"
#include "net/client/grpc_client.h"

namespace quorate::client {

class Members {
 public:
  // Somebody with a call to make, who can be told when.
  class Waiter {
   public:
    virtual ~Waiter() = default;
    virtual void OnMember() = 0;                    // try Start again
    virtual void OnRefused(const Status& why) = 0;  // the cluster does not let this user in

   protected:
    bool waits() const { return waits_; }

   private:
    friend class Members;
    std::list<Waiter*>::iterator place_;
    bool waits_ = false;
  };

  Members(net::Reactor& reactor, std::vector<Endpoint> endpoints, const quorate::ClientOptions& options);
  Members(const Members&) = delete;
  Members& operator=(const Members&) = delete;
  ~Members();

  // A call to the connected member; null if there is none: then Wait. `message` is all that is sent, unless `streams`:
  // then more may be, and the member ends the call when it has no leader.
  net::ClientCall* Start(std::string_view path, std::string message, net::ClientCallHandler* handler,
                         std::uint64_t timeout_ns, bool streams = false, net::CallMetadata more = {});
  void Wait(Waiter* waiter);
  void Forget(Waiter* waiter);

  // The connection that Start uses, by number: for what follows.
  std::uint64_t link() const { return link_; }
  void Helped() { failures_ = 0; }
  // The member of that connection could not help: the next call goes to another. Calls that are open stay.
  void Leave(std::uint64_t link);
  // The same for one that may be silent: if it is, its open calls end, and go elsewhere.
  void Suspect(std::uint64_t link);
  // Whether `refusal` is of the token that calls are made with: then there will be another, for who waits.
  bool ReauthenticateIfExpired(const Status& refusal);
  // Why no member is connected.
  const Status& failure() const { return failure_; }

 private:
  struct Question;

  bool connected() const { return channel_ != nullptr && channel_->state() == net::ChannelState::kReady; }
  void Connect();  // if somebody waits
  void OnState(std::uint64_t link, net::ChannelState state, const Status& why);
  void SignIn();
  void OnSignedIn(std::uint64_t link, const Status& end, std::string_view response);
  void Admit();
  // Once in a while, as long as calls are open.
  void ScheduleLivenessCheck(std::uint64_t ns);
  void CheckLiveness();

  net::Reactor& reactor_;
  const std::vector<Endpoint> endpoints_;
  const std::string user_;
  const std::string password_;
  const std::uint64_t timeout_ns_;
  std::size_t at_ = 0;        // in endpoints_
  std::size_t failures_ = 0;  // members in a row that did not help
  Status failure_;
  std::list<Waiter*> waiters_;
  bool signed_in_;
  net::CallMetadata metadata_;
  bool pausing_ = false;
  boost::asio::steady_timer pause_;
  boost::asio::steady_timer liveness_timer_;
  bool looking_ = false;
  bool recent_unary_call_ = false;          // a call that wants an answer was made since the last look
  bool silent_ = false;         // the member did not answer the probe
  std::uint64_t received_ = 0;  // by the connection, at the last look
  std::unique_ptr<Question> sign_in_;
  std::unique_ptr<Question> probe_;
  std::list<std::unique_ptr<Question>> last_probes_;  // of suspects; they outlive the connections
  std::uint64_t link_ = 0;
  std::unique_ptr<net::GrpcChannel> channel_;
  std::vector<std::unique_ptr<net::GrpcChannel>> left_;  // connections whose calls still go on
};

}  // namespace quorate::client
