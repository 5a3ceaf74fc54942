// Trips: the questions of one kind that an edge has asked home, until their answers are back.
//
// Used by EdgeBackend. Thread rule: Begin on the edge's thread, Trip::Answer on home's.
// Invariants:
//  1. A trip is made and freed by the edge. Its question and its answer are home's from Begin to Answer; what is to be
//  called with the answer never leaves the edge.
//  2. Trips do not wait for each other. One that is not answered goes with the others, and nobody is called.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <utility>

#include "worker/crossing.h"

namespace quorate::edge {

template <class Question, class Value>
class Trips {
 public:
  class Trip {
   public:
    Trip(Trips& all, Question&& asked, std::function<void(Value)>&& done)
        : question(std::move(asked)), all_(all), done_(std::move(done)) {}

    // Once; home does not touch the trip afterwards.
    void Answer(Value&& value) {
      answer_.emplace(std::move(value));
      all_.crossing_.ToEdge([this] {
        done_(*std::move(answer_));
        all_.open_.erase(place_);
      });
    }
    auto Answerer() {
      return [this](Value value) { Answer(std::move(value)); };
    }

    Question question;

   private:
    friend Trips;
    Trips& all_;
    const std::function<void(Value)> done_;
    std::optional<Value> answer_;
    typename std::list<Trip>::iterator place_;
  };

  explicit Trips(Crossing& crossing) : crossing_(crossing) {}

  // `ask` is called with the trip at home. If it is no larger than a pointer, the trip is all that is allocated.
  template <class Ask>
  void Begin(Question&& question, std::function<void(Value)>&& done, Ask ask) {
    Trip& trip = open_.emplace_front(*this, std::move(question), std::move(done));
    trip.place_ = open_.begin();
    crossing_.ToHome([&trip, ask = std::move(ask)] { ask(trip); }, std::as_bytes(std::span(&trip, 1)));
  }
  bool empty() const { return open_.empty(); }

 private:
  Crossing& crossing_;
  std::list<Trip> open_;
};

}  // namespace quorate::edge
