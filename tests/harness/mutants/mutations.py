"""Finds the places in a C++ source where a small fault can be injected, and rewrites the source with each fault behind a switch.

The parser relies on the project's formatting. A binary operator has spaces around it, and a template bracket has none. A function body's
brace follows a space, and an initializer's brace does not. A wrong guess fails to compile, and tools/mutants then drops that fault.
"""
from __future__ import annotations

import dataclasses
import re

SWITCH = "base/mutant_switch.h"
NO_WARNINGS = "#pragma GCC system_header"  # This works because every source is included by a unit (tools/compile_units).
ON = "::quorate::mutants::On({number})"

LEXEME = re.compile(r"""//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<![0-9])'(?:\\.|[^'\\\n])+'""", re.DOTALL)
DIRECTIVE = re.compile(r"^[ \t]*#(?:[^\n]*\\\n)*[^\n]*", re.MULTILINE)
TOKEN = re.compile(r"""[A-Za-z_]\w*|[0-9][\w.']*|"[^"]*"|<=>|<<=|>>=|\.\.\.|::|->|<<|>>|[<>=!+\-*/%&|^]=|&&|\|\||\+\+|--|\S""")
DECLARATION = re.compile(r"(?:const|static|auto|typename|constexpr|thread_local)\b|"
                         r"[\w:]+(?:<.*>)?(?:::\w+)*\s*[*&]*\s+[*&]*\w+\s*(?:[=;({\[]|$)")

# Operators, from the lowest precedence to the highest.
OPERATORS = ["= += -= *= /= %= |= &= ^= <<= >>= ? :", "||", "&&", "| ^ &", "== !=", "< <= > >=", "<< >>", "+ -", "* / %"]
LEVELS = {word: level for level, words in enumerate(OPERATORS) for word in words.split()}
BOUNDARY_SHIFTS = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
NEGATIONS = {"==": "!=", "!=": "=="}
OPENING, CLOSING = ("(", "[", "{"), (")", "]", "}")

# These statements and functions get no faults. They only log, print, assert, tune performance, or compute the explorer's state hash.
SILENT = re.compile(r"(?:ASSIGN_OR_RETURN|D?CHECK\w*|Log[A-Z]\w*|QUORATE_\w+|static_cast<void>|assert)\s*\(|"
                    r".*(?:\bQUORATE_BUG|(?:\.|->)(?:reserve|shrink_to_fit)|\bh\.Add)\(")
NOT_BEHAVIOUR = re.compile(r"Inspect|Describe|ToString|ToText|Invariant|Fingerprint|Print|Dump|operator|Explain")
NOT_PRODUCT = re.compile(r"_test\.cc$|_testing\.|_test_util\.|_under_test\.|_fixture\.|_suite\.|/testing/|/fake_|/engine_memory/|"
                         r"invariants\.cc$|inspect(?:ion)?\.|/hash\.h$")


@dataclasses.dataclass(frozen=True)
class Fault:
    """One mutation. `prefix` and `suffix` wrap the text from `start` to `end`, and the switch selects the original or the changed code."""

    file: str  # Relative to src/.
    line: int
    function: str
    change: str  # A description. With `file` and `function` it forms the fault's name, which edits elsewhere do not change.
    start: int
    end: int
    prefix: str
    suffix: str

    @property
    def name(self) -> str:
        return f"{self.file} {self.function}: {self.change}"

    def around(self, number: int) -> tuple[str, str]:
        return self.prefix.replace("{number}", str(number)), self.suffix.replace("{number}", str(number))


@dataclasses.dataclass(frozen=True)
class Token:
    text: str
    start: int
    end: int
    spaced: bool  # Whether the token has whitespace on both sides.


def is_product(file: str) -> bool:
    return not NOT_PRODUCT.search("/" + file)


def _blank(text: str) -> str:
    return re.sub(r"[^\n]", " ", text)


class Source:
    """Walks the functions, statements and expressions of one file, and collects the possible faults."""

    def __init__(self, file: str, text: str) -> None:
        self.file, self.text = file, text
        self.code = LEXEME.sub(lambda m: _blank(m[0]) if m[0].startswith("/") else m[0], text)  # without comments
        mask = LEXEME.sub(lambda m: _blank(m[0]) if m[0].startswith("/") else '"' + "x" * (len(m[0]) - 2) + '"', text)
        self.mask = DIRECTIVE.sub(lambda m: _blank(m[0]), mask)
        self.tokens = [Token(m[0], m.start(), m.end(), mask[m.start() - 1:m.start()].isspace() and mask[m.end():m.end() + 1].isspace())
                       for m in TOKEN.finditer(self.mask)]
        self.pair: dict[int, int] = {}
        opened: list[int] = []
        for at, token in enumerate(self.tokens):
            if token.text in OPENING:
                opened.append(at)
            elif token.text in CLOSING and opened:
                self.pair[at] = opened.pop()
                self.pair[self.pair[at]] = at
        self.function = ""
        self.faults: list[Fault] = []

    def find(self) -> list[Fault]:
        if is_product(self.file) and not [t for at, t in enumerate(self.tokens) if t.text in OPENING + CLOSING and at not in self.pair]:
            self._scope(0, len(self.tokens))
        return self.faults

    # ---- token lookup

    def _is(self, at: int, *texts: str) -> bool:
        return 0 <= at < len(self.tokens) and self.tokens[at].text in texts

    def _code(self, begin: int, end: int) -> str:
        """Returns the source of the tokens [begin, end) as one line."""
        return " ".join(self.code[self.tokens[begin].start:self.tokens[end - 1].end].split()) if begin < end else ""

    def _until(self, at: int, end: int, *texts: str) -> int:
        """Returns the index of the first token from `at` on that is in `texts` and outside brackets, or `end` if there is none."""
        while at < end and self.tokens[at].text not in texts:
            at = self.pair[at] + 1 if self.tokens[at].text in OPENING else at + 1
        return min(at, end)

    def _follows_space(self, at: int) -> bool:
        return self.mask[self.tokens[at].start - 1:self.tokens[at].start].isspace()

    def _level(self, at: int) -> int | None:
        return LEVELS.get(self.tokens[at].text) if self.tokens[at].spaced else None

    def _operand_range(self, at: int, begin: int, end: int, level: int) -> tuple[int, int]:
        """Returns the token range of the operator at `at` with its operands, which extend over operators of higher precedence than `level`."""
        def stops(here: int) -> bool:
            found = self._level(here)
            return self._is(here, ",", ";", "return") or (found is not None and found <= level)
        left = at - 1
        while left >= begin and not stops(left) and not self._is(left, *OPENING):
            left = self.pair[left] - 1 if self._is(left, *CLOSING) else left - 1
        right = at + 1
        while right < end and not stops(right) and not self._is(right, *CLOSING):
            right = self.pair[right] + 1 if self._is(right, *OPENING) else right + 1
        return left + 1, right

    # ---- the faults

    def _add(self, begin: int, end: int, change: str, prefix: str, suffix: str) -> None:
        if begin < end:
            start, stop = self.tokens[begin].start, self.tokens[end - 1].end
            self.faults.append(Fault(self.file, self.text.count("\n", 0, start) + 1, self.function, change, start, stop, prefix, suffix))

    def _replace(self, begin: int, end: int, by: str) -> None:
        self._add(begin, end, f"{_short(self._code(begin, end))} => {_short(by)}", f"({ON} ? ({by}) : (", "))")

    def _force(self, begin: int, end: int, value: bool) -> None:
        """Adds a fault that still evaluates the condition, but forces its result to `value`."""
        if begin >= end or re.search(r"QUORATE_BUG|^true$|^false$", self._code(begin, end)):
            return
        change = f"{_short(self._code(begin, end))} => {'true' if value else 'false'}"
        self._add(begin, end, change, "(static_cast<bool>(", f") || {ON})" if value else f") && !{ON})")

    def _omit(self, begin: int, end: int) -> None:
        self._add(begin, end, f"left out: {_short(self._code(begin, end))}", f"{{ if (!{ON}) {{ ", " } }")

    # ---- the walk

    def _scope(self, at: int, end: int) -> None:
        """Walks the declarations of a namespace or a class."""
        while at < end:
            while self._is(at, "public", "private", "protected") and self._is(at + 1, ":"):
                at += 2
            brace = at
            while brace < end and not self._is(brace, ";") and not (self._is(brace, "{") and self._follows_space(brace)):
                brace = self.pair[brace] + 1 if self._is(brace, *OPENING) else brace + 1
            if brace >= end or self._is(brace, ";"):
                at = brace + 1
                continue
            head = [token.text for token in self.tokens[at:brace]]
            close = self.pair[brace]
            call = self._until(at, brace, "(")
            if "=" in head and call == brace or "enum" in head[:2]:
                pass  # a constant
            elif call == brace:
                self._scope(brace + 1, close)
            elif not {"constexpr", "consteval"} & set(head) and not self._is(self._until(at, call, "="), "="):
                name = re.search(r"[\w:~]*$", self._code(at, call))
                self.function = name[0] if name else ""
                if not NOT_BEHAVIOUR.search(self.function):
                    self._block(brace + 1, close, False)
            at = close + 1

    def _block(self, at: int, end: int, switch: bool) -> None:
        first = at
        while at < end:
            after = self._statement(at, end)
            if self._is(at, "return", "continue", "break") and after == at + 2 and at != first and not switch:
                self._omit(at, after)
            at = after

    def _statement(self, at: int, end: int) -> int:
        """Walks one statement, and returns the index at which the next one begins."""
        word = self.tokens[at].text
        if word == "{":
            self._block(at + 1, self.pair[at], False)
            return self.pair[at] + 1
        if word in ("if", "for", "while", "switch"):
            return self._controlled(at, end)
        if word == "do":
            at = self._statement(at + 1, end)
            self._condition(at + 2, self.pair[at + 1], True)
            return self.pair[at + 1] + 2
        if word in ("case", "default"):
            return self._until(at, end, ":") + 1
        if word == "try":
            return at + 1
        if word == "catch":
            return self.pair[at + 1] + 1
        stop = self._until(at, end, ";")
        code = self._code(at, stop)
        if word in ("using", "static_assert", "typedef", "struct", "class", "enum", "constexpr", "goto", "throw") or SILENT.match(code):
            return stop + 1
        if word == "return":
            self._expression(at + 1, stop, False)
            return stop + 1
        self._expression(at, stop, False)
        if word not in ("break", "continue", ";") and not DECLARATION.match(code):
            self._omit(at, stop + 1)
            if word == "RETURN_IF_ERROR":
                inner = self._code(at + 2, stop - 1)
                self._add(at, stop + 1, f"error passed over: {_short(inner)}", f"{{ if ({ON}) {{ static_cast<void>({inner}); }} else {{ ", " } }")
        return stop + 1

    def _controlled(self, at: int, end: int) -> int:
        word, opening = self.tokens[at].text, at + 1
        constant = self._is(opening, "constexpr")
        opening += constant
        close = self.pair[opening]
        seeded = re.search(r"(?<!!)QUORATE_BUG", self._code(opening + 1, close))  # Such code runs only in the `bugs` preset.
        known = len(self.faults)
        if word in ("if", "while"):
            if not constant:
                self._condition(opening + 1, close, word == "while")
        else:
            self._expression(opening + 1, close, False)
        if word == "switch" and self._is(close + 1, "{"):
            self._block(close + 2, self.pair[close + 1], True)
            after = self.pair[close + 1] + 1
        else:
            after = self._statement(close + 1, end)
        if seeded:
            del self.faults[known:]
        if word == "if" and self._is(after, "else"):
            after = self._statement(after + 1, end)
        return after

    def _condition(self, at: int, end: int, loop: bool) -> None:
        parts = [at]
        while (stop := self._until(parts[-1], end, ";")) < end:
            self._expression(parts[-1], stop, False)
            parts.append(stop + 1)
        at = parts[-1]
        if DECLARATION.match(self._code(at, end)):
            given = self._until(at, end, "=")
            self._expression(given + 1, end, False)
            if given < end and len(parts) == 1 and not loop:
                name = self.tokens[given - 1].text
                self._add(end - 1, end, f"if ({_short(self._code(at, end))}) => false", "", f"; static_cast<bool>({name}) && !{ON}")
            return
        self._expression(at, end, True)
        levels = {self.tokens[i].text for i in range(at, end) if self._level(i) in (1, 2)}
        if "&&" in levels or not levels:
            self._force(at, end, False)
        if "||" in levels or not levels and not loop:
            self._force(at, end, True)

    def _expression(self, begin: int, end: int, condition: bool) -> None:
        at = begin
        while at < end:
            if self._is(at, "{") and self._follows_space(at) and (self._is(at - 1, ")", "]", ">", "&", "*") or self.tokens[at - 1].text[0].isalpha()
                                                                  and not self._is(at - 1, "return")):
                self._block(at + 1, self.pair[at], False)  # The body of a lambda.
                at = self.pair[at]
            else:
                self._operator(at, begin, end, condition)
            at += 1

    def _operator(self, at: int, begin: int, end: int, condition: bool) -> None:
        word, level = self.tokens[at].text, self._level(at)
        if level is not None and (word in BOUNDARY_SHIFTS or word in NEGATIONS and not condition):
            left, right = self._operand_range(at, begin, end, level - 1)
            if word in NEGATIONS and self._is(right, "?"):
                return  # The case for "?" below covers this condition.
            self._replace(left, right, f"{self._code(left, at)} {BOUNDARY_SHIFTS.get(word) or NEGATIONS[word]} {self._code(at + 1, right)}")
        elif level in (1, 2) and not self._is(at - 1, "...") and not self._is(at + 1, "..."):
            left, right = self._operand_range(at, begin, end, level)
            self._force(at + 1, right, word == "&&")
            if not self._is(left - 1, word):
                self._force(left, at, word == "&&")
        elif word == "?" and level is not None:
            left, _ = self._operand_range(at, begin, end, 0)
            self._force(left, at, True)
            self._force(left, at, False)
        elif word == "1" and self._is(at - 1, "+", "-") and self.tokens[at - 1].spaced and not self._is(at + 1, "<<"):
            left = self._operand_range(at, begin, end, 7)[0]
            where = self._code(max(self._operand_range(at - 1, begin, end, 6)[0], begin), at)
            self._add(left, at + 1, f"{_short(where)} 1 => 0", f"({ON} ? 0 : ", ")")
        elif word in ("true", "false") and not (condition and end - begin == 1):
            other = "false" if word == "true" else "true"
            around = self._code(max(begin, at - 6), min(end, at + 3))
            self._add(at, at + 1, f"{word} => {other} in {_short(around)}", f"({ON} ? {other} : ", ")")
        elif word in ("Next", "Previous") and self._is(at - 1, ".", "->") and self._is(at + 1, "(") and self.pair[at + 1] == at + 2:
            left = at - 1
            while left >= begin and not self._follows_space(left) and not self._is(left - 1, "!", "*", "-", *OPENING):
                left = self.pair[left - 1] if self._is(left - 1, *CLOSING) else left - 1
            self._replace(left, at + 3, self._code(left, at - 1))
        elif word in ("max", "min", "exchange") and self._is(at - 1, "::") and self._is(at - 2, "std"):
            self._pick(at, begin, end)

    def _pick(self, at: int, begin: int, end: int) -> None:
        """Adds faults that replace std::max(a, b) or std::min(a, b) with either argument, and std::exchange(a, b) with a."""
        opening = self._until(at, end, "(")
        if opening >= end:
            return
        comma, close = self._until(opening + 1, self.pair[opening], ","), self.pair[opening]
        if comma < close:
            self._replace(at - 2, close + 1, self._code(opening + 1, comma))
            if not self._is(at, "exchange"):
                self._replace(at - 2, close + 1, self._code(comma + 1, close))


def _short(code: str) -> str:
    return code if len(code) <= 100 else f"{code[:70]} ... {code[-25:]}"


@dataclasses.dataclass(frozen=True)
class MutatedSource:
    text: str
    spans: list[tuple[int, int, int, int]]  # (line, first column, end column, fault number). Maps compiler errors to faults.


def inject(text: str, faults: dict[int, Fault]) -> MutatedSource:
    """Returns the source with each of `faults` behind the switch, under its number. Line numbers do not change."""
    inserts: list[tuple[int, int, int, int, int, str]] = []  # (position, suffixes first, wider span outside, order, fault number, text)
    for order, (number, fault) in enumerate(faults.items()):
        prefix, suffix = fault.around(number)
        inserts.append((fault.start, 1, -fault.end, order, number, prefix))
        inserts.append((fault.end, 0, -fault.start, -order, number, suffix))
    out: list[str] = [f'#include "{SWITCH}"\n{NO_WARNINGS}\n#line 1\n']
    spans: list[tuple[int, int, int, int]] = []
    at, line, column = 0, 1, 1
    for place, _, _, _, number, insert in sorted(inserts, key=lambda one: one[:4]):
        between = text[at:place]
        line += between.count("\n")
        column = len(between) - between.rfind("\n") if "\n" in between else column + len(between)
        out += [between, insert]
        spans.append((line, column, column + len(insert), number))
        column += len(insert)
        at = place
    out.append(text[at:])
    return MutatedSource("".join(out), spans)
