"""The browser's part of the script `page`. The argument is the network port of machine a."""
import os
import subprocess
import sys

from selenium import webdriver
from selenium.webdriver.support.wait import WebDriverWait

options = webdriver.ChromeOptions()
for flag in ("headless", "no-sandbox", "disable-gpu", "disable-background-networking",
             "no-proxy-server", "host-resolver-rules=MAP rebound.example 127.0.0.1"):
    options.add_argument("--" + flag)  # no-sandbox: the lab runs as root
browser = webdriver.Chrome(options=options)


def value(expression):
    return browser.execute_script("return " + expression)


def eventually(expression):
    WebDriverWait(browser, 120).until(lambda _: value(expression), expression)


def shows(selector, text):
    eventually(f"document.querySelector({selector!r}).innerText.includes({text!r})")


def fits(name, width=1150, scheme="light"):
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", dict(
        width=width, height=1000 if width > 600 else 1900, deviceScaleFactor=1, mobile=False))
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", dict(
        features=[dict(name="prefers-color-scheme", value=scheme)]))
    assert value("document.documentElement.scrollWidth") <= width, name
    if directory := os.environ.get("TANIST_SCREENSHOTS"):
        browser.save_screenshot(f"{directory}/{name}.png")
    return value("getComputedStyle(document.body).backgroundColor")


print("names are text, and a command quotes them")
browser.get("http://localhost:7480")
shows("h1", "<img src=x onerror=alert(1)>.db")
shows("#events", "<img/src=x>';id;' is connecting")
shows("#findings", r"""'<img/src=x>'\'';id;'\'''""")
assert value("document.images.length") == 0
fits("markup", 360)

print("every node of a healthy cluster says so, and names the primary")
for machine in "wba":
    browser.get(f"http://{machine}:7480")
    shows("#findings", "All is well")
    shows("#facts", "a\n\nA quorum of the voters elected it")
    shows("#members", f"{machine} (this node)")
    fits(machine)

print("a click changes the span of the plots")
browser.find_element("xpath", "//button[.='1 min']").click()
shows("#plots", "1 min ago")
eventually("(box => box.width > 100 && box.height > 0)(document.querySelector('.line').getBBox())")
assert fits("primary") != fits("phone", 360, "dark")
assert not (errors := browser.get_log("browser")), errors

print("the page of a lost node says that it is old; its successor says what to do")
subprocess.run(["ip", "link", "set", sys.argv[1], "down"], check=True)
shows("#findings", "does not answer")
fits("lost")
browser.get("http://b:7480")
browser.get_log("browser")  # the requests that a did not answer
shows("#events", "b is elected")
shows("#findings", "tanist members remove /srv/app.db a")
fits("successor", scheme="dark")
assert not (errors := browser.get_log("browser")), errors

print("a web site that points its name at 127.0.0.1 reads nothing")
browser.get("http://rebound.example:7480/status")
shows("body", "answers only to localhost")
browser.quit()
