"""probes.py: checks a container's health at the URLs given in its manifest.

    startup     until it succeeds once, the others wait. If that takes too long, the container is restarted
    readiness   while it fails, the pod is not ready. etcd's is /readyz, which needs a leader
    liveness    if it fails several times in a row, the container is restarted. etcd's is /livez, which doesn't need a
                leader, because a restart wouldn't bring the other members back

The real kubelet waits ten seconds before the first probe. Ours starts immediately, but allows the same total time.

READ NEXT  reports.py
"""

import http.client
import ssl
import threading
import time
import urllib.request

#: How soon we repeat a failed startup or readiness probe, regardless of its period.
RETRY_SECONDS = 0.25
MIN_PERIOD_SECONDS = 1

UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
UNVERIFIED.check_hostname = False
UNVERIFIED.verify_mode = ssl.CERT_NONE  # as in the real kubelet
CLIENT = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=UNVERIFIED))


def succeeds(probe):
    try:
        with CLIENT.open(probe.url, timeout=probe.timeout_seconds):
            return True
    except (OSError, ValueError, http.client.HTTPException):
        return False


class Prober:
    """Probes one process until it exits. Sets `failure` to the reason if the process should be restarted."""

    def __init__(self, probes, process):
        self.probes = probes
        self.process = process
        self.is_ready = False
        self.failure = None
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        """Waits for the startup probe, then checks liveness in another thread and readiness in this one."""
        if "startup" in self.probes:
            self.wait_for_startup(self.probes["startup"])
        if "liveness" in self.probes:
            threading.Thread(target=self.check_liveness, args=[self.probes["liveness"]], daemon=True).start()
        if "readiness" in self.probes:
            self.check_readiness(self.probes["readiness"])
        else:
            self.is_ready = self.should_probe()

    def wait_for_startup(self, probe):
        allowed_seconds = probe.initial_delay_seconds + probe.period_seconds * probe.failure_threshold
        deadline = time.monotonic() + allowed_seconds
        while self.should_probe() and not succeeds(probe):
            if time.monotonic() > deadline:
                self.failure = f"its startup probe {probe.url} has never succeeded"
            time.sleep(RETRY_SECONDS)

    def check_readiness(self, probe):
        period = max(probe.period_seconds, MIN_PERIOD_SECONDS)
        while self.should_probe():
            self.is_ready = succeeds(probe)
            time.sleep(period if self.is_ready else RETRY_SECONDS)

    def check_liveness(self, probe):
        failures = 0
        while self.should_probe():
            failures = 0 if succeeds(probe) else failures + 1
            if failures >= max(probe.failure_threshold, 1):
                self.failure = f"its liveness probe {probe.url} has failed {failures} times"
            time.sleep(max(probe.period_seconds, MIN_PERIOD_SECONDS))

    def should_probe(self):
        """Whether to keep probing: the process is still running, and we haven't asked for a restart."""
        return self.process.returncode is None and not self.failure
