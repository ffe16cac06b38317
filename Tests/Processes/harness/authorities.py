"""authorities.py: describes certificates of any shape, and has the `openssl` command create them on first use.

    member = leaf(intermediate(root()), extendedKeyUsage="serverAuth")
    member.path, member.key_path

Keyword arguments are extensions, in OpenSSL's configuration syntax. None removes a default one. For a fixed set of
ordinary certificates, see certificates.sh.
"""

import itertools
import subprocess
from functools import cached_property
from pathlib import Path

from harness.servers import work_directory

RSA = "rsa:2048"
_numbers = itertools.count(1000)


def curve(name):
    return f"ec -pkeyopt ec_paramgen_curve:{name}"


def openssl(*words):
    done = subprocess.run(["openssl", *map(str, words)], capture_output=True, text=True, cwd=work_directory())
    assert done.returncode == 0, f"openssl {words}:\n{done.stderr}"


class Certificate:
    """A certificate and its key. It's self-signed if it has no issuer.

    `key` is an algorithm for `openssl req -newkey`, or another certificate whose key to share. `signing` has further
    options for that command. With `is_expired`, the certificate is only valid during the second in which it's created.
    """

    def __init__(self, issuer, *, name=None, serial=None, key=None, is_expired=False, signing="", **extensions):
        self.number = next(_numbers)
        self.issuer = issuer
        self.name = name or f"certificate-{self.number}"
        self.serial = serial or self.number
        self.key = key or curve("P-256")
        self.is_expired = is_expired
        self.signing = signing.split()
        self.extensions = "".join(f"{extension}={value}\n" for extension, value in extensions.items() if value)

    @property
    def chain(self):
        """This certificate and its issuers, up to the root."""
        return [self, *(self.issuer.chain if self.issuer else [])]

    @property
    def key_path(self):
        return self.key.key_path if isinstance(self.key, Certificate) else self.path.with_suffix(".key")

    @cached_property
    def path(self):
        path = Path(work_directory(), f"{self.number}.pem")
        configuration = path.with_suffix(".cnf")
        configuration.write_text(f"[req]\ndistinguished_name=req\nx509_extensions=wanted\n[wanted]\n{self.extensions}")
        is_shared = isinstance(self.key, Certificate)
        key_path = self.key.key_path if is_shared else path.with_suffix(".key")
        key = ["-key", key_path] if is_shared else ["-newkey", *self.key.split(), "-nodes", "-keyout", key_path]
        signer = ["-CA", self.issuer.path, "-CAkey", self.issuer.key_path] if self.issuer else []
        options = ["-set_serial", self.serial, *signer, *self.signing, "-out", path]
        request = ["req", "-new", "-config", configuration, "-subj", f"/CN={self.name}", *key]
        if not self.is_expired:
            openssl(*request, "-x509", *options)
            return path

        # `req` can't create an expired certificate on its own.
        openssl(*request, "-out", path.with_suffix(".csr"))
        options += ["-days", 0, "-extfile", configuration, "-extensions", "wanted"]
        openssl("x509", "-req", "-in", path.with_suffix(".csr"), *([] if signer else ["-key", key_path]), *options)
        return path

    def revoke(self, *serials):
        """Returns the path of a DER revocation list from this CA. It's version 2, which etcd 3.7 requires."""
        path = Path(work_directory(), f"{next(_numbers)}.crl")
        index, number, configuration = (path.with_suffix(suffix) for suffix in (".index", ".number", ".cnf"))
        index.write_text("".join(f"R\t490101000000Z\t200101000000Z\t{n:04X}\tunknown\t/CN={n}\n" for n in serials))
        number.write_text("01\n")
        configuration.write_text(
            f"[ca]\ndefault_ca=it\n[it]\ndatabase={index}\ncrlnumber={number}\ndefault_md=sha256\n"
        )
        signer = ["-cert", self.path, "-keyfile", self.key_path]
        openssl("ca", "-config", configuration, *signer, "-gencrl", "-crldays", 2, "-out", path.with_suffix(".pem"))
        openssl("crl", "-in", path.with_suffix(".pem"), "-outform", "DER", "-out", path)
        return path


def intermediate(issuer, **options):
    defaults = {"basicConstraints": "critical,CA:TRUE", "keyUsage": "keyCertSign,cRLSign"}
    return Certificate(issuer, **defaults | options)


def root(**options):
    return intermediate(None, **options)


def leaf(issuer, **options):
    """A certificate that a server or client at 127.0.0.1 can use."""
    defaults = {"subjectAltName": "IP:127.0.0.1", "extendedKeyUsage": "serverAuth,clientAuth"}
    return Certificate(issuer, **defaults | options)


def bundle(certificates):
    """Returns the path of a file with all these certificates."""
    path = Path(work_directory(), f"{next(_numbers)}.pem")
    path.write_text("".join(certificate.path.read_text() for certificate in certificates))
    return path


def tls_flags(certificate, trusted, prefix=""):
    """The flags for a server that presents `certificate` and trusts those in `trusted`. The prefix can be `peer-`."""
    return [
        f"--{prefix}cert-file={certificate.path}",
        f"--{prefix}key-file={certificate.key_path}",
        f"--{prefix}trusted-ca-file={bundle(trusted)}",
    ]
