"""test_security_recipes.py: TLS, certificates and passwords, under real systemd."""

import pytest
from machines import EVERY_MACHINE, EXPIRE, MEMBERS

pytestmark = [pytest.mark.namespaces, pytest.mark.slow]

#: Logs in to the JSON gateway with the certificate that the recipe issues for clients, and reads /shop/price.
GATEWAY_CLIENT = """(set -e; cd ~/etcd-ca
post() { curl -sS --fail-with-body --cacert ca.crt --cert my-app/member.crt \
--key my-app/member.key https://10.0.0.11:2379/v3/"$@"; }
post auth/authenticate -d '{"name": "root", "password": "se$cr:et"}' | tee login
post kv/range -H "Authorization: $(grep -oP '"token": ?"\\K[^"]+' login)" -d '{"key": "L3Nob3AvcHJpY2U="}')"""


def test_http_to_https(machines):
    machines.variant.tls = False
    cluster = machines.install()
    cluster.variant.tls = True
    cluster.refuses("http-to-https", 0, saying="ca.crt")
    cluster.follow("certificates")
    cluster.refuses("http-to-https", 1)
    cluster.follow("http-to-https")
    cluster.follow("http-to-https", "Roll back")
    assert "https" not in cluster.run("n1", "etcdctl member list")
    cluster.check_data()

    cluster.variant.twice = False
    cluster.follow("http-to-https")
    cluster.run("admin", "sed -i s/SCHEME=http/SCHEME=https/ ~/etcd-env")
    cluster.check_data()
    # Only etcd's gateway rejects a common name, and CI runs this server, so also look at the certificate itself.
    assert "CN" not in cluster.run("admin", "openssl x509 -noout -subject -in ~/etcd-ca/my-app/member.crt")
    if cluster.variant.auth:
        # The price, 10, in base64.
        assert '"MTA="' in cluster.run("admin", GATEWAY_CLIENT)


def test_renew_certificates(machines):
    def served_serial():
        return cluster.run("n1", "openssl s_client -connect $HOST:2379 < /dev/null 2>&1 | openssl x509 -noout -serial")

    machines.variant.tls = True
    cluster = machines.install()

    # Renew certificates that have already expired. Rolling back to those must be refused.
    cluster.run("admin", EXPIRE)
    cluster.stop("n2")
    cluster.run("n2", "systemctl start --no-block etcd; until ss -ltn | grep :2380; do sleep 0.2; done")
    cluster.run("n2", "! openssl verify -CAfile $PKI/ca.crt $PKI/member.crt")
    cluster.follow("renew-certificates")
    cluster.refuses("renew-certificates", 0, "Roll back")
    cluster.check_data()

    # Renew valid certificates, which can be rolled back.
    before = served_serial()
    cluster.follow("renew-certificates")
    assert served_serial() != before
    cluster.follow("renew-certificates", "Roll back")
    assert served_serial() == before
    cluster.check_data()

    # A certificate from the wrong CA would cut the member off.
    cluster.run("admin", "mv etcd-ca lost-ca")
    cluster.follow("certificates", blocks=1)
    cluster.refuses("renew-certificates", 1)
    assert served_serial() == before


def test_root_password(machines):
    machines.variant.auth = True
    cluster = machines.install()
    for _ in range(2):
        cluster.run("n1", "echo wrong > ~/etcd-password; source ~/etcd-env; ! etcdctl user list")
        cluster.follow("root-password")
        # The recipe must close its temporary port again.
        assert ":2399" not in cluster.run("n1", "ss -ltn")
    cluster.run("n1", "etcdctl user passwd root --interactive=false <<< 'se$cr:et'")
    cluster.run(EVERY_MACHINE, "echo 'se$cr:et' > ~/etcd-password; source ~/etcd-env")
    cluster.run(MEMBERS, "wait_healthy")
    cluster.check_data()
