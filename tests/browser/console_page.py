"""Uses the web console in Chromium as a person would. With QUORATE_SCREENSHOTS=FOLDER, the tests also save screenshots."""
import json
import os
import pathlib
import shutil
import sys

from chromium import Page
from harness.cluster import wait_for

# Wraps fetch(), so that a test can hold or lose the console's next write. Reads always pass, unless `readsFail` is set.
FAULTY_NETWORK = """{
  window.realFetch ??= fetch;
  window.network = {fault: %s, readsFail: false};
  window.fetch = async (path, options) => {
    const isWrite = /kv.txn$|znodes.(create|set|delete)$|locks.break$/.test(path) || /"method":"(PUT|DELETE)"/.test(options.body);
    const fault = isWrite ? network.fault : network.readsFail && "lose request";
    if (isWrite) network.fault = "";
    if (fault === "hold") await new Promise(release => { network.release = release; });
    if (fault === "lose request") throw new TypeError("Failed to fetch");
    if (fault === "send twice") await realFetch(path, options);
    const response = await realFetch(path, options);
    if (fault === "proxy error") return new Response("Gateway Timeout", {status: 504});
    if (fault === "lose response and reads") network.readsFail = true;
    if (fault && fault.startsWith("lose response")) throw new TypeError("Failed to fetch");
    return response;
  };
}"""
TOP_DIALOG = "(Array.from(document.querySelectorAll('dialog[open]')).at(-1) ?? document)"


class ConsolePage(Page):
    def __init__(self, url):
        super().__init__(url, width=1280, height=860)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind:
            print("---- the page", self.text("body"), *self.errors, sep="\n", file=sys.stderr)
        self.close()

    def open(self, fragment):
        self.run(f"location.hash = {json.dumps(fragment)}")
        self.settle()
        self.wait_until_loaded()

    def load(self, method, **parameters):
        """Sends a command that loads a page, and waits for that page."""
        self.events.clear()
        self.call(method, **parameters)
        self.wait_for("Page.loadEventFired")

    def log_out(self):
        """The button reloads the page, so no script may run until the new page has loaded."""
        assert self.run("document.getElementById('logout').checkVisibility()")
        self.load("Runtime.evaluate", expression="setTimeout(() => document.getElementById('logout').click())")
        self.shows("Overview", "#views")

    def refresh(self):
        """Updates the view now, which saves the wait for its timer."""
        self.run("dispatchEvent(new Event('changed'))")

    def disturb_next_write(self, fault):
        self.run(FAULTY_NETWORK % json.dumps(fault))

    def wait_until_loaded(self):
        """The previous view stays on the screen while the next one loads."""
        wait_for("the view to load", lambda: self.run("!document.querySelector('#view[aria-busy=true]')"))

    def text(self, selector="main"):
        return self.run(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''")

    def shows(self, text, selector="main"):
        wait_for(f"{text!r} in {selector}", lambda: text in self.text(selector))

    def rows(self, table):
        return self.run(f"Array.from(document.querySelectorAll('table[aria-label={json.dumps(table)}] tbody tr'),"
                        "row => Array.from(row.cells, cell => cell.textContent))")

    def lists(self, table, names):
        wait_for(f"{names[:5]} in {table}", lambda: [row[0] for row in self.rows(table)] == names)

    def activate(self, label):
        """Focuses the link or button with this label, in the dialog if one is open, and presses Enter."""
        self.wait_until_loaded()
        wait_for(f"the control {label}", lambda: self.run(
            f"{{ const found = Array.from({TOP_DIALOG}.querySelectorAll('a, button:enabled'))"
            f".find(control => control.textContent === {json.dumps(label)}); found?.focus(); Boolean(found) }}"))
        self.press("Enter")

    def fill(self, **fields):
        for name, value in fields.items():
            wait_for(f"the field {name}", lambda: self.run(
                f"{{ const found = {TOP_DIALOG}.querySelector('[name={name}], input#{name}');"
                "found?.focus(); found?.select(); found === document.activeElement }"))
            self.call("Input.insertText", text=value)

    def value_of(self, name):
        return self.run(f"{TOP_DIALOG}.querySelector('[name={name}]').value")

    def tick(self, name):
        self.run(f"{TOP_DIALOG}.querySelector('[name={name}]').click()")

    def choose(self, name, option):
        """Fires the events of a person's choice, in the browser's order."""
        self.run(f"{{ const list = {TOP_DIALOG}.querySelector('[name={name}]'); list.value = {json.dumps(option)};"
                 "for (const kind of ['input', 'change']) list.dispatchEvent(new Event(kind, {bubbles: true})); }")

    def dialogs(self):
        return self.run("document.querySelectorAll('dialog[open]').length")

    def wait_for_dialogs(self, count):
        wait_for(f"{count} open dialogs", lambda: self.dialogs() == count)

    def discard_dialog(self):
        self.press("Escape")
        self.activate("Discard")
        self.wait_for_dialogs(0)

    def log_in(self, opener="Log in", **fields):
        before = self.dialogs()
        self.activate(opener)
        self.wait_for_dialogs(before + 1)
        self.fill(**fields)
        self.press("Enter")
        self.wait_for_dialogs(before)

    def press(self, key):
        """Returns the label of the element that has the focus afterwards."""
        code, text = {"Tab": (9, ""), "Enter": (13, "\r"), "Escape": (27, "")}[key]
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code, text=text)
        # A closed dialog leaves the page a frame later. Until then, its fields would be found before those of a new one.
        wait_for("closed dialogs to go", lambda: self.run("!document.querySelector('dialog:not([open])')"))
        return self.run("document.activeElement.ariaLabel || document.activeElement.textContent")

    def read_aloud(self):
        """Returns the role and name of everything that a screen reader is given."""
        nodes = self.call("Accessibility.getFullAXTree")["nodes"]
        return [(node["role"]["value"], node.get("name", {}).get("value", "")) for node in nodes if not node["ignored"]]

    def set_dark(self, dark):
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def save_screenshot(self, name):
        if folder := os.environ.get("QUORATE_SCREENSHOTS"):
            pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
            self.screenshot(pathlib.Path(folder) / f"{name}.png")

    def check_view(self, name):
        """Checks that every control has a name, and that the view fits each width. Returns what a screen reader is given on a phone."""
        self.save_screenshot(name)
        too_wide = "Array.from(document.querySelectorAll('html, section, dialog')).some(one => one.scrollWidth > one.clientWidth)"
        for width in (1280, 900):
            self.call("Emulation.setDeviceMetricsOverride", width=width, height=860, deviceScaleFactor=1, mobile=False)
            self.settle()
            assert not self.run(too_wide), f"{name} scrolls sideways at {width} pixels"
        self.save_screenshot(f"{name}-900")
        self.call("Emulation.setDeviceMetricsOverride", width=360, height=2000, deviceScaleFactor=1, mobile=True)
        self.settle()
        assert self.run("document.documentElement.scrollWidth") <= 360 and not self.run(too_wide), f"{name} scrolls sideways on a phone"
        spoken = self.read_aloud()
        assert all(label for role, label in spoken if role in ("button", "link", "textbox", "combobox", "table", "heading")), spoken
        self.save_screenshot(f"{name}-phone")
        self.call("Emulation.setDeviceMetricsOverride", width=1280, height=860, deviceScaleFactor=1, mobile=False)
        return spoken

    def script_errors(self):
        """Chromium also logs each response with an error status, which the console handles."""
        return [error for error in self.errors if not error.startswith("Failed to load resource")]


def require_chromium():
    if shutil.which("chromium") is None:
        print("skipped: there is no chromium (tools/install-packages browser)")
        sys.exit(77)
