// Compares two values line by line, using their longest common subsequence. Most unchanged text is left out, so that
// the changes are in sight.
import {toHex, toText} from "./bytes.js";
import {h} from "./dom.js";
import {count, jsonType, plain, pretty} from "./format.js";

/** @typedef {{sign: string, lines: string[]}} Run Consecutive lines that are removed (-), added (+) or unchanged (a space). */

// If the changed parts need a larger table, all their lines are shown as removed and added.
const TABLE_CELLS_MAX = 4_000_000;
const CONTEXT_LINES = 3, CONTEXT_CHARACTERS = 60;

/** @param {string[]} old @param {string[]} fresh @returns {[string, string][]} Pairs of a sign and a line. */
function compare(old, fresh) {
  const width = fresh.length + 1, fits = (old.length + 1) * width <= TABLE_CELLS_MAX;
  const table = new Uint32Array(fits ? (old.length + 1) * width : 0);
  const common = (/** @type {number} */ i, /** @type {number} */ j) => table[i * width + j] ?? 0;
  for (let i = old.length - 1; fits && i >= 0; --i) {
    for (let j = fresh.length - 1; j >= 0; --j) {
      table[i * width + j] = old[i] === fresh[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  /** @type {[string, string][]} */
  const lines = [];
  for (let i = 0, j = 0; i < old.length || j < fresh.length;) {
    if (old[i] === fresh[j]) lines.push([" ", old[i++]]), ++j;
    else if (j === fresh.length || (i < old.length && common(i + 1, j) >= common(i, j + 1))) lines.push(["-", old[i++]]);
    else lines.push(["+", fresh[j++]]);
  }
  return lines;
}

/**
 * Returns the lengths of the common start and the common end, which do not overlap.
 * @param {string[]} old @param {string[]} fresh
 */
function commonEnds(old, fresh) {
  const shorter = Math.min(old.length, fresh.length);
  let head = 0, tail = 0;
  while (head < shorter && old[head] === fresh[head]) ++head;
  while (head + tail < shorter && old.at(-1 - tail) === fresh.at(-1 - tail)) ++tail;
  return [head, tail];
}

/** @param {string} oldText @param {string} newText */
function findRuns(oldText, newText) {
  const [old, fresh] = [oldText, newText].map(text => text ? text.split("\n") : []), [head, tail] = commonEnds(old, fresh);
  const same = (/** @type {string[]} */ lines) => lines.map(line => [" ", line]);
  const lines = [
    ...same(old.slice(0, head)), ...compare(old.slice(head, old.length - tail), fresh.slice(head, fresh.length - tail)),
    ...same(old.slice(old.length - tail)),
  ];

  /** @type {Run[]} */
  const runs = [];
  for (const [sign, line] of lines) {
    if (runs.at(-1)?.sign !== sign) runs.push({sign, lines: []});
    runs.at(-1)?.lines.push(line);
  }
  return runs;
}

/** Cuts the long unchanged start and end off each line that was replaced by one other line. @param {Run} removed @param {Run} added */
function shortenReplacedLines(removed, added) {
  removed.lines.forEach((line, at) => {
    const pair = [[...line], [...added.lines[at]]];
    const [head, tail] = commonEnds(pair[0], pair[1]).map(length => length > 2 * CONTEXT_CHARACTERS ? length - CONTEXT_CHARACTERS : 0);
    [removed.lines[at], added.lines[at]] = pair.map(characters =>
      (head ? "…" : "") + characters.slice(head, characters.length - tail).join("") + (tail ? "…" : ""));
  });
}

/** @param {string} sign @param {string[]} lines */
const signed = (sign, lines) => lines.map(line => `${sign} ${line}\n`).join("");

/** Shows only the unchanged lines that are near a change. @param {string[]} lines @param {boolean} isFirst @param {boolean} isLast */
function context(lines, isFirst, isLast) {
  const short = lines.map(line => line.length > 2 * CONTEXT_CHARACTERS ? line.slice(0, CONTEXT_CHARACTERS) + "…" : line);
  const head = isFirst ? 0 : CONTEXT_LINES, tail = isLast ? 0 : CONTEXT_LINES, hidden = lines.length - head - tail;
  if (hidden < 2) return h("span", {}, signed(" ", short));
  return h("span", {}, signed(" ", short.slice(0, head)), h("span", {class: "soft"}, `  ⋯ ${count(hidden)} unchanged lines\n`),
    signed(" ", short.slice(lines.length - tail)));
}

/** Chooses one notation for both values. JSON is indented, unless that would hide the change. @param {string} before @param {string} after */
function notationOf(before, after) {
  if (toText(before) === null || toText(after) === null) return toHex;
  const indents = jsonType(before) === "object" && jsonType(after) === "object" && pretty(before) !== pretty(after);
  return indents ? pretty : plain;
}

/** @param {string} before @param {string} after Both are byte strings. */
export function diffValues(before, after) {
  const show = notationOf(before, after), runs = findRuns(show(before), show(after));
  runs.forEach((run, at) => {
    const next = runs[at + 1];
    if (run.sign === "-" && next?.sign === "+" && next.lines.length === run.lines.length) shortenReplacedLines(run, next);
  });

  const result = h("pre", {id: "diff", tabindex: 0});
  const total = (/** @type {string} */ sign) => runs.reduce((sum, run) => run.sign === sign ? sum + run.lines.length : sum, 0);
  result.append(h("span", {class: "soft"}, `Lines removed: ${count(total("-"))}. Lines added: ${count(total("+"))}.\n`));
  runs.forEach(({sign, lines}, at) => {
    result.append(sign === " " ? context(lines, at === 0, at === runs.length - 1) : h(sign === "+" ? "ins" : "del", {}, signed(sign, lines)));
  });
  return result;
}
