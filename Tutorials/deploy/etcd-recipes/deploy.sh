# Tutorials/deploy/etcd-recipes/deploy.sh: issues a member's certificate, and installs it if the member would trust it.
#
#     bash deploy.sh NAME [EXTRA_ADDRESS...]
set -eu
source ~/etcd-env
cd ~/etcd-ca

host=${ADDRESS[$1]}
ssh $host 'source ~/etcd-env && if has_unit; then check_certificates; fi'
bash ~/etcd-recipes/issue.sh "$@" $host
ssh $host "test -e $PKI/ca.crt || install -m 644 /dev/stdin $PKI/ca.crt" < ca.crt
ssh $host openssl verify -CAfile $PKI/ca.crt < $1/member.crt || fail "$1 doesn't accept the new certificate."
tar -cC $1 --owner=$OWNER member.key member.crt | ssh $host tar -xC $PKI
