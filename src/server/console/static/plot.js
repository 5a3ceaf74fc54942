// Plots series that have one value per second.
import {h, styled} from "./dom.js";
import {duration} from "./format.js";

const WIDTH = 560, HEIGHT = 150, LEFT = 54, RIGHT = 8, TOP = 8, BOTTOM = 22;

/** @param {string} tag @param {import("./dom.js").Attributes} attributes @param {...import("./dom.js").Child} children */
const svg = (tag, attributes, ...children) =>
  h(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, ...children);

/** Returns a round number that is at least `value`. @param {number} value */
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 6, 10].map(factor => factor * unit).find(round => round >= value) ?? value;
}

/**
 * @param {string} title
 * @param {Record<string, (number | null)[]>} series One or two. A value is null where nothing was measured.
 * @param {number} digits The number of decimals in labels.
 */
export function plot(title, series, digits = 0) {
  const lines = Object.entries(series), length = lines[0][1].length;
  const number = (/** @type {number} */ value) => value.toLocaleString("en-US", {maximumFractionDigits: digits});
  const maxOf = (/** @type {(number | null)[]} */ values) => Math.max(0, ...values.map(Number));
  const top = roundUp(Math.max(digits ? 0.02 : 2, ...lines.map(([, values]) => maxOf(values))));
  const x = (/** @type {number} */ at) => (LEFT + (WIDTH - LEFT - RIGHT) * (length < 2 ? 1 : at / (length - 1))).toFixed(1);
  const y = (/** @type {number} */ value) => (HEIGHT - BOTTOM - (HEIGHT - TOP - BOTTOM) * value / top).toFixed(1);

  const spoken = lines.map(([name, values]) =>
    `${name}: last ${number(values.findLast(value => value !== null) ?? 0)}, at most ${number(maxOf(values))}`);
  const grid = [0, top / 2, top].flatMap(value => [
    svg("line", {x1: LEFT, x2: WIDTH - RIGHT, y1: y(value), y2: y(value)}),
    svg("text", {x: LEFT - 6, y: y(value), dy: 4, "text-anchor": "end"}, number(value)),
  ]);
  const paths = lines.map(([, values], which) => svg("path", {class: `line${which}`, d: values.map((value, at) =>
    value === null ? "" : `${at && values[at - 1] !== null ? "L" : "M"}${x(at)},${y(value)}h1`).join("")}));
  const legend = lines.length > 1 ? lines.flatMap(([name], which) => [" ", styled(`line${which}`, name)]) : [];
  return h("section", {}, h("h2", {}, title, ...legend),
    svg("svg", {role: "img", viewBox: `0 0 ${WIDTH} ${HEIGHT}`, "aria-label": `${spoken.join("; ")} in the last ${duration(length)}`},
      ...grid, svg("text", {x: LEFT, y: HEIGHT - 5}, length > 1 && `${duration(length)} ago`),
      svg("text", {x: WIDTH - RIGHT, y: HEIGHT - 5, "text-anchor": "end"}, "now"), ...paths));
}
