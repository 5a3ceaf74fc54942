// Formats numbers, durations and values for people.
import {toHex, toText} from "./bytes.js";

/** @typedef {string | number | undefined} Numeric The JSON gateway writes 64-bit numbers as strings, and omits zero. */

/** @param {Numeric} number */
export const count = number => Number(number ?? 0).toLocaleString("en-US");
/** @param {Numeric} id */
export const hexId = id => BigInt(id ?? 0).toString(16);

/** Returns a local time with its offset from UTC, in the form that `quorate undo --to` takes. @param {Numeric} unixMs */
export function time(unixMs) {
  const ms = Number(unixMs ?? 0), minutesAhead = -Math.round(new Date(ms).getTimezoneOffset());
  const local = new Date(ms + minutesAhead * 60_000);
  if (Number.isNaN(local.getTime())) return "never";
  const offset = new Date(Math.abs(minutesAhead) * 60_000).toISOString().slice(11, 16);
  return local.toISOString().replace("Z", (minutesAhead < 0 ? "-" : "+") + offset);
}

/** @param {Numeric} bytes */
export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let number = Number(bytes ?? 0), unit = 0;
  for (; number >= 1024 && unit < units.length - 1; ++unit) number /= 1024;
  return `${unit ? number.toFixed(1) : number} ${units[unit]}`;
}

/** @param {Numeric} time @param {number} perSecond The units of `time` in one second. */
export function duration(time, perSecond = 1) {
  const s = Math.max(0, Math.floor(Number(time ?? 0) / perSecond));
  const d = Math.floor(s / 86400), h = Math.floor(s / 3600) % 24, m = Math.floor(s / 60) % 60;
  return d ? `${d} d ${h} h` : h ? `${h} h ${m} min` : m ? `${m} min` : `${s} s`;
}

/**
 * Indents JSON without converting it, which would round large numbers and drop repeated fields.
 * @param {string} json
 */
function indent(json) {
  const INDENT_MAX = 40;
  let depth = 0;
  const newLine = () => "\n" + "  ".repeat(Math.min(depth, INDENT_MAX));
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|\s+/g, token => {
    if (token === "{" || token === "[") return ++depth, token + newLine();
    if (token === "}" || token === "]") return --depth, newLine() + token;
    if (token === ",") return token + newLine();
    return token === ":" ? ": " : token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

/** Returns the type of a value as JSON, or null if it is not valid JSON. @param {string} bytes */
export function jsonType(bytes) {
  try {
    return typeof JSON.parse(toText(bytes) ?? "");
  } catch {
    return null;
  }
}

/** Returns a value as text, or in hexadecimal. @param {string} bytes */
export const plain = bytes => toText(bytes) ?? toHex(bytes);

/** Returns a value as indented JSON, as text, or in hexadecimal. @param {string} bytes */
export const pretty = bytes => jsonType(bytes) === "object" ? indent(plain(bytes)) : plain(bytes);
