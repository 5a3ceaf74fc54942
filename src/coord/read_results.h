// Adapts a callback that wants only the response of a read to Machine::ReadRange and Machine::ReadTxn.

#pragma once

#include <functional>
#include <utility>
#include <variant>

#include "coord/query.h"

namespace quorate::coord {

inline std::function<void(Result<Answer>)> OnRangeResponse(std::function<void(Result<RangeResponse>)> done) {
  return [done = std::move(done)](Result<Answer> answer) {
    done(answer.ok() ? Result<RangeResponse>(std::get<RangeAnswer>(answer->body).range) : answer.status());
  };
}

inline std::function<void(Result<Answer>)> OnTxnResponse(std::function<void(Result<TxnResponse>)> done) {
  return [done = std::move(done)](Result<Answer> answer) {
    done(answer.ok() ? Result<TxnResponse>(std::get<TxnResponse>(answer->body)) : answer.status());
  };
}

}  // namespace quorate::coord
