"""Uses the web console in Chromium as a person would. With QUORATE_SCREENSHOTS=FOLDER, the tests also save screenshots."""
import json
import os
import pathlib
import shutil
import sys

from chromium import Page
from harness.cluster import wait_for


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
            "{ const found = Array.from((document.querySelector('dialog[open]') ?? document).querySelectorAll('a, button'))"
            f".find(control => control.textContent === {json.dumps(label)}); found?.focus(); Boolean(found) }}"))
        self.press("Enter")

    def fill(self, **fields):
        for name, value in fields.items():
            wait_for(f"the field {name}", lambda: self.run(
                f"{{ const found = (document.querySelector('dialog[open]') ?? document).querySelector('[name={name}], input#{name}');"
                "found?.focus(); found?.select(); found === document.activeElement }"))
            self.call("Input.insertText", text=value)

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
        """Checks that every control has a name, and that the view fits a phone. Returns what a screen reader is given there."""
        self.save_screenshot(name)
        self.call("Emulation.setDeviceMetricsOverride", width=360, height=2000, deviceScaleFactor=1, mobile=True)
        self.settle()
        assert self.run("document.documentElement.scrollWidth") <= 360, f"{name} scrolls sideways"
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
