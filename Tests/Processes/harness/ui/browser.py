"""browser.py: a headless Chromium that tests can drive, with real clicks and keys.

    with Browser() as browser:
        browser.open("file:///tmp/run.html")
        browser.click("#step")
        browser.wait_for("document.querySelector('.event-text').textContent.includes('leader')")

It speaks the DevTools protocol over two pipes: JSON messages that end with a zero byte. An exception in the page's own
code fails the next call.
"""

import base64
import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import tempfile
import time

#: How long to wait for a reply or a condition, in seconds.
PATIENCE = 120
#: The Shift key's bit in the modifiers of a DevTools input event.
SHIFT_MODIFIER = 8
#: The key codes that the browser needs for the default action of a key.
KEY_CODES = {
    "Enter": 13,
    "Tab": 9,
    "Escape": 27,
    " ": 32,
    "End": 35,
    "Home": 36,
    "ArrowLeft": 37,
    "ArrowRight": 39,
    "ArrowDown": 40,
}


class PageError(RuntimeError):
    pass


class Browser:
    def __init__(self, width=1440, height=900, host="localhost"):
        """The browser can only reach 127.0.0.1 and `host`."""
        self.profile = tempfile.mkdtemp(prefix="browser-")
        commands, self.to_browser = os.pipe()
        self.from_browser, replies = os.pipe()
        flags = [
            "--headless",
            "--remote-debugging-pipe",
            f"--user-data-dir={self.profile}",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-extensions",
            "--disable-crash-reporter",
            "--no-proxy-server",
            "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",
            f"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE {host}",
        ]
        # Chromium expects the pipes as descriptors 3 and 4, and must not inherit a preloaded sanitizer.
        self.process = subprocess.Popen(
            ["bash", "-c", 'exec chromium "$@" 3<&0 4>&1 </dev/null >/dev/null', "chromium", *flags, "about:blank"],
            stdin=commands,
            stdout=replies,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            env={**os.environ, "LD_PRELOAD": "", "XDG_CONFIG_HOME": self.profile},
        )
        os.close(commands)
        os.close(replies)
        self.number = 0  # the ID of the latest command
        self.unread = b""
        self.session = None
        self.errors = []
        self.requests = []
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Runtime", "Page", "Network"):
            self.call(f"{domain}.enable")
        self.resize(width, height)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.to_browser)
        os.close(self.from_browser)
        shutil.rmtree(self.profile, ignore_errors=True)

    def call(self, method, **parameters):
        """Sends a DevTools command and returns its result.

        Events that arrive first are recorded: the page's exceptions in `errors`, and the URLs it fetches in `requests`.
        """
        self.number += 1
        message = {
            "id": self.number,
            "method": method,
            "params": parameters,
            **({"sessionId": self.session} if self.session else {}),
        }
        os.write(self.to_browser, json.dumps(message).encode() + b"\0")
        while (reply := self.receive()).get("id") != self.number:
            if reply.get("method") == "Runtime.exceptionThrown":
                details = reply["params"]["exceptionDetails"]
                self.errors.append(details.get("exception", {}).get("description", details["text"]))
            elif reply.get("method") == "Network.requestWillBeSent":
                self.requests.append(reply["params"]["request"]["url"])
        if "error" in reply or self.errors:
            errors = self.errors
            self.errors = []
            raise PageError(f"{method}: {reply.get('error') or errors[0][:300]}")
        return reply["result"]

    def receive(self):
        """Reads the next DevTools message, which is either a reply or an event."""
        while b"\0" not in self.unread:
            readable, _, _ = select.select([self.from_browser], [], [], PATIENCE)
            more = os.read(self.from_browser, 1 << 20) if readable else b""
            if not more:
                raise PageError("Chromium does not reply. Is the package `chromium` installed?")
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        return json.loads(message)

    def evaluate(self, expression):
        """The value of a JavaScript expression. A promise is awaited."""
        reply = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in reply:
            raise PageError(f"{expression[:200]}: {reply['result'].get('description', '')[:300]}")
        return reply["result"].get("value")

    def wait_for(self, expression):
        deadline = time.monotonic() + PATIENCE
        while not (value := self.evaluate(expression)):
            if time.monotonic() > deadline:
                raise PageError(f"this did not become true: {expression}")
            time.sleep(0.02)
        return value

    def load(self, address, condition):
        """Loads a page from scratch, even if only the URL's fragment changed, and waits for a condition."""
        self.call("Page.navigate", url="about:blank")
        self.wait_for("location.href === 'about:blank'")
        self.call("Page.navigate", url=address)
        self.wait_for(condition)

    def open(self, address):
        """Loads a replay, and goes to its details."""
        self.load(address, "Boolean(window.viewer)")
        self.evaluate("viewer.change({ view: 'details' })")

    def texts(self, selector):
        return self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map((node) => node.textContent)")

    def text(self, selector):
        return "\n".join(self.texts(selector))

    def click(self, selector, shift=False):
        """Clicks with the mouse, so an element that is hidden or covered is an error."""
        center = self.evaluate(f"""(() => {{
            const node = document.querySelector({json.dumps(selector)});
            node.scrollIntoView({{ block: "nearest" }});
            const box = node.getBoundingClientRect(), x = box.x + box.width / 2, y = box.y + box.height / 2;
            return node.contains(document.elementFromPoint(x, y)) && {{ x, y }};
        }})()""")
        if not center:
            raise PageError(f"{selector} is not visible")
        for kind in ("mousePressed", "mouseReleased"):
            self.call(
                "Input.dispatchMouseEvent",
                type=kind,
                button="left",
                clickCount=1,
                modifiers=SHIFT_MODIFIER * shift,
                **center,
            )

    def press(self, key, shift=False):
        """Presses and releases a key, given as a character or a name from KEY_CODES."""
        text = {"text": "\r" if key == "Enter" else key} if len(key) == 1 or key == "Enter" else {}
        common = {"key": key, "modifiers": SHIFT_MODIFIER * shift, "windowsVirtualKeyCode": KEY_CODES.get(key, 0)}
        self.call("Input.dispatchKeyEvent", type="keyDown", **common, **text)
        self.call("Input.dispatchKeyEvent", type="keyUp", **common)

    def type(self, text):
        self.call("Input.insertText", text=text)

    def choose(self, selector, value):
        """Chooses an option of a menu."""
        self.evaluate(f"""{{ const menu = document.querySelector({json.dumps(selector)});
            menu.value = {json.dumps(value)}; menu.dispatchEvent(new Event("change")); }}""")

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def screenshot(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot")["data"]))

    def keep_screenshot(self, name):
        """Saves a screenshot if ETCD_PICTURES names a directory."""
        if directory := os.environ.get("ETCD_PICTURES"):
            self.screenshot(os.path.join(directory, f"{name}.png"))

    def reset(self):
        """Leaves the page, and forgets its errors and requests, so that the next test can use the same browser."""
        with contextlib.suppress(PageError):
            self.load("about:blank", "true")
        self.errors = []
        self.requests = []
        self.call("Emulation.setEmulatedMedia", media="", features=[])
