#include "spaces/placement/census.h"

#include <utility>

#include "coord/fields.h"

template <>
inline constexpr auto quorate::coord::kFields<quorate::fleet::CopyReport> = [] {
  using R = fleet::CopyReport;
  return std::tuple(&R::group, &R::copy, &R::leads, &R::votes, &R::asleep, &R::alarmed, &R::term, &R::applied,
                    &R::revision, &R::size_bytes, &R::load, &R::trouble);
}();

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kCensusNs = 1'000'000'000;

// A frame is one of these, a group and a number: the round, or who is to lead. Behind kTell's follow the reports.
enum class CensusWord : std::uint8_t { kAsk = 1, kTell = 2, kHandOver = 3 };

Writer CensusFrame(CensusWord word, GroupId group, std::uint64_t number) {
  Writer out = Router::Frame(Channel::kCensus);
  out.Put8(static_cast<std::uint8_t>(word));
  out.PutId(group);
  out.PutVarint(number);
  return out;
}

}  // namespace

Census::Census(Site& site, Copies& copies) : site_(site), copies_(copies) {
  site_.router.Listen(Channel::kCensus, this);
  site_.take_census = std::bind_front(&Census::Take, this);
}

Census::~Census() {
  site_.router.Listen(Channel::kCensus, nullptr);
  for (const auto& [number, round] : rounds_) site_.node.executor.Cancel(round.timer);
}

std::vector<CopyReport> Census::Own(GroupId only) const {
  std::vector<CopyReport> reports;
  for (const auto& [group, copy] : copies_.all()) {
    if (!only || group == only) reports.push_back(copy->figures());
  }
  for (const auto& [group, broken] : copies_.broken()) {
    if (only && group != only) continue;
    reports.push_back({.group = group, .copy = broken.spec.self, .trouble = broken.why.message()});
  }
  return reports;
}

void Census::Take(GroupId only, std::function<void(Reports)> done) {
  if (site_.table().all().empty()) return done({});
  const std::uint64_t number = ++last_round_;
  Round& round = rounds_[number];
  round.done = std::move(done);
  round.timer = site_.node.executor.After(kCensusNs, [this, number] { Finish(number); });
  round.awaited.insert(site_.self);
  for (const auto& [seat, peer] : site_.router.peers()) {
    if (!site_.Hears(peer.node)) continue;
    round.awaited.insert(peer.node);
    site_.router.Send(peer.node, CensusFrame(CensusWord::kAsk, only, number));
  }
  OnTold(site_.self, number, Own(only));
}

void Census::AskToLead(const coord::Space& space, ReplicaId node) {
  for (const ReplicaId copy : space.placed()) {
    if (!site_.router.Hears(copy)) continue;
    site_.router.Send(site_.NodeOf(copy), CensusFrame(CensusWord::kHandOver, space.group, node.value));
  }
  HandOver(space.group, node);
}

void Census::HandOver(GroupId group, ReplicaId node) {
  Copy* copy = copies_.Find(group);
  if (copy == nullptr) return;
  copy->strand().Recall();
  if (copy->leads()) copy->MoveLeader(node, site_.now_ns() + kCensusNs, [](const Status&) {});
}

void Census::OnFrame(ReplicaId node, Bytes body) {
  coord::BodyReader in(body);
  const auto word = static_cast<CensusWord>(in.Get8());
  const auto group = in.GetId<GroupId>();
  const std::uint64_t number = in.GetVarint();
  std::vector<CopyReport> reports;
  if (word == CensusWord::kTell) coord::DecodeField(&in, &reports);
  if (!in.ok()) return;
  switch (word) {
    case CensusWord::kAsk: {
      Writer out = CensusFrame(CensusWord::kTell, group, number);
      coord::EncodeField(Own(group), &out);
      return site_.router.Send(node, std::move(out));
    }
    case CensusWord::kTell:
      return OnTold(node, number, std::move(reports));
    case CensusWord::kHandOver:
      return HandOver(group, ReplicaId(number));
  }
}

void Census::OnTold(ReplicaId node, std::uint64_t round, std::vector<CopyReport> reports) {
  const auto found = rounds_.find(round);
  if (found == rounds_.end() || found->second.awaited.erase(node) == 0) return;
  for (CopyReport& report : reports) found->second.reports[report.group].push_back(std::move(report));
  if (found->second.awaited.empty()) Finish(round);
}

void Census::Finish(std::uint64_t round) {
  Round ended = std::move(rounds_.extract(round).mapped());
  site_.node.executor.Cancel(ended.timer);
  ended.done(std::move(ended.reports));
}

}  // namespace quorate::fleet
