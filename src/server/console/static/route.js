// The fragment of the URL holds the whole state of a view, as in #/data?space=eu&folder=app/. Its parameters are byte
// strings (bytes.js).
import {escapeUrl, fromText, toText, unescapeUrl} from "./bytes.js";
import {h} from "./dom.js";

/** @typedef {Record<string, string | undefined>} Parameters */

export class Route {
  /** @param {string} view @param {Parameters} parameters */
  constructor(view, parameters) {
    this.view = view;
    this.parameters = parameters;
  }

  static current() {
    const [view, query = ""] = location.hash.replace(/^#\/?/, "").split(/\?(.*)/);
    const pairs = query.split("&").map(pair => pair.split(/=(.*)/).map(unescapeUrl));
    return new Route(view || "overview", Object.fromEntries(pairs));
  }

  /** The name of the selected space. It is empty for the port's own space, and in the overview for all spaces. */
  get space() { return this.get("space").replace(/[^\w-]/g, "?"); }
  /** @param {string} name */
  get(name) { return this.parameters[name] ?? ""; }
  /** @param {string} name */
  text(name) { return toText(this.get(name)) ?? ""; }

  /** Returns this route with some parameters changed. An empty value removes a parameter. @param {Parameters} changes */
  with(changes) { return new Route(this.view, {...this.parameters, ...changes}); }
  /** Returns a route in the same space, without any other parameter. @param {string} view @param {Parameters} parameters */
  to(view, parameters = {}) { return new Route(view, {space: this.get("space"), ...parameters}); }

  get url() {
    const pairs = Object.entries(this.parameters).flatMap(([name, value]) => value ? [`${name}=${escapeUrl(value)}`] : []);
    return `#/${this.view}${pairs.length ? "?" : ""}${pairs.join("&")}`;
  }
  go() { location.hash = this.url; }
  /** @param {import("./dom.js").Child} content */
  link(content, current = false) { return h("a", {href: this.url, "aria-current": current && "true"}, content); }

  /**
   * Creates a form that sets parameters from text fields, and returns to the first page.
   * @param {string} action The label of the button.
   * @param {Record<string, string>} fields The label of each parameter.
   */
  form(action, fields) {
    /** @param {Event} event */
    const onsubmit = event => {
      event.preventDefault();
      const values = new FormData(/** @type {HTMLFormElement} */ (event.currentTarget));
      const edited = Object.keys(fields).filter(name => values.get(name) !== this.text(name));
      this.with({...Object.fromEntries(edited.map(name => [name, fromText(String(values.get(name)))])), after: ""}).go();
    };
    const inputs = Object.entries(fields).map(([name, label]) =>
      h("input", {name, value: this.text(name), placeholder: label, "aria-label": label, autocomplete: "off", spellcheck: "false"}));
    return h("form", {class: "bar", onsubmit}, ...inputs, h("button", {}, action));
  }

  /** Creates the links to the first page and the next one. @param {string | null} next The next value of `after`. */
  pager(next) {
    return h("p", {class: "bar"}, this.get("after") && this.with({after: ""}).link("First page"),
      next !== null && this.with({after: next}).link("Next page"));
  }

  /**
   * Returns one page of a list that the server sends whole, filtered by the parameter `search`, and the page's links.
   * @template T
   * @param {T[]} all
   * @param {(item: T) => string} nameOf
   * @returns {[T[], HTMLElement]}
   */
  page(all, nameOf, length = 50) {
    const search = this.text("search").toLowerCase(), start = Number(this.get("after")) || 0;
    const found = all.filter(item => nameOf(item).toLowerCase().includes(search));
    return [found.slice(start, start + length), this.pager(found.length > start + length ? String(start + length) : null)];
  }
}
