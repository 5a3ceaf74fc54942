// ThreadedBackend: the group of the frontend's tests in a thread of its own, which a frontend reaches by values alone.
// Under ThreadSanitizer the tests then show that nothing else is shared.
//
// Used by FrontendTest when QUORATE_GROUP_THREAD is set. Thread rule: the test's thread. It may touch the FakeBackend
// itself whenever the group is idle, which it is after ManualExecutor::RunReady.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "frontend/etcd/testing/fake_backend.h"

namespace quorate::frontend::etcd {

class ThreadedBackend final : public coord::Backend {
 public:
  // `home` is the executor that `group` was made with, `here` the frontend's.
  ThreadedBackend(FakeBackend& group, ManualExecutor& home, ManualExecutor& here)
      : group_(group), home_(home), here_(here), thread_([this] { Run(); }) {
    here_.JoinWith([this] { return Settle(); },
                   [this](std::uint64_t ns) {
                     At([this, ns] { home_.Advance(ns); });
                     Settle();
                   });
  }
  ~ThreadedBackend() override {
    here_.JoinWith(nullptr, nullptr);
    {
      const std::lock_guard lock(mutex_);
      ends_ = true;
    }
    changed_.notify_all();
    thread_.join();
  }

  void Propose(const coord::RequestContext& context, coord::Command command,
               std::function<void(Result<coord::CommandOutcome>)> done) override {
    At([this, context, command = std::move(command), done = Back(std::move(done))] {
      group_.Propose(context, command, done);
    });
  }
  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override {
    At([this, context, done = Back(std::move(done))] { group_.ReadBarrier(context, done); });
  }
  void Read(const coord::RequestContext& context, coord::Query query,
            std::function<void(Result<coord::Answer>)> done) override {
    At([this, context, query = std::move(query), done = Back(std::move(done))] { group_.Read(context, query, done); });
  }
  void Admit(const coord::RequestContext& context, coord::Right right, std::function<void(Status)> done) override {
    At([this, context, right, done = Back(std::move(done))] { group_.Admit(context, right, done); });
  }
  coord::WatchHandle Watch(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override {
    const coord::WatchHandle handle = ++last_watch_;
    sinks_[handle] = sink;
    At([this, context, request = std::move(request), handle,
        created = Back<Result<Revision>>([this, handle, created = std::move(created)](Result<Revision> began) {
          if (sinks_.contains(handle)) created(std::move(began));
        })] {
      auto proxy = std::make_unique<Proxy>(*this, handle);
      const coord::WatchHandle there = group_.Watch(context, request, proxy.get(), created);
      if (there != 0) proxies_[handle] = {there, std::move(proxy)};
    });
    return handle;
  }
  void CancelWatch(coord::WatchHandle watch) override {
    if (sinks_.erase(watch) == 0) return;
    At([this, watch] {
      const auto found = proxies_.find(watch);
      if (found == proxies_.end()) return;
      group_.CancelWatch(found->second.first);
      proxies_.erase(found);
    });
  }
  void AskProgress(std::vector<coord::WatchHandle> watches,
                   std::function<void(std::optional<Revision>)> done) override {
    At([this, watches = std::move(watches), done = Back(std::move(done))] {
      std::vector<coord::WatchHandle> there;
      for (const coord::WatchHandle watch : watches) {
        there.push_back(proxies_.contains(watch) ? proxies_.at(watch).first : 0);
      }
      group_.AskProgress(there, done);
    });
  }
  void ResumeWatches() override {
    At([this] { group_.ResumeWatches(); });
  }
  coord::ClusterView cluster() const override {
    const std::lock_guard lock(mutex_);
    if (!busy_ && jobs_.empty()) view_ = group_.cluster();  // the test may have changed it
    return view_;
  }
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override {
    At([this, context, to, done = Back(std::move(done))] { group_.MoveLeader(context, to, done); });
  }
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat) override {
    return Status::Unavailable("the tests of downloads have the group in their own thread");
  }

 private:
  // What the group tells about a watch, told again to the sink in the other thread.
  class Proxy final : public coord::WatchSink {
   public:
    Proxy(ThreadedBackend& backend, coord::WatchHandle watch) : backend_(backend), watch_(watch) {}
    void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override {
      backend_.Tell([this_ = &backend_, watch = watch_, id, revision, events = std::move(events)] {
        const auto sink = this_->sinks_.find(watch);
        if (sink != this_->sinks_.end()) sink->second->OnEvents(id, revision, events);
      });
    }
    void OnCompacted(std::int64_t id, Revision compacted) override {
      backend_.Tell([this_ = &backend_, watch = watch_, id, compacted] {
        if (const auto sink = this_->sinks_.extract(watch)) sink.mapped()->OnCompacted(id, compacted);
      });
    }
    bool CanTake() const override { return true; }

   private:
    ThreadedBackend& backend_;
    const coord::WatchHandle watch_;
  };

  void At(std::function<void()> job) {
    {
      const std::lock_guard lock(mutex_);
      jobs_.push_back(std::move(job));
    }
    changed_.notify_all();
  }
  void Tell(std::function<void()> news) {
    const std::lock_guard lock(mutex_);
    news_.push_back(std::move(news));
  }
  // `done` in this thread, when it is called in the other one. The pointer is only counted there.
  template <class Value>
  std::function<void(Value)> Back(std::function<void(Value)> done) {
    return [this, done = std::make_shared<std::function<void(Value)>>(std::move(done))](Value value) {
      Tell([done, value = std::make_shared<Value>(std::move(value))] { (*done)(std::move(*value)); });
    };
  }

  void Run() {
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] { return ends_ || !jobs_.empty(); });
      if (ends_) return;
      const std::function<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      busy_ = true;
      lock.unlock();
      job();
      const bool worked = home_.RunReady();
      const coord::ClusterView view = group_.cluster();
      lock.lock();
      worked_ = worked_ || worked;
      view_ = view;
      busy_ = false;
      changed_.notify_all();
    }
  }

  // Waits until the group is idle, and takes what it has said; false: nothing, and it had nothing to do.
  bool Settle() {
    At([] {});  // what the test itself has asked the group is done as well
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !busy_ && jobs_.empty(); });
    const bool any = std::exchange(worked_, false) || !news_.empty();
    for (std::function<void()>& news : std::exchange(news_, {})) here_.Post(std::move(news));
    return any;
  }

  FakeBackend& group_;
  ManualExecutor& home_;
  ManualExecutor& here_;
  std::map<coord::WatchHandle, coord::WatchSink*> sinks_;  // of this thread
  coord::WatchHandle last_watch_ = 0;
  std::map<coord::WatchHandle, std::pair<coord::WatchHandle, std::unique_ptr<Proxy>>> proxies_;  // of the group's
  mutable std::mutex mutex_;                                                                     // guards what follows
  std::condition_variable changed_;
  std::deque<std::function<void()>> jobs_;
  std::deque<std::function<void()>> news_;
  mutable coord::ClusterView view_;
  bool busy_ = false;
  bool worked_ = false;
  bool ends_ = false;
  std::thread thread_;
};

}  // namespace quorate::frontend::etcd
