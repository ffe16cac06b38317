"""Certificates: enable TLS on a server, and require a certificate from every client.

The lab provides a certificate authority (CA). The check follows the student's steps: it inspects the certificates,
then the server's flags, and finally connects both with and without a client certificate.
"""

import os
import subprocess

import engine
from engine import Mistake, events

HINTS = [
    "Creating a certificate takes two commands. `openssl req -newkey rsa:2048 -nodes -subj /CN=n1 -keyout server.key "
    "-out server.csr` generates a key and a signing request, and `openssl x509 -req -in server.csr -CA ca.crt -CAkey "
    "ca.key -CAcreateserial -out server.crt` signs the request.",
    "The server's certificate must include its IP address. Put `subjectAltName=IP:` followed by the address in a "
    "file, and pass `-extfile FILE` to `openssl x509`.",
    "Add --cert-file, --key-file, --trusted-ca-file and --client-cert-auth=true to n1.flags, and use https in both "
    "client URLs.",
    "Try it as a client: `ETCDCTL_ENDPOINTS=$URL etcdctl --cacert ca.crt --cert client.crt --key client.key endpoint "
    "health`",
]
#: The openssl arguments that create a self-signed CA.
CREATE_CA = (
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=lab-ca "
    "-addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt"
)
#: What `openssl x509 -checkip` prints if the certificate covers the address.
OPENSSL_ADDRESS_MATCHES = "does match"


def start(lab, rng):
    openssl = engine.program("openssl")
    address = f"127.0.0.{rng.randrange(10, 250)}"
    lab.create_members(["n1"])
    port = engine.free_ports(1)[0]
    lab.values.update(address=address, url=f"https://{address}:{port}")

    # The check uses its own copy of the CA's certificate, so it notices if the student replaces the CA.
    subprocess.run([openssl, *CREATE_CA.split()], cwd=lab.directory, check=True, capture_output=True)
    lab.write(".lab/ca.crt", lab.read("ca.crt"))
    lab.write(
        "answers.txt",
        "# If the server has --cert-file and --key-file, can a client without a certificate still read? "
        "yes or no\nprediction:\n",
    )


def check(lab):
    url = lab.values["url"]
    prediction = lab.yes_or_no("prediction")
    check_certificates_signed(lab)
    check_certificate_address(lab)
    check_server_flags(lab, url)
    check_client_access(lab, url)
    return f"""Only clients with a certificate signed by your CA can use {url}. You predicted `{prediction}`. With just
        --cert-file and --key-file, the server proves its own identity but lets any client read."""


def check_certificates_signed(lab):
    for name in ["server.crt", "server.key", "client.crt", "client.key"]:
        if not os.path.exists(lab.path(name)):
            raise Mistake(
                "no certificate", f"{name} doesn't exist yet. Run `labs hint` to see the commands that create it."
            )
    for name in ["server.crt", "client.crt"]:
        status, output = lab.run("openssl", "verify", "-CAfile", ".lab/ca.crt", name)
        if status != 0:
            raise Mistake(
                "not signed by the CA",
                f"""{name} either has expired or wasn't signed with this lab's ca.key, so the other side will reject it.
                Don't create a new CA, since the other clients all trust this one. openssl printed: {output.strip()}""",
                [".lab/ca.crt: subject", f"{name}: issuer <- must be the CA"],
            )


def check_certificate_address(lab):
    result = lab.run("openssl", "x509", "-in", "server.crt", "-noout", "-checkip", lab.values["address"])
    if OPENSSL_ADDRESS_MATCHES not in result.output:
        raise Mistake(
            "certificate without the address",
            f"""server.crt has no subjectAltName for {lab.values["address"]}, so clients will reject it. Many guides put
            the address in the common name (CN), but clients ignore that field. Sign server.csr again, and pass
            `-extfile` a file containing subjectAltName=IP:{lab.values["address"]}.""",
            [
                "server.crt: subject <- clients ignore this",
                f"server.crt: addresses <- must contain {lab.values['address']}",
            ],
        )


def check_server_flags(lab, url):
    """n1 must listen on and advertise the https URL, and be running with those flags."""
    settings = lab.settings("n1")
    if settings.get("listen-client-urls") != url:
        raise Mistake(
            "the server does not use https",
            f"""n1 must run with exactly --listen-client-urls={url}. Edit n1.flags and run `member restart`.""",
            [events.started().on("n1"), f"n1.flags: --listen-client-urls <- must be {url}"],
        )
    if settings.get("advertise-client-urls") != url:
        raise Mistake(
            "still advertising the old URL",
            f"""n1 listens on {url} but advertises a different URL, as `etcdctl member list` shows. Clients that get
            their endpoints from that list won't be able to connect. Set --advertise-client-urls={url} as well, and run
            `member restart`.""",
            ["n1.flags: --listen-client-urls <- n1 is here", "n1.flags: --advertise-client-urls <- clients look here"],
        )
    if not lab.is_running("n1"):
        raise Mistake(
            "a member is not running", f"n1 is not running. Start it with `member start`. {lab.quote_last_error('n1')}"
        )
    lab.check_restarted("n1")
    if "client-cert-auth" in settings and "trusted-ca-file" not in settings:
        raise Mistake(
            "no trusted CA",
            """n1 requires a client certificate but doesn't trust your CA, so it rejects every client, including yours.
            Add --trusted-ca-file=ca.crt to n1.flags and run `member restart`.""",
            [events.started().on("n1"), "n1.flags: --client-cert-auth <- but there is no --trusted-ca-file"],
        )


def check_client_access(lab, url):
    """A read must succeed with the client certificate, and fail without it."""
    client = ["etcdctl", "--cacert=ca.crt", "--command-timeout=3s"]
    certificate_flags = ["--cert=client.crt", "--key=client.key"]
    status, output = lab.run(*client, *certificate_flags, "get", "color", ETCDCTL_ENDPOINTS=url)
    if status != 0:
        raise Mistake("the client is rejected", f"With client.crt, etcdctl printed: {output.strip()[:300]}")
    if lab.run(*client, "get", "color", ETCDCTL_ENDPOINTS=url).succeeded:
        raise Mistake(
            "clients without a certificate are accepted",
            """The connection is encrypted, but anyone can still read and write every key. Set --trusted-ca-file=ca.crt
            so that the server only accepts certificates signed by that CA. Add --client-cert-auth=true as well, to make
            the intent explicit.""",
            [
                events.request("range", "color").with_remark("from `labs check`, with client.crt"),
                events.request("range", "color").with_remark("the same without a certificate"),
                events.named("request-completed").with_remark("so it can read everything"),
            ],
        )


LAB = engine.LocalLab(HINTS, start, check)
