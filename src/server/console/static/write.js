// Write carries out the change that one dialog makes to one entry, in any store.
//
// Each attempt is a compare-and-swap against the state that the user has seen. A failed attempt does not prove that
// nothing was written: a response can be lost, and a browser may send a request twice. So after a conflict or a lost
// response, Write reads the entry, and reports what it finds:
//  - The entry is as the user wants it. The write is done, no matter whose request did it.
//  - The entry is as the user has seen it. A lost request may still arrive, but only one attempt can succeed.
//  - The entry is in a third state. Write shows that state, and overwrites it only if the user ticks a box.
import {ApiError, isFailure, mayHaveHappened} from "./api.js";
import {input} from "./dialog.js";
import {h, note} from "./dom.js";
import {pretty} from "./format.js";

/** @typedef {import("./stores.js").Entry} Entry */

const UNKNOWN_OUTCOME = "The request was not confirmed, and the key cannot be read, so the outcome is unknown. It is safe to try again.";
const NOT_YET = "The request was not confirmed. The key is unchanged so far, but the request may still take effect. It is safe to try again.";

/**
 * Compares the values too, because another value may have the same version after the space was recreated or restored.
 * @param {Entry | null} one @param {Entry | null} other
 */
const isSame = (one, other) => one?.version === other?.version && one?.value === other?.value;

export class Write {
  /** Shows the stored value after a conflict. */
  element = h("div", {id: "conflict"});
  #store;
  #seen;
  /** @type {{key: string, stored: Entry | null, consent: HTMLInputElement} | undefined} */
  #conflict;
  #hasUnconfirmedAttempt = false;

  /** @param {import("./stores.js").Store} store @param {Entry | null} seen Null if the key is new. */
  constructor(store, seen) {
    this.#store = store;
    this.#seen = seen;
  }

  /** The entry that the write would replace, as the user has last seen it. */
  get stored() { return this.#conflict ? this.#conflict.stored : this.#seen; }
  get storedValue() { return this.stored?.value ?? ""; }

  /**
   * Writes `value`, or deletes the key if it is null. Returns a notice for the user, which is empty after a plain success.
   * @param {string} key @param {string | null} value
   */
  async attempt(key, value) {
    if (this.#conflict?.key !== key) {
      this.#conflict = undefined;
      this.element.replaceChildren();
    }

    const expected = this.#conflict?.consent.checked ? this.#conflict.stored : this.#seen;
    if (expected) {
      const stored = await this.#store.get(key).catch(error => {
        throw mayHaveHappened(error) && this.#hasUnconfirmedAttempt ? new ApiError(UNKNOWN_OUTCOME, "unconfirmed") : error;
      });
      if (!isSame(stored, expected)) return this.#resolve(key, value, stored);
    }

    try {
      if (value !== null) await (expected ? this.#store.update(expected, value) : this.#store.create(key, value));
      else if (expected) await this.#store.remove(expected);
      return "";
    } catch (error) {
      if (!isFailure(error, "conflict") && !mayHaveHappened(error)) throw error;
      return this.#recover(key, value, expected, /** @type {import("./api.js").ApiError} */ (error));
    }
  }

  /** @param {string} key @param {string | null} value @param {Entry | null} expected @param {import("./api.js").ApiError} error */
  async #recover(key, value, expected, error) {
    this.#hasUnconfirmedAttempt ||= error.mayHaveHappened;
    const stored = await this.#store.get(key).catch(() => {
      throw error.mayHaveHappened ? new ApiError(`${error.message} ${UNKNOWN_OUTCOME}`, "unconfirmed") : error;
    });
    if (!isSame(stored, expected)) return this.#resolve(key, value, stored);
    throw error.mayHaveHappened ? new ApiError(`${error.message} ${NOT_YET}`, "unconfirmed") : error;
  }

  /** Handles an entry that is not as expected. @param {string} key @param {string | null} value @param {Entry | null} stored */
  #resolve(key, value, stored) {
    if ((stored?.value ?? null) === value) {
      const state = stored ? "has your value" : "is deleted";
      return this.#hasUnconfirmedAttempt ? `A request was not confirmed, but the key ${state} now.` : `The key ${state} already.`;
    }

    const consent = input("overwrite", {type: "checkbox"});
    const choice = value === null ? "Delete this value" : stored ? "Replace this value with mine" : "Create it again, as a new key";
    const shown = stored?.value ? h("pre", {tabindex: 0}, pretty(stored.value)) : note(stored ? "The value is empty." : "The key does not exist.");
    this.#conflict = {key, stored, consent};
    this.element.replaceChildren(h("h3", {}, "Stored now"), shown, h("label", {class: "warning choice"}, consent, choice));

    const what = this.#seen ? "This key has changed since you opened it." : "This key exists already.";
    const doubt = this.#hasUnconfirmedAttempt ? " Your unconfirmed request may have caused or preceded that." : "";
    throw new Error(`${what}${doubt} To go on, tick the box.`);
  }
}
