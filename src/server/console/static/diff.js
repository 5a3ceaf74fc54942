// Compares two texts line by line, using their longest common subsequence.
import {h} from "./dom.js";

// If the changed parts need a larger table, all their lines are shown as removed and added.
const TABLE_CELLS_MAX = 4_000_000;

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

/** @param {string} oldText @param {string} newText */
export function diff(oldText, newText) {
  const old = oldText.split("\n"), fresh = newText.split("\n"), shorter = Math.min(old.length, fresh.length);
  let head = 0, tail = 0;
  while (head < shorter && old[head] === fresh[head]) ++head;
  while (head + tail < shorter && old.at(-1 - tail) === fresh.at(-1 - tail)) ++tail;
  const same = (/** @type {string[]} */ lines) => lines.map(line => [" ", line]);
  const lines = [
    ...same(old.slice(0, head)), ...compare(old.slice(head, old.length - tail), fresh.slice(head, fresh.length - tail)),
    ...same(old.slice(old.length - tail)),
  ];
  // One element holds each run of lines with the same sign.
  const result = h("pre", {id: "diff", tabindex: 0});
  let run = "";
  lines.forEach(([sign, line], at) => {
    run += `${sign} ${line}\n`;
    if (lines[at + 1]?.[0] === sign) return;
    result.append(h(sign === "+" ? "ins" : sign === "-" ? "del" : "span", {}, run));
    run = "";
  });
  return result;
}
