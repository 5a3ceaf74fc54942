#!/usr/bin/env python3
"""Tests which faults tools/mutants finds in a source, and that the mutated source keeps its line numbers."""
import re
import unittest

from harness.mutants import mutations
from harness.suite import run

SOURCE = """
namespace quorate {
constexpr int kLimit = 1 + 1;
int Count::Add(const std::vector<int>& more, int most) {
  CHECK(most > 0) << "a limit";  // if (most < 1) return 0;
  if (more.empty() || most < count_) return 0;
  for (const int one : more) count_ += one;
  RETURN_IF_ERROR(Save(count_ + 1));
  auto later = [this] { seen_ = true; };
  if (const Entry* found = Find(most)) found->Drop();
  while (const Entry* next = Next()) Take(next);
  const bool full = count_ >= most;
  return std::max(last_.Next(), full ? last_ : first_);
}
std::string Describe(int a) { return a < 1 ? "none" : "some"; }
}  // namespace quorate
"""


def changes(text):
    return {fault.change for fault in mutations.Source("wal/count.cc", text).find()}


class MutationsTest(unittest.TestCase):
    def test_each_kind_of_fault_is_found_except_in_checks_and_descriptions(self):
        self.assertEqual(changes(SOURCE), {
            "more.empty() => false", "most < count_ => false", "most < count_ => most <= count_", "more.empty() || most < count_ => true",
            "left out: count_ += one;",
            "left out: RETURN_IF_ERROR(Save(count_ + 1));", "error passed over: Save(count_ + 1)", "count_ + 1 => 0",
            "left out: seen_ = true;", "true => false in seen_ = true",
            "if (const Entry* found = Find(most)) => false", "left out: found->Drop();",
            "left out: Take(next);", "count_ >= most => count_ > most",
            "std::max(last_.Next(), full ? last_ : first_) => last_.Next()", "std::max(last_.Next(), full ? last_ : first_) => full ? last_ : first_",
            "last_.Next() => last_", "full => true", "full => false",
        })

    def test_mutated_source_keeps_its_lines_and_has_a_switch_for_each_fault(self):
        faults = dict(enumerate(mutations.Source("wal/count.cc", SOURCE).find(), 1))
        mutated = mutations.inject(SOURCE, faults)
        lines = mutated.text.split("#line 1\n")[1].splitlines()
        self.assertEqual(len(lines), len(SOURCE.splitlines()))
        self.assertEqual({int(number) for number in re.findall(r"On\((\d+)\)", mutated.text)}, set(faults))
        for line, first, last, number in mutated.spans:
            self.assertIn(lines[line - 1][first - 1:last - 1], faults[number].around(number))
        for opening, closing in ("()", "{}"):
            self.assertEqual(mutated.text.count(opening), mutated.text.count(closing))

    def test_a_name_survives_edits_elsewhere(self):
        self.assertEqual(changes(SOURCE), changes("// a new line\n" + SOURCE.replace("count_ += one", "count_  +=  one")))

    def test_tests_have_no_faults(self):
        self.assertEqual(mutations.Source("wal/count_test.cc", SOURCE).find(), [])


if __name__ == "__main__":
    run([getattr(MutationsTest(), name) for name in unittest.defaultTestLoader.getTestCaseNames(MutationsTest)])
