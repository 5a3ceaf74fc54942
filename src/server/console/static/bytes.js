// Keys and values are arbitrary bytes. The console holds them as byte strings, which have one character from 0 to 255
// for each byte, as atob() returns them. These functions convert byte strings to and from text.

const SHOWN_CHARACTERS = 300;

/** @param {string} text */
export const fromText = text => Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join("");

/**
 * Returns the text that `bytes` encodes, or null if it is not UTF-8 or has control characters.
 * @param {string} bytes
 */
export function toText(bytes) {
  try {
    const decoder = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true});
    const text = decoder.decode(Uint8Array.from(bytes, byte => byte.charCodeAt(0)));
    return /[^\t\n\r\P{Cc}]/u.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** @param {string} byte */
const hexByte = byte => byte.charCodeAt(0).toString(16).padStart(2, "0");
/** Returns the bytes in hexadecimal, 16 on each line. @param {string} bytes */
export const toHex = bytes => Array.from(bytes, (byte, at) => hexByte(byte) + (at % 16 === 15 ? "\n" : " ")).join("").trim();

/** @param {string} hex */
export function fromHex(hex) {
  const digits = hex.replace(/\s/g, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error("Hexadecimal needs two digits for each byte.");
  return digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16)));
}

/**
 * Returns a short label: the text, or else 0x and the bytes in hexadecimal. Text that could be misread is quoted.
 * @param {string} bytes
 */
export function label(bytes) {
  let text = toText(bytes);
  if (text === null) text = "0x" + Array.from(bytes.slice(0, SHOWN_CHARACTERS), hexByte).join("");
  else if (/^(0x|\s|")|\s$|[\t\n\r\p{Cf}]/u.test(text)) {
    text = JSON.stringify(text).replace(/\p{Cf}/gu, invisible => `\\u{${invisible.codePointAt(0)?.toString(16)}}`);
  }
  return text.length > SHOWN_CHARACTERS ? text.slice(0, SHOWN_CHARACTERS) + "…" : text;
}

/** @param {string} bytes */
export const escapeUrl = bytes => bytes.replace(/[^\w./~-]/g, byte => "%" + hexByte(byte));
/** @param {string} text */
export const unescapeUrl = text =>
  fromText(text).replace(/%([0-9a-f]{2})/gi, (_, pair) => String.fromCharCode(parseInt(pair, 16)));
