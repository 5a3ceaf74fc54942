// LifetimeGuard lets a callback find out whether the object that scheduled it still exists. The object holds a
// LifetimeGuard as a member, and wraps each callback that captures `this`:
//
//   executor_.Post(lifetime_.Guard([this] { Flush(); }));
//
// A callback that has work to do even if the object is gone, such as reporting an error, captures a token instead:
//
//   Read([this, done, alive = lifetime_.token()] { alive.expired() ? done(Stopping()) : Reply(done); });
//
// Tokens and guarded callbacks may be copied and destroyed on any thread. A LifetimeGuard does not keep its object
// alive, so the check is reliable only on the thread or strand that destroys the object.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>

namespace quorate {

class LifetimeGuard {
 public:
  class Token {
   public:
    bool expired() const { return alive_.expired(); }

   private:
    friend class LifetimeGuard;
    explicit Token(const std::shared_ptr<const bool>& alive) : alive_(alive) {}
    std::weak_ptr<const bool> alive_;
  };

  template <class Callback>
  struct Guarded {
    template <class... Args>
      requires std::is_invocable_v<Callback&, Args...>
    void operator()(Args&&... args) const {
      if (!token.expired()) callback(std::forward<Args>(args)...);
    }
    Token token;
    mutable Callback callback;  // As in std::function, a const wrapper may call a mutable lambda.
  };

  LifetimeGuard() = default;
  // Callbacks point to the owner, so the owner must not be copied or moved.
  LifetimeGuard(const LifetimeGuard&) = delete;
  LifetimeGuard& operator=(const LifetimeGuard&) = delete;

  Token token() const { return Token(alive_); }
  // Returns a callback that calls `callback` only if the lifetime has not ended.
  template <class Callback>
  Guarded<Callback> Guard(Callback callback) const {
    return {token(), std::move(callback)};
  }

  void End() { alive_.reset(); }  // Ends the lifetime before the owner is destroyed.
  bool ended() const { return alive_ == nullptr; }

 private:
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate
