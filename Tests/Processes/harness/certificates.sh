#!/usr/bin/env bash
# Tests/Processes/harness/certificates.sh: creates certificates for tests of TLS.
#
#     bash certificates.sh FOLDER
#
#     CA          name        contents                      revocation lists
#     ca          server      localhost and 127.0.0.1       empty.crl, empty.der       empty
#                 second      the same, as a replacement    revoked.crl, revoked.der   contain `revoked`
#                 alice       a client
#                 elsewhere   a client, db.example
#                 revoked     a client called mallory
#                 expired     a client whose certificate expired as soon as it was issued
#                 bare        no host name
#                 named       localhost, but no address
#                 moved       only the address 10.0.0.3
#                 guide       no SAN at all, like the certificates of many guides: the name is only in the CN
#     other-ca    stranger    another client called alice
#
# Each certificate is in NAME.pem, and its key in NAME.key. The keys use elliptic curves, because these are created
# fast.
set -euo pipefail
cd "$1"

key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
sign() { # sign NAME CN SAN CA [DAYS]
    openssl req "${key[@]}" -keyout "$1.key" -out "$1.csr" -subj "/CN=$2"
    openssl x509 -req -in "$1.csr" -CA "$4.pem" -CAkey "$4.key" -CAcreateserial -days "${5:-2}" -out "$1.pem" \
        -extfile <(echo "subjectAltName=$3")
}
list() { # list NAME
    openssl ca -config ca.cnf -cert ca.pem -keyfile ca.key -gencrl -out "$1.crl"
    openssl crl -in "$1.crl" -outform DER -out "$1.der"
}

openssl req -x509 "${key[@]}" -keyout ca.key -out ca.pem -days 2 -subj /CN=ca -addext keyUsage=keyCertSign,cRLSign
openssl req -x509 "${key[@]}" -keyout other-ca.key -out other-ca.pem -days 2 -subj /CN=other
sign server server DNS:localhost,IP:127.0.0.1 ca
sign second second DNS:localhost,IP:127.0.0.1 ca
sign alice alice DNS:alice.example ca
sign elsewhere db DNS:db.example ca
sign revoked mallory DNS:alice.example ca
sign expired bob DNS:alice.example ca 0
sign bare bare email:nobody@alice.example ca
sign named named DNS:localhost ca
sign moved moved IP:10.0.0.3 ca
openssl req "${key[@]}" -keyout guide.key -out guide.csr -subj /CN=127.0.0.1
openssl x509 -req -in guide.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 -out guide.pem
sign stranger alice DNS:alice.example other-ca

printf '[ca]\ndefault_ca=it\n[it]\ndatabase=index.txt\ndefault_md=sha256\ndefault_crl_days=10\n' >ca.cnf
: >index.txt
list empty
openssl ca -config ca.cnf -cert ca.pem -keyfile ca.key -revoke revoked.pem
list revoked
