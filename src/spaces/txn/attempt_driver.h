// AttemptDriver sends the requests of one txn::Attempt to the participating spaces, and feeds their replies back. It is
// the base class for the coordinator's and the resolver's drivers. See txn/cross_space/attempt.h for the protocol.
//
// Runs on the main thread. Each pending request holds a reference that keeps the driver alive.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "spaces/txn/outbox.h"
#include "txn/cross_space/attempt.h"

namespace quorate::spaces::cross_space {

class AttemptDriver : public std::enable_shared_from_this<AttemptDriver> {
 public:
  virtual ~AttemptDriver() = default;
  void Advance();  // Sends the pending requests. Call it at the start and after each reply.

 protected:
  AttemptDriver(Outbox& outbox, AttemptSpec terms, txn::Attempt attempt)
      : terms_(std::move(terms)), attempt_(std::move(attempt)), outbox_(outbox) {}

  virtual void Prepare(const txn::Attempt::Request&) {}
  virtual bool IsUrgent() const { return true; }  // If false, Outbox may delay the requests to batch them.
  virtual void OnCommitted(std::size_t /*place*/, Revision) {}
  virtual void OnOutcome(Stage) {}  // Called once, before OnFinished. kForgotten means that the outcome is unknown.
  virtual void OnFinished() = 0;

  AttemptSpec terms_;
  txn::Attempt attempt_;

 private:
  void Send(const txn::Attempt::Request& request);

  Outbox& outbox_;
  bool outcome_reported_ = false, finish_reported_ = false;
};

}  // namespace quorate::spaces::cross_space
