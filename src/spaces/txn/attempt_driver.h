// Proceeding: carries the requests of one txn::Attempt to the spaces, and their answers back.
//
// The base of an asker's and of a resolver's. Thread rule: the home thread. It lives as long as an answer is due.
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
  void Advance();  // at the beginning, and after the attempt was told something

 protected:
  AttemptDriver(Outbox& outbox, AttemptSpec terms, txn::Attempt attempt)
      : terms_(std::move(terms)), attempt_(std::move(attempt)), outbox_(outbox) {}

  virtual void Prepare(const txn::Attempt::Request&) {}
  virtual bool IsUrgent() const { return true; }
  virtual void OnCommitted(std::size_t /*place*/, Revision) {}
  virtual void OnOutcome(Stage) {}  // once, before OnOver; kForgotten: it is not known
  virtual void OnFinished() = 0;

  AttemptSpec terms_;
  txn::Attempt attempt_;

 private:
  void Send(const txn::Attempt::Request& request);

  Outbox& outbox_;
  bool outcome_reported_ = false, finish_reported_ = false;
};

}  // namespace quorate::spaces::cross_space
