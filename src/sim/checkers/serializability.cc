#include "sim/checkers/serializability.h"

#include <algorithm>
#include <array>
#include <set>
#include <sstream>
#include <utility>

namespace quorate::sim {
namespace {

class DependencyGraph {
 public:
  explicit DependencyGraph(const std::vector<ListTransaction>& history) : history_(history), edges_(history.size()) {}

  std::string Anomaly() {
    IndexHistory();
    for (const std::size_t reader : answered_) {
      for (const auto& [name, read] : history_[reader].reads) {
        if (const char* anomaly = ReadAnomaly(lists_[name], read)) {
          return anomaly + (": list " + name) + Describe(reader) + Describe(lists_[name].longest_reader);
        }
      }
    }
    LinkByLists();
    LinkByTime();
    for (const bool real_time : {false, true}) {
      for (const auto& [name, max_kind] : {std::pair("G0", kWw), std::pair("G1c", kWr), std::pair("G2", kRw)}) {
        const std::string cycle = FindCycle(Subgraph(max_kind, real_time));
        if (!cycle.empty()) return std::string(name).append(real_time ? "-realtime:" : ":") + cycle;
      }
    }
    return {};
  }

 private:
  using Outcome = ListTransaction::Outcome;
  enum EdgeKind : std::uint8_t { kWw, kWr, kRw, kRt };
  struct Edge {
    std::size_t node;
    EdgeKind kind;
  };
  using Graph = std::vector<std::vector<Edge>>;
  struct List {
    std::map<std::uint64_t, std::size_t> appender;
    std::set<std::uint64_t> intermediate;
    std::vector<std::uint64_t> longest;
    std::size_t longest_reader = 0;
  };

  void IndexHistory() {
    for (std::size_t number = 0; number < history_.size(); ++number) {
      for (const auto& [name, elements] : history_[number].appends) {
        for (const std::uint64_t element : elements) {
          lists_[name].appender[element] = number;
          if (element != elements.back()) lists_[name].intermediate.insert(element);
        }
      }
      if (history_[number].outcome != Outcome::kCommitted) continue;
      answered_.push_back(number);
      for (const auto& [name, read] : history_[number].reads) {
        if (read.size() <= lists_[name].longest.size()) continue;
        lists_[name].longest = read;
        lists_[name].longest_reader = number;
      }
    }
  }

  const char* ReadAnomaly(const List& list, const std::vector<std::uint64_t>& read) const {
    for (const std::uint64_t element : read) {
      if (!list.appender.contains(element)) return "never-appended";
      if (history_[list.appender.at(element)].outcome == Outcome::kRefused) return "G1a";
      if (std::ranges::count(read, element) > 1) return "appended-twice";
    }
    if (!read.empty() && list.intermediate.contains(read.back())) return "G1b";
    return std::equal(read.begin(), read.end(), list.longest.begin()) ? nullptr : "two-orders";
  }

  void Link(std::size_t from, std::size_t to, EdgeKind kind) {
    if (from != to) edges_[from].push_back({to, kind});
  }

  // Adds the ww, wr and rw edges. If a transaction took effect but no read shows its append, that append is ordered
  // after all observed appends to the list.
  void LinkByLists() {
    std::set<std::size_t> happened(answered_.begin(), answered_.end());
    for (const auto& [name, list] : lists_) {
      for (const std::uint64_t element : list.longest) happened.insert(list.appender.at(element));
    }
    const auto link_to_next = [&](std::size_t from, const List& list, std::size_t length, EdgeKind kind) {
      if (length < list.longest.size()) return Link(from, list.appender.at(list.longest[length]), kind);
      for (const auto& [element, appender] : list.appender) {
        if (happened.contains(appender) && std::ranges::count(list.longest, element) == 0) Link(from, appender, kind);
      }
    };
    for (const auto& [name, list] : lists_) {
      for (std::size_t i = 0; i < list.longest.size(); ++i)
        link_to_next(list.appender.at(list.longest[i]), list, i + 1, kWw);
    }
    for (const std::size_t reader : answered_) {
      for (const auto& [name, read] : history_[reader].reads) {
        if (!read.empty()) edges_[lists_[name].appender.at(read.back())].push_back({reader, kWr});
        link_to_next(reader, lists_[name], read.size(), kRw);
      }
    }
  }

  // Adds the rt edges. They pass through a chain of extra nodes, one per response, to avoid an edge for every pair of
  // transactions.
  void LinkByTime() {
    const auto answered_at = [this](std::size_t number) { return history_[number].answered_ns; };
    std::ranges::stable_sort(answered_, {}, answered_at);
    const std::size_t chain = history_.size();
    edges_.resize(chain + answered_.size());
    for (std::size_t i = 0; i < answered_.size(); ++i) {
      Link(answered_[i], chain + i, kRt);
      if (i > 0) Link(chain + i - 1, chain + i, kRt);
    }
    for (std::size_t number = 0; number < chain; ++number) {
      const auto before =
          std::ranges::lower_bound(answered_, history_[number].called_ns, {}, answered_at) - answered_.begin();
      if (before > 0) Link(chain + before - 1, number, kRt);
    }
  }

  Graph Subgraph(EdgeKind max_kind, bool real_time) const {
    Graph graph = edges_;
    for (auto& edges : graph)
      std::erase_if(edges, [&](const Edge& edge) { return edge.kind == kRt ? !real_time : edge.kind > max_kind; });
    return graph;
  }

  // Describes one cycle, or returns an empty string. Repeatedly removes nodes that have no incoming edge. Every
  // remaining node then has a remaining predecessor, so a backward walk must reach a cycle.
  std::string FindCycle(const Graph& graph) const {
    std::vector<std::size_t> incoming(graph.size()), removable;
    for (const auto& edges : graph) {
      for (const Edge& edge : edges) ++incoming[edge.node];
    }
    for (std::size_t node = 0; node < graph.size(); ++node) {
      if (incoming[node] == 0) removable.push_back(node);
    }
    for (std::size_t i = 0; i < removable.size(); ++i) {
      for (const Edge& edge : graph[removable[i]]) {
        if (--incoming[edge.node] == 0) removable.push_back(edge.node);
      }
    }
    std::map<std::size_t, Edge> predecessor;
    for (std::size_t node = 0; node < graph.size(); ++node) {
      if (incoming[node] == 0) continue;
      for (const Edge& edge : graph[node]) predecessor.try_emplace(edge.node, Edge{node, edge.kind});
    }
    if (predecessor.empty()) return {};
    std::size_t first = predecessor.begin()->first;
    for (std::set<std::size_t> visited; visited.insert(first).second;) first = predecessor.at(first).node;
    constexpr std::array kNames{" ww>", " wr>", " rw>", " rt>"};
    std::string description;
    for (Edge step = predecessor.at(first);; step = predecessor.at(step.node)) {
      if (step.node < history_.size()) description.insert(0, Describe(step.node) + kNames.at(step.kind));
      if (step.node == first) return description;
    }
  }

  std::string Describe(std::size_t number) const {
    const ListTransaction& transaction = history_[number];
    std::ostringstream out;
    out << "\n    T" << number << " [" << transaction.called_ns / 1000 << " us, ";
    transaction.outcome == Outcome::kCommitted ? out << transaction.answered_ns / 1000 << " us]" : out << "?]";
    for (const auto& [verb, lists] :
         {std::pair(" reads ", &transaction.reads), std::pair(" appends ", &transaction.appends)}) {
      for (const auto& [name, elements] : *lists) {
        out << verb << name << " (";
        for (const std::uint64_t element : elements) out << ' ' << element;
        out << " )";
      }
    }
    return out.str();
  }

  const std::vector<ListTransaction>& history_;
  std::vector<std::size_t> answered_;
  std::map<std::string, List> lists_;
  Graph edges_;
};

}  // namespace

std::string FindAnomaly(const std::vector<ListTransaction>& history) {
  return DependencyGraph(history).Anomaly();
}

}  // namespace quorate::sim
