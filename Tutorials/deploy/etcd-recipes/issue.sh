# Tutorials/deploy/etcd-recipes/issue.sh: creates a key and a one-year certificate in ~/etcd-ca/NAME.
#
#     bash issue.sh NAME [ADDRESS...]
#
# The certificate is valid for NAME, 127.0.0.1 and each ADDRESS, which can be an IP address or a DNS name.
set -eu
source ~/etcd-env
cd ~/etcd-ca
mkdir -p $1

names=DNS:$1
for address in "${@:2}" 127.0.0.1; do
    if is_ip $address; then names+=,IP:$address; else names+=,DNS:$address; fi
done
openssl req -x509 -CA ca.crt -CAkey ca.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 \
    -subj "${SUBJECT:-/OU=$1}" -addext subjectAltName=$names \
    -addext basicConstraints=critical,CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \
    -keyout $1/member.key -out $1/member.crt
