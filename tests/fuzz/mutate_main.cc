// Runs a fuzz target without libFuzzer, linked with the production libraries. It runs the seeds, the saved crash
// inputs, and mutated seeds. The mutations are deterministic, so a failure reproduces in a debugger.
//
// Usage: x_fuzz COUNT FOLDER
//
// COUNT is the number of mutated inputs. FOLDER holds the saved crash inputs, and need not exist.
#include <malloc.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <random>
#include <utility>

#include "fuzz/target.h"

namespace quorate::fuzz {
namespace {

using namespace std::string_view_literals;

// Boundary values as fixed-width integers, varints and text.
constexpr std::string_view kBoundaryValues[] = {"\0"sv,
                                                "\x7f",
                                                "\x80",
                                                "\xff",
                                                "\0\0\0\0"sv,
                                                "\xff\xff\xff\x7f",
                                                "\xff\xff\xff\xff",
                                                "\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
                                                "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
                                                "-1",
                                                "18446744073709551616",
                                                "\r\n"};

class Mutator {
 public:
  explicit Mutator(std::vector<std::string> inputs) : inputs_(std::move(inputs)) {}

  std::string Next() {
    std::string input = RandomInput();
    do Mutate(input);
    while (RandomBelow(2) == 0);
    return input;
  }

 private:
  std::size_t RandomBelow(std::size_t end) { return random_() % end; }
  const std::string& RandomInput() { return inputs_[RandomBelow(inputs_.size())]; }

  // Most mutations keep the length, because an input with shifted bytes rarely passes the next length check.
  void Mutate(std::string& input) {
    const std::size_t at = RandomBelow(input.size() + 1);
    const std::string chunk = RandomChunk(input[at]);
    const std::size_t replaced[] = {0, RandomBelow(16), input.size()};
    input.replace(at, RandomBelow(3) == 0 ? replaced[RandomBelow(std::size(replaced))] : chunk.size(), chunk);
  }

  std::string RandomChunk(char old) {
    switch (RandomBelow(5)) {
      case 0:
        return {static_cast<char>(old ^ (1 << RandomBelow(8)))};
      case 1:
        return {static_cast<char>(old + RandomBelow(9) - 4)};
      case 2:
        return {static_cast<char>(RandomBelow(256))};
      case 3:
        return std::string(kBoundaryValues[RandomBelow(std::size(kBoundaryValues))]);
      default:
        const std::string& other = RandomInput();
        const std::size_t from = RandomBelow(other.size() + 1);
        return other.substr(from, RandomBelow(std::size_t{2} << RandomBelow(10)));
    }
  }

  const std::vector<std::string> inputs_;
  std::mt19937_64 random_;
};

void RunAll(int count, const std::filesystem::path& regressions) {
  std::vector<std::string> inputs = Seeds();
  CHECK(!inputs.empty());
  for (const std::string& input : inputs) Run(input);
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(regressions, ignored)) {
    std::ifstream file(entry.path(), std::ios::binary);
    Run(std::string(std::istreambuf_iterator<char>(file), {}));
  }
  Mutator mutator(std::move(inputs));
  for (int i = 0; i < count; ++i) Run(mutator.Next());
}

}  // namespace
}  // namespace quorate::fuzz

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: " << argv[0] << " COUNT FOLDER\n";
    return 2;
  }
  mallopt(M_PERTURB, 0xa5);  // Fill new and freed memory with garbage, to expose invalid reads.
  quorate::fuzz::RunAll(std::stoi(argv[1]), argv[2]);
}
