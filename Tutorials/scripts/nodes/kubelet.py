"""kubelet.py: a simplified kubelet that keeps one process running for each file in /etc/kubernetes/manifests.

The real kubelet needs a container runtime and images. This one follows the same rules for static pods:

    a manifest appears            start its command (container.py)
    it changes or disappears      stop the process, and start the new command
    the process exits             restart it, with exponential backoff
    a probe fails too often       stop the process (probes.py)
    a manifest cannot be used     run nothing for it, and say why in the log, which `journalctl -u kubelet` shows

Its delays are shorter than the real one's, to save students from waiting. It notices a change immediately instead of
within 20 seconds, kills a process 2 seconds after asking it to stop instead of 30, and backs off for at most 16 seconds
instead of 5 minutes.

READ NEXT  manifest.py
"""

import hashlib
import json
import os
import re
import secrets
import subprocess
import time

import container
import reports
from cluster import identify, write_atomically
from manifest import Invalid, Manifest
from probes import Prober

LOG = "/var/log/kubelet.log"
#: How long a process has to exit after SIGTERM.
GRACE_SECONDS = 2
FIRST_BACKOFF_SECONDS = 0.5
MAX_BACKOFF_SECONDS = 16
#: A process that ran for this long is restarted without any backoff.
STABLE_SECONDS = 60
POLL_SECONDS = 0.2
#: The real crictl shows this many hex digits of a container's ID.
CONTAINER_ID_DIGITS = 13

#: How much of the end of a log we search for the reason that a process exited.
LOG_TAIL_CHARACTERS = 100_000
MAX_REASON_CHARACTERS = 300
#: The line that Go etcd and Kubernetes print right after complaining about a flag. Our server does the same.
USAGE_HEADING = "Usage:"
#: An error in etcd's JSON log format.
JSON_ERROR = re.compile(r'\{"level":"(fatal|panic|error)".*\}$')
#: An error in plain text, or in Kubernetes' klog format, where a line starts with F (fatal) or E (error) and the date.
TEXT_ERROR = re.compile(r'(?:[Ee]rror: |F\d{4} .*?\] |E\d{4} .*"command failed" err=)(?P<reason>.*)')


def digest(manifests):
    return hashlib.sha256(json.dumps(manifests).encode()).hexdigest()


def exit_reason(log):
    """Returns the log line that's most likely to explain why the process exited."""
    lines = [line for line in log[-LOG_TAIL_CHARACTERS:].splitlines() if line.strip()]

    # A bad flag is reported just before the usage text.
    for line, next_line in zip(lines, lines[1:]):
        if next_line == USAGE_HEADING:
            return line

    # Otherwise take the last error, or failing that, the last line.
    for line in reversed(lines):
        if JSON_ERROR.match(line):
            entry = json.loads(line)
            return ": ".join(str(entry[name]) for name in ("msg", "error") if name in entry)
        if error := TEXT_ERROR.match(line):
            return error["reason"].strip('"').replace('\\"', '"')
    return lines[-1][:MAX_REASON_CHARACTERS] if lines else "it printed nothing"


class Pod:
    """One manifest, and the process that runs for it."""

    def __init__(self, kubelet, file, text, manifest):
        self.node = kubelet.node
        self.write_log = kubelet.write_log
        self.file = file
        self.text = text
        self.manifest = manifest
        self.log = self.node.path(f"/var/log/pods/kube-system_{manifest.name}-{self.node.name}/{manifest.name}/0.log")
        self.process = None
        self.prober = None
        self.id = None  # The container ID, which changes with each start.
        self.problem = None  # Why the last process exited or couldn't start.
        self.was_stopped = False  # Whether the last process exited cleanly or by a signal from outside.
        self.starts = 0
        self.started = 0  # The Unix time of the last start.
        self.backoff = 0  # In seconds.
        self.next_start = 0  # On the monotonic clock.

    def keep_running(self):
        """Starts the process once its backoff has passed, stops it if a probe has failed, and notices its exit."""
        if not self.process:
            if time.monotonic() >= self.next_start:
                self.start()
        elif self.prober.failure:
            self.stop()
            self.note_failure(f"was stopped, because {self.prober.failure}")
        elif (status := self.process.poll()) is not None:
            self.process = None
            reason = exit_reason(self.node.read(self.log))
            if status > 0:
                self.note_failure(f"has ended with status {status}: {reason}")
            else:
                self.note_failure("was stopped", was_stopped=True)

    def start(self):
        self.id = secrets.token_hex()[:CONTAINER_ID_DIGITS]
        self.starts += 1
        self.started = time.time()
        try:
            self.log.parent.mkdir(parents=True, exist_ok=True)
            if self.log.exists():
                self.log.replace(self.log.with_name("previous.log"))
            with open(self.log, "ab") as log:
                self.process = container.start(self.node, self.manifest, log)
        except (Invalid, OSError, ValueError) as error:
            self.note_failure(f"cannot start: {error}")
            return
        self.prober = Prober(self.manifest.probes, self.process)
        self.write_log(f"{self.manifest.name} starts, from {self.file}")

    def note_failure(self, what, was_stopped=False):
        """Logs why the process isn't running, and schedules its restart with exponential backoff."""
        self.was_stopped = was_stopped
        self.problem = f"{self.manifest.name} {what}"
        if time.time() - self.started >= STABLE_SECONDS:
            self.backoff = 0
        elif self.backoff == 0:
            self.backoff = FIRST_BACKOFF_SECONDS
        else:
            self.backoff = min(2 * self.backoff, MAX_BACKOFF_SECONDS)
        self.next_start = time.monotonic() + self.backoff
        self.write_log(self.problem)

    def stop(self):
        if self.process:
            self.process.terminate()
            try:
                self.process.wait(GRACE_SECONDS)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        self.process = None

    def status(self):
        """Returns the status to publish. `problem` says why the last process exited, even once a new one is running."""
        return {
            "id": self.id,
            "file": self.file,
            "process": identify(self.process.pid) if self.process else None,
            "starts": self.starts,
            "ready": bool(self.process and self.prober.is_ready),
            "started": self.started,
            "problem": self.problem,
            "was_stopped": self.was_stopped,
            "log": str(self.log),
        }


class Kubelet:
    def __init__(self, node):
        self.node = node
        self.pods = {}
        self.manifests = None
        self.published = None

    def run(self):
        reports.start(self)
        try:
            while True:
                manifests = self.node.manifests()
                if manifests != self.manifests:
                    self.sync_pods(manifests)
                for pod in self.pods.values():
                    pod.keep_running()
                self.publish()
                time.sleep(POLL_SECONDS)
        finally:
            for pod in self.pods.values():
                if pod.process and pod.manifest.name != "etcd":
                    pod.process.kill()  # All its state is in etcd, so it needs no graceful shutdown.
                pod.stop()

    def parse_pods(self, manifests):
        """Returns a new Pod for each usable manifest, by pod name, and logs why any others are ignored."""
        desired_pods = {}
        for file, text in manifests.items():
            try:
                manifest = Manifest(text)
                if manifest.name in desired_pods:
                    raise Invalid(f"{desired_pods[manifest.name].file} describes the pod {manifest.name}, too")
                desired_pods[manifest.name] = Pod(self, file, text, manifest)
            except Invalid as error:
                self.write_log(f"{file} is ignored: {error}")
        return desired_pods

    def sync_pods(self, manifests):
        """Keeps the pods whose manifests are unchanged and stops the rest. `run` then starts the new ones."""
        desired_pods = self.parse_pods(manifests)
        for name, pod in self.pods.items():
            if name in desired_pods and desired_pods[name].text == pod.text:
                pod.file = desired_pods[name].file
                desired_pods[name] = pod
            else:
                self.write_log(f"{name} stops, because {pod.file} has changed or is gone")
                pod.stop()
        self.pods = desired_pods
        self.manifests = manifests

    def publish(self):
        """Writes the status file for `crictl` and the labs. The digest tells them whether we've seen a change yet."""
        status = {
            "kubelet": identify(os.getpid()),
            "manifests": digest(self.manifests),
            "pods": {name: pod.status() for name, pod in self.pods.items()},
        }
        if status != self.published:
            write_atomically(self.node.status_file, json.dumps(status))
            self.published = status

    def write_log(self, message):
        self.node.path(LOG).parent.mkdir(parents=True, exist_ok=True)
        with open(self.node.path(LOG), "a", encoding="utf-8") as log:
            log.write(f"{time.strftime('%H:%M:%S')} {self.node.name} kubelet: {message}\n")
