"""Debian's Chromium, driven by Selenium as a person would use it. It reaches only loopback."""

import os
import pathlib
import shutil

from selenium import webdriver
from selenium.common.exceptions import TimeoutException, WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

WAIT_S = 120
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--no-proxy-server",
         "--disable-dev-shm-usage", "--lang=en-US",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"]


def program(name):
    path = shutil.which(name)
    if path is None:
        raise RuntimeError(f"there is no {name}: apt install chromium chromium-driver")
    return path


class Browser(webdriver.Chrome):
    """A browser with an empty profile of its own. Use as a context manager."""

    def __init__(self, *flags):
        options = webdriver.ChromeOptions()
        options.binary_location = program("chromium")
        for flag in [*FLAGS, *flags, *(["--no-sandbox"] if os.geteuid() == 0 else [])]:
            options.add_argument(flag)
        options.add_experimental_option("prefs", {
            "credentials_enable_service": False, "profile.password_manager_leak_detection": False})
        options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
        super().__init__(service=Service(program("chromedriver")), options=options)
        self.look()

    def look(self, width=1200, height=800, dark=False):
        """Sets the size of the page and the colour scheme."""
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        self.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})

    def until(self, holds, what):
        """Returns the first true result of `holds()`. The page may be replaced meanwhile."""
        try:
            return WebDriverWait(self, WAIT_S, 0.05, [WebDriverException]).until(lambda _: holds())
        except TimeoutException:
            raise AssertionError(f"no {what} at {self.current_url}:\n{self.text()}") from None

    def texts(self, selector):
        """What each element of a CSS selector shows, with single spaces."""
        found = self.execute_script(
            "return [...document.querySelectorAll(arguments[0])]"
            ".map(each => each.innerText ?? each.textContent)", selector)
        return [" ".join(each.split()) for each in found]

    def text(self, selector="body"):
        return "\n".join(self.texts(selector))

    def sees(self, text, selector="body"):
        self.until(lambda: text in self.text(selector), repr(text))

    def _visible(self, path):
        return [each for each in self.find_elements(By.XPATH, path) if each.is_displayed()]

    def click(self, label, beside=None):
        """Clicks a button or link. `beside` is a text in its row of a table or list."""
        row = f'//*[self::tr or self::li][contains(., "{beside}")]' if beside else ""
        path = f'{row}//*[self::button or self::a or self::summary][normalize-space()="{label}"]'
        self.until(lambda: (found := self._visible(path)) and not found[-1].click(), repr(label))

    def follow(self, label, beside=None):
        """Clicks, and waits for the page that this loads."""
        self.execute_script("window.isOldPage = true")
        self.click(label, beside)
        self.until(lambda: self.execute_script(
            "return !window.isOldPage && document.readyState == 'complete'"), "new page")

    def fill(self, **values):
        """Types into the inputs of these names."""
        for name, value in values.items():
            field = self.until(lambda: self._visible(f'//input[@name="{name}"]'), name)[0]
            field.clear()
            field.send_keys(value)

    def overflows(self):
        """Whether the page scrolls sideways."""
        return self.execute_script(
            "const page = document.documentElement; return page.scrollWidth > page.clientWidth")

    def errors(self):
        """What has failed since the last call: scripts, requests, the content security policy."""
        return [entry["message"] for entry in self.get_log("browser")]

    def shoot(self, name):
        """Saves a screenshot, if CLOAKROOM_SCREENSHOTS names a folder."""
        if folder := os.environ.get("CLOAKROOM_SCREENSHOTS"):
            os.makedirs(folder, exist_ok=True)
            self.save_screenshot(str(pathlib.Path(folder, f"{name}.png")))
