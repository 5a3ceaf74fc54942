// A fuzz target without libFuzzer, linked with the libraries as they are shipped: its seeds, what once crashed it, and
// changed seeds. They are the same in every run, so a failure comes again under a debugger.
//
//   x_fuzz COUNT FOLDER     so many changed inputs; FOLDER, if it is there, holds what once crashed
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

// Ends of ranges, as fixed numbers, as varints and as text.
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
    std::string input = Any();
    do Change(input);
    while (Below(2) == 0);
    return input;
  }

 private:
  std::size_t Below(std::size_t end) { return dice_() % end; }
  const std::string& Any() { return inputs_[Below(inputs_.size())]; }

  // Mostly in place: what shifts the rest seldom gets past the next length.
  void Change(std::string& input) {
    const std::size_t at = Below(input.size() + 1);
    const std::string piece = Piece(input[at]);
    const std::size_t replaced[] = {0, Below(16), input.size()};
    input.replace(at, Below(3) == 0 ? replaced[Below(std::size(replaced))] : piece.size(), piece);
  }

  std::string Piece(char old) {
    switch (Below(5)) {
      case 0:
        return {static_cast<char>(old ^ (1 << Below(8)))};
      case 1:
        return {static_cast<char>(old + Below(9) - 4)};
      case 2:
        return {static_cast<char>(Below(256))};
      case 3:
        return std::string(kBoundaryValues[Below(std::size(kBoundaryValues))]);
      default:
        const std::string& other = Any();
        const std::size_t from = Below(other.size() + 1);
        return other.substr(from, Below(std::size_t{2} << Below(10)));
    }
  }

  const std::vector<std::string> inputs_;
  std::mt19937_64 dice_;
};

void RunAll(int count, const std::filesystem::path& regressions) {
  std::vector<std::string> inputs = Seeds();
  CHECK(!inputs.empty());
  for (const std::string& input : inputs) Run(input);
  std::error_code none;
  for (const auto& entry : std::filesystem::directory_iterator(regressions, none)) {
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
  mallopt(M_PERTURB, 0xa5);  // memory that is new or freed holds nothing that could pass for a value
  quorate::fuzz::RunAll(std::stoi(argv[1]), argv[2]);
}
