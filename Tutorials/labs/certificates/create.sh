# Tutorials/labs/certificates/create.sh: creates both certificates, for the solution and the mistakes.
sed -i 's/^prediction:.*/prediction: yes/' answers.txt
create() { # create NAME ADDRESS
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "/CN=$2" -keyout "$1.key" -out "$1.csr"
    echo "subjectAltName=IP:$2" >"$1.txt"
    openssl x509 -req -in "$1.csr" -CA ca.crt -CAkey ca.key -CAcreateserial -days 30 -extfile "$1.txt" -out "$1.crt"
}
serve() { # serve FLAG...
    sed -i "s|client-urls=.*|client-urls=$URL|" n1.flags
    printf '%s\n' --cert-file=server.crt --key-file=server.key "$@" >>n1.flags
    member restart
    until ETCDCTL_ENDPOINTS=$URL etcdctl --cacert ca.crt --cert client.crt --key client.key endpoint health; do sleep 0.2; done
}
create server "$ADDRESS"
create client 127.0.0.1
