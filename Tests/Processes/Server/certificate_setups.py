"""certificate_setups.py: the table for test_certificate_verdicts.py, with Go etcd's verdict on each setup.

Every setup has CAs of its own, so a single server can trust all of them at once.
"""

import ssl
from dataclasses import dataclass

from harness.authorities import RSA, Certificate, curve, intermediate, leaf, root

#: The roles in which a certificate is presented.
CLIENT = "client"
SERVER = "server"
CALLING_PEER = "peer that connects"
CALLED_PEER = "peer that listens"
ALLOWED_HOST = "client with an allowed host name"

AS_CLIENT = frozenset({CLIENT, CALLING_PEER, ALLOWED_HOST})
AS_SERVER = frozenset({SERVER, CALLED_PEER})
ALWAYS = AS_CLIENT | AS_SERVER
NEVER = frozenset()

#: The host that most setups about names dial, and the one that --client-cert-allowed-hostname allows.
HOST = "m1.etcd.ns"
#: The names of 127.0.0.1 in /etc/hosts.
LOCAL_NAMES = ["localhost", HOST, f"{HOST}.", "m1.etcd", "m_1.etcd.ns", "a.m1.etcd.ns", "etcd.ns"]
#: An OID made from a UUID. Its last number is too large for Go, except as a policy.
UUID = "2.25.329800735698586629295641978511506172918"


@dataclass
class Setup:
    certificate: Certificate
    #: The roles in which Go etcd accepts it.
    accepted: frozenset
    #: What's in the trusted CA file. By default, the root.
    trusted: list | None = None
    #: What's sent after the certificate. By default, its intermediate CAs.
    sent: list | None = None
    host: str = "127.0.0.1"
    #: If we refuse what Go accepts, the reason that our error must give. differences.md has to list these setups.
    stricter: str = ""
    #: Whether Debian's etcd accepts it anyway, because it was built with an older Go.
    fixed_in_newer_go: bool = False

    def __post_init__(self):
        if self.trusted is None:
            self.trusted = self.certificate.chain[-1:]
        if self.sent is None:
            self.sent = self.certificate.chain[1:-1]


class Edited:
    """A certificate with some bytes replaced, for flaws that OpenSSL won't create. This breaks its signature."""

    def __init__(self, original, old, new):
        self.original = original
        self.old = old
        self.new = new

    @property
    def path(self):
        der = ssl.PEM_cert_to_DER_cert(self.original.path.read_text())
        assert self.old in der
        path = self.original.path.with_suffix(".edited")
        path.write_text(ssl.DER_cert_to_PEM_cert(der.replace(self.old, self.new)))
        return path


def issued(accepted, stricter="", fixed_in_newer_go=False, **options):
    """A certificate with these options, from an ordinary root."""
    return Setup(leaf(root(), **options), accepted, stricter=stricter, fixed_in_newer_go=fixed_in_newer_go)


def below(accepted, **options):
    """An ordinary certificate, from an intermediate CA with these options."""
    return Setup(leaf(intermediate(root(), **options)), accepted)


def named(names, host, accepted):
    return Setup(leaf(root(), subjectAltName=names), accepted, host=host)


def constrained(constraints, names, accepted, **options):
    authority = intermediate(root(), nameConstraints=constraints)
    return Setup(leaf(authority, subjectAltName=f"IP:127.0.0.1,{names}"), accepted, **options)


def trust():
    yield "ordinary", issued(ALWAYS)
    yield "unknown CA", Setup(leaf(root()), NEVER, trusted=[])
    stranger = root()
    yield "unknown CA that is sent along", Setup(leaf(stranger), NEVER, trusted=[], sent=[stranger])
    yield "expired", issued(NEVER, is_expired=True)
    yield "expired root", Setup(leaf(root(is_expired=True)), NEVER)
    yield "intermediate", below(ALWAYS)
    yield "expired intermediate", below(NEVER, is_expired=True)
    yield "intermediate not sent", Setup(leaf(intermediate(root())), NEVER, sent=[])

    top = root()
    ours, sibling, expired = intermediate(top), intermediate(top), intermediate(top, is_expired=True)
    yield "only the intermediate is trusted", Setup(leaf(ours), ALWAYS, trusted=[ours], sent=[])
    yield "trusted intermediate, whole chain sent", Setup(leaf(ours), ALWAYS, trusted=[ours], sent=[ours, top])
    yield "sibling of the trusted intermediate", Setup(leaf(sibling), NEVER, trusted=[ours], sent=[sibling, ours, top])
    yield "parent of the trusted intermediate", Setup(leaf(top), NEVER, trusted=[ours], sent=[ours, top])
    yield "trusted intermediate has expired", Setup(leaf(expired), NEVER, trusted=[expired])

    pinned, expired = leaf(root()), leaf(root(), is_expired=True)
    yield "pinned leaf", Setup(pinned, ALWAYS, trusted=[pinned])
    yield "pinned leaf has expired", Setup(expired, NEVER, trusted=[expired])
    orphan = leaf(intermediate(root(), is_expired=True))
    yield "pinned leaf sent with its expired CA", Setup(orphan, ALWAYS, trusted=[orphan])
    forged = intermediate(
        root(), name=pinned.issuer.name, key=pinned.issuer, nameConstraints="permitted;IP:10.0.0.0/255.0.0.0"
    )
    yield "pinned leaf sent with a made-up CA", Setup(pinned, ALWAYS, trusted=[pinned], sent=[forged])
    yield "signed by a pinned leaf", Setup(leaf(pinned), NEVER, trusted=[pinned])
    yield "namesake of a pinned leaf", Setup(leaf(pinned.issuer, name=pinned.name), NEVER, trusted=[pinned])
    yield "pinned self-signed", Setup(leaf(None), ALWAYS)
    yield "unknown self-signed", Setup(leaf(None), NEVER, trusted=[])

    old = root(is_expired=True)
    renewed = root(name=old.name, key=old)
    yield "renewed CA", Setup(leaf(old, authorityKeyIdentifier="keyid,issuer:always"), ALWAYS, trusted=[old, renewed])
    old = intermediate(root(), is_expired=True)
    renewed = intermediate(old.issuer, name=old.name, key=old)
    yield "renewed intermediate, expired one trusted", Setup(leaf(renewed), ALWAYS, trusted=old.chain)
    twins = [root(name="twin"), root(name="twin")]
    for position, twin in enumerate(twins):
        yield f"two CAs with one name, {position}", Setup(leaf(twin, authorityKeyIdentifier="none"), ALWAYS, twins)
    yield "a third CA with that name", Setup(leaf(root(name="twin"), authorityKeyIdentifier="none"), NEVER, twins)
    upper = root(name="CASE")
    yield "CA's name in another case", Setup(leaf(root(name="case", key=upper)), NEVER, trusted=[upper])

    same = root()
    yield "its CA's subject", Setup(leaf(same, name=same.name), ALWAYS)
    anonymous = leaf(same, name=same.name, authorityKeyIdentifier="none")
    yield "its CA's subject, no key ID", Setup(anonymous, ALWAYS, stricter="same subject as its CA")
    yield "its CA's subject and key", Setup(leaf(same, name=same.name, key=same), ALWAYS, stricter="same subject")
    yield "long chain", Setup(leaf(same), ALWAYS, sent=[same] * 10, stricter="chain of 11")


def authorities():
    yield "intermediate isn't a CA", below(NEVER, basicConstraints="CA:FALSE")
    yield "intermediate without basicConstraints", below(NEVER, basicConstraints=None)
    yield "intermediate without keyCertSign", below(NEVER, keyUsage="digitalSignature")
    yield "intermediate without keyUsage", below(ALWAYS, keyUsage=None)
    yield "root isn't a CA", Setup(leaf(root(basicConstraints="CA:FALSE")), NEVER)
    yield "root without basicConstraints", Setup(leaf(root(basicConstraints=None)), NEVER)
    yield "root without keyCertSign", Setup(leaf(root(keyUsage="digitalSignature")), NEVER)
    unmarked = intermediate(root(), basicConstraints=None)
    yield "trusted intermediate without basicConstraints", Setup(leaf(unmarked), NEVER, trusted=[unmarked])
    short = root(basicConstraints="CA:TRUE,pathlen:0")
    yield "within pathlen", Setup(leaf(short), ALWAYS)
    yield "beyond pathlen", Setup(leaf(intermediate(short)), NEVER)
    yield "beyond pathlen, with the root's name", Setup(leaf(intermediate(short, name=short.name)), NEVER)


def policies():
    policy = intermediate(root(), policyConstraints="requireExplicitPolicy:0", certificatePolicies="1.2.3")
    yield "required policy", Setup(leaf(policy, certificatePolicies="1.2.3"), ALWAYS)
    yield "required policy is missing", Setup(leaf(policy), NEVER)
    yield "required policy differs", Setup(leaf(policy, certificatePolicies="1.2.4"), NEVER)
    required = {"policyConstraints": "requireExplicitPolicy:0", "certificatePolicies": "1.2.3"}
    mapping = intermediate(root(), policyMappings="1.2.3:1.2.4", **required)
    yield "required policy was mapped away", Setup(leaf(mapping, certificatePolicies="1.2.3"), NEVER)
    mapped = leaf(mapping, certificatePolicies="1.2.4")
    yield "required policy is mapped", Setup(mapped, ALWAYS, stricter="requires a policy")
    yield "mapping of anyPolicy", below(NEVER, certificatePolicies="1.2.3", policyMappings="anyPolicy:1.2.3")
    yield "repeated policy", issued(NEVER, certificatePolicies="1.2.3,1.2.3", fixed_in_newer_go=True)
    yield "UUID as a policy", issued(ALWAYS, certificatePolicies=UUID)
    statement = "DER:3017301506022a03300f300d06082b060105050702010c0161"
    yield "policy statement as a UTF8String", below(ALWAYS, certificatePolicies=statement)
    yield "empty policy constraints", below(ALWAYS, policyConstraints="DER:3000")


def name_constraints():
    yield "permitted name", constrained("critical,permitted;DNS:etcd.ns", "DNS:*.etcd.ns", ALWAYS)
    yield "name isn't permitted", constrained("permitted;DNS:etcd.ns", "DNS:other.ns", NEVER)
    yield "excluded name", constrained("excluded;DNS:a.ns", "DNS:a.ns", NEVER)
    yield "excluded name with a trailing dot", constrained("excluded;DNS:a.ns", "DNS:a.ns.", NEVER)
    yield "wildcard over an excluded name", constrained("excluded;DNS:a.ns", "DNS:*.ns", NEVER, fixed_in_newer_go=True)
    yield "excluded address", constrained("excluded;IP:127.0.0.0/255.0.0.0", "DNS:a.ns", NEVER)
    yield "malformed mask in a constraint", constrained("permitted;IP:127.0.0.0/255.0.255.0", "DNS:a.ns", NEVER)
    yield "unknown critical constraint", constrained("critical,excluded;RID:1.2.3", "DNS:a.ns", NEVER)
    yield "excluded email address", constrained("excluded;email:a.ns", "email:me@b.a.ns", NEVER)
    yield "permitted email address", constrained("permitted;email:a.ns", "email:me@a.ns", ALWAYS)
    yield "email address isn't permitted", constrained("permitted;email:a.ns", "email:me@b.ns", NEVER)
    yield "constraints on URIs", constrained("permitted;URI:ns", "URI:spiffe://ns/a", ALWAYS, stricter="for URIs")
    yield "unusual constraints", constrained("permitted;DNS:*.ns,permitted;email:a+b@ns", "IP:127.0.0.2", ALWAYS)
    for name in ["URI:spiffe://ns/a", "email:a+b@c.d", "DNS:system:admin.ns", "DNS:etcd-*.ns"]:
        yield f"{name} under DNS constraints", constrained("permitted;DNS:ns", name, ALWAYS)
    for name in ["URI:urn:a:b", "URI:https://10.0.0.1:1", "URI:https://[::1]"]:
        yield f"{name} under DNS constraints", constrained("permitted;DNS:ns", name, NEVER, fixed_in_newer_go=True)
    for name in ["email:nobody", "email:a..b@ns"]:
        yield f"{name} under DNS constraints", constrained("permitted;DNS:ns", name, NEVER)
    local = "permitted;IP:127.0.0.0/255.0.0.0"
    empty = leaf(intermediate(root(), nameConstraints=local), subjectAltName="DER:3008820087047f000001")
    yield "empty name under IP constraints", Setup(empty, ALWAYS)
    sloppy = "permitted;IP:127.0.0.5/255.0.0.0"
    yield "range with host bits", constrained(sloppy, "DNS:a.ns", ALWAYS)
    two_ranges = f"permitted;IP:10.0.0.0/255.0.0.0,{sloppy}"
    yield "second range with host bits", constrained(two_ranges, "DNS:a.ns", NEVER, fixed_in_newer_go=True)
    mapped = constrained(f"{local},permitted;IP:::/::", "IP:::ffff:10.0.0.1", NEVER, fixed_in_newer_go=True)
    yield "IPv4 address in an IPv6 range", mapped


def usages():
    yield "keyEncipherment only", issued(ALWAYS, key=RSA, keyUsage="keyEncipherment,dataEncipherment")
    yield "nsCertType server", issued(ALWAYS, nsCertType="server")
    yield "nsCertType client", issued(ALWAYS, nsCertType="client")
    yield "no extended key usage", issued(ALWAYS, extendedKeyUsage=None)
    yield "anyExtendedKeyUsage", issued(ALWAYS, extendedKeyUsage="anyExtendedKeyUsage")
    yield "serverAuth only", issued(AS_SERVER, extendedKeyUsage="serverAuth")
    yield "clientAuth only", issued(AS_CLIENT, extendedKeyUsage="clientAuth")
    yield "codeSigning only", issued(NEVER, extendedKeyUsage="codeSigning")
    yield "unknown usage only", issued(NEVER, extendedKeyUsage="1.2.3")
    yield "server-gated crypto only", issued(NEVER, extendedKeyUsage="msSGC,nsSGC")
    yield "intermediate for servers", below(AS_SERVER, extendedKeyUsage="serverAuth")
    yield "intermediate for any usage", below(ALWAYS, extendedKeyUsage="anyExtendedKeyUsage")
    clients = root(extendedKeyUsage="clientAuth")
    yield "root for clients", Setup(leaf(clients, extendedKeyUsage="anyExtendedKeyUsage"), AS_CLIENT)
    pinned = leaf(root(), extendedKeyUsage="serverAuth")
    yield "pinned leaf for servers", Setup(pinned, AS_SERVER, trusted=[pinned])


def names():
    # The peer port matches a wildcard against the end of any name of the caller's address.
    not_dialable = frozenset({CLIENT, CALLING_PEER})
    only_client = frozenset({CLIENT})
    yield "exact name", named(f"DNS:{HOST}", HOST, ALWAYS)
    yield "name in upper case", named("DNS:M1.ETCD.NS", HOST, ALWAYS)
    yield "other name", named("DNS:m2.etcd.ns", HOST, only_client)
    yield "other address", named("IP:10.0.0.3", "127.0.0.1", only_client)
    yield "address as a DNS name", named("DNS:127.0.0.1", "127.0.0.1", not_dialable)
    yield "abbreviated address as a DNS name", named("DNS:127.1", "127.0.0.1", only_client)
    yield "IPv4 address in IPv6 form", named("IP:::ffff:127.0.0.1", "127.0.0.1", ALWAYS)
    yield "common name only", Setup(leaf(root(), name=HOST, subjectAltName=None), not_dialable, host=HOST)
    yield "wildcard", named("DNS:*.etcd.ns", HOST, ALWAYS)
    yield "wildcard over one label", named("DNS:*.etcd", "m1.etcd", ALWAYS)
    yield "underscore under a wildcard", named("DNS:*.etcd.ns", "m_1.etcd.ns", ALWAYS)
    yield "two labels under a wildcard", named("DNS:*.etcd.ns", "a.m1.etcd.ns", not_dialable)
    yield "no label under a wildcard", named("DNS:*.etcd.ns", "etcd.ns", not_dialable)
    yield "partial wildcard", named("DNS:m*.etcd.ns", HOST, only_client)
    yield "wildcard in the middle", named("DNS:m1.*.ns", HOST, only_client)
    yield "bare wildcard", named("DNS:*", "localhost", only_client)
    yield "trailing dot in the URL", named(f"DNS:{HOST}", f"{HOST}.", ALWAYS)
    yield "trailing dot under a wildcard", named("DNS:*.etcd.ns", f"{HOST}.", ALWAYS)
    yield "trailing dot in the certificate", named(f"DNS:{HOST}.", HOST, not_dialable)
    yield "trailing dot in both", named(f"DNS:{HOST}.", f"{HOST}.", ALWAYS)
    with_zero = b"localhost\0.ns"
    yield "zero byte in a name", named(f"DER:300f820d{with_zero.hex()}", "localhost", only_client)
    yield "empty name next to an address", named("DER:3008820087047f000001", "127.0.0.1", ALWAYS)
    yield "URIs and an email address", named("IP:127.0.0.1,URI:spiffe://a/b,URI:urn:a:b,email:a@b", "127.0.0.1", ALWAYS)


def formats():
    yield "Ed25519", Setup(leaf(root(key="ED25519"), key="ED25519"), ALWAYS)
    yield "P-521", issued(ALWAYS, key=curve("P-521"), signing="-sha512")
    yield "RSA 1024", issued(ALWAYS, key="rsa:1024", stricter="too short")
    yield "Ed448", issued(NEVER, key="ED448")
    yield "Ed448 intermediate", below(NEVER, key="ED448")
    yield "secp256k1 intermediate", below(NEVER, key=curve("secp256k1"))
    yield "SHA-1", issued(NEVER, signing="-sha1")
    yield "SHA-224", issued(NEVER, signing="-sha224")
    yield "root signed itself with SHA-1", Setup(leaf(root(signing="-sha1")), ALWAYS)
    rsa = root(key=RSA)
    pss = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen"
    yield "RSA-PSS", Setup(leaf(rsa, signing=f"{pss}:digest"), ALWAYS)
    yield "RSA-PSS with a long salt", Setup(leaf(rsa, signing=f"{pss}:max"), NEVER)
    yield "negative serial number", issued(NEVER, serial=-5)
    yield "unknown extension", issued(ALWAYS, **{"1.2.3": "DER:0500"})
    yield "unknown critical extension", issued(NEVER, **{"1.2.3": "critical,DER:0500"})
    yield "critical nsCertType", issued(NEVER, nsCertType="critical,client,server")
    yield "name that isn't ASCII", issued(NEVER, subjectAltName="IP:127.0.0.1,DNS:é.ns")
    for uri in ["*", "/etcd/a", "etcd-0", "https://[::1]:2379", "https://*.etcd.ns"]:
        yield f"URI {uri}", issued(ALWAYS, subjectAltName=f"IP:127.0.0.1,URI:{uri}")
    for uri in ["https://a:port/", "//a:port", "1a:b", ":a", "https://a..b", "https://[::1", "/%zz"]:
        yield f"URI {uri}", issued(NEVER, subjectAltName=f"IP:127.0.0.1,URI:{uri}")
    yield "empty URI", issued(ALWAYS, subjectAltName="DER:3008860087047f000001")
    yield "URI with a user", issued(ALWAYS, subjectAltName="IP:127.0.0.1,URI:a://u@b", stricter="unsupported subject")
    yield "address in BER", issued(AS_CLIENT, subjectAltName="DER:3008a70604047f000001", stricter="has a malformed or")
    yield "UUID as an extension", issued(NEVER, **{UUID: "DER:0500"})
    yield "UUID as a usage", issued(NEVER, extendedKeyUsage=f"serverAuth,clientAuth,{UUID}")
    yield (
        "CRL and CA locations",
        issued(ALWAYS, crlDistributionPoints="URI:http://a", authorityInfoAccess="OCSP;URI:http://a"),
    )
    yield "relative CRL location", issued(NEVER, crlDistributionPoints="DER:3010300ea00ca10a300806035504030c0161")
    yield "malformed CA location", issued(NEVER, authorityInfoAccess="DER:0500")

    # The chain doesn't need these extra certificates, but Go still has to parse them.
    yield "unrelated certificate sent along", Setup(leaf(root()), ALWAYS, sent=[root()])
    printable = Edited(root(name="a_b"), b"\x0c\x03a_b", b"\x13\x03a_b")
    yield "underscore in a PrintableString", Setup(leaf(root()), NEVER, sent=[printable])
    oversized = Edited(root(name="abcd"), b"\6\3\x55\4\3\x0c\4abcd", b"\6\6\x55\x88\x80\x80\x80\0\x0c\1a")
    yield "oversized OID in a subject", Setup(leaf(root()), NEVER, sent=[oversized])
    repeated = Edited(root(**{"1.2.3.4": "DER:0500", "1.2.3.5": "DER:0500"}), b"\3\x2a\3\5", b"\3\x2a\3\4")
    yield "repeated extension", Setup(leaf(root()), NEVER, sent=[repeated])


#: The servers load a revocation list from this CA, with this one serial number.
REVOKING_CA = intermediate(root(), serial=7)
REVOKED = 7


def revocations():
    """Only listeners get the list. It revokes a certificate that happens to share its serial number with its CA."""
    trusted = REVOKING_CA.chain
    yield "revoked", Setup(leaf(REVOKING_CA, serial=REVOKED), AS_SERVER, trusted, sent=[])
    yield "trusted CA has a revoked serial number", Setup(leaf(REVOKING_CA), ALWAYS, trusted, sent=[])
    yield "sent CA has a revoked serial number", Setup(leaf(REVOKING_CA), AS_SERVER, trusted)
    yield "unneeded CA has a revoked serial number", Setup(leaf(root()), AS_SERVER, sent=[REVOKING_CA])
    yield "revoked serial number from another CA", issued(AS_SERVER, serial=REVOKED)


SETUPS = dict(
    [*trust(), *authorities(), *policies(), *name_constraints(), *usages(), *names(), *formats(), *revocations()]
)
