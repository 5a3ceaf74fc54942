// Waits: the blocked queries of this member, by what they are about. A change wakes those of its topic and no others.
//
// Owned by Api. Thread rule: the group's executor thread. They are woken from the loop, some in each turn, so that
// thousands on one key keep nobody else waiting.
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
    virtual void OnWoken() = 0;  // it waits no more

   private:
    friend class BlockingQueries;
    std::vector<ByTopic::iterator> entries_;
    bool is_prefix_ = false;
    std::optional<std::list<Waiter*>::iterator> woken_;
  };

  explicit BlockingQueries(GroupClient& group) : group_(group) { group_.feed.AddListener(this); }
  ~BlockingQueries() override { group_.feed.RemoveListener(this); }

  void Add(Waiter* waiter, const Strings& topics, bool as_prefixes);
  bool Remove(Waiter* waiter);  // false: it did not wait
  void WakeAll();
  std::size_t size() const { return size_; }

 private:
  void OnChanged(const std::string& topic) override;
  void Wake(ByTopic& waiters, std::string_view topic);
  void Wake(Waiter* waiter);
  void RunWokenWaiters();

  GroupClient& group_;
  ByTopic exact_, prefixes_;
  std::map<std::size_t, std::size_t> prefix_lengths_;  // how many have each
  std::string last_topic_;                             // nobody waits for a prefix of it
  std::list<Waiter*> woken_;
  std::size_t size_ = 0;
  bool run_scheduled_ = false;
};

}  // namespace quorate::frontend::consul
