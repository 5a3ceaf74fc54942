// BlockingQueries indexes this member's blocked queries by topic (coord/consul/indexes.h). When a topic changes, it
// wakes only the queries that wait for that topic or for a prefix of it.
//
// It runs on the main thread. Woken queries run from the event loop in short time slices, so that thousands of queries
// on one key do not delay other work.
#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "frontend/consul/group_client.h"

namespace quorate::frontend::consul {

class BlockingQueries final : private ChangeListener {
 public:
  class Waiter;
  using ByTopic = std::multimap<std::string, Waiter*, std::less<>>;

  class Waiter {
   public:
    virtual ~Waiter() = default;
    virtual void OnWoken() = 0;  // The waiter has already been removed when this runs.

   private:
    friend class BlockingQueries;
    std::vector<ByTopic::iterator> entries_;
    bool is_prefix_ = false;
    std::optional<std::list<Waiter*>::iterator> woken_;
  };

  explicit BlockingQueries(GroupClient& group) : group_(group) { group_.feed.AddListener(this); }
  ~BlockingQueries() override { group_.feed.RemoveListener(this); }

  // Makes `waiter` wait for a change of any of `topics`, replacing its previous wait. If `as_prefixes` is set, every
  // topic that begins with one of `topics` also wakes it.
  void Add(Waiter* waiter, const Strings& topics, bool as_prefixes);
  bool Remove(Waiter* waiter);  // Returns false if `waiter` was neither waiting nor about to run.
  void WakeAll();
  std::size_t size() const { return size_; }

 private:
  void OnChanged(const std::string& topic) override;
  void Wake(ByTopic& waiters, std::string_view topic);
  void Wake(Waiter* waiter);
  void RunWokenWaiters();

  GroupClient& group_;
  ByTopic exact_, prefixes_;
  std::map<std::size_t, std::size_t> prefix_lengths_;  // The number of entries in prefixes_ for each length.
  std::string last_topic_;                             // No query waits for a prefix of this topic.
  std::list<Waiter*> woken_;
  std::size_t size_ = 0;
  bool run_scheduled_ = false;
};

}  // namespace quorate::frontend::consul
