# Tutorials/deploy/etcd-recipes/functions.sh: the safety checks and shortcuts that the recipes share.
#
# ~/etcd-env describes your cluster and then sources this file (see Tutorials/how-to/README.md). Sourcing it only defines
# the functions below and these variables:
#
#     NAME, DATA, WAL    this member's name, data-dir and separate wal-dir, read from $CONFIG if it has them
#     STATE              the directories that hold its data
#     HOST, PEER_URL     its entry in ADDRESS, and the URL where the other members connect to it
#     LISTEN             the IP address to listen on
#     OTHERS             the other members' addresses
#     CLUSTER            the value for initial-cluster
#     FORMAT             "environment" if $CONFIG is the unit's EnvironmentFile, and otherwise "yaml"

fail() { echo "STOP: $*" >&2; return 1; }
refuse() { fail "$@" || exit; }             # only for subshells, since it exits

unit() { systemctl show -p $1 --value etcd; }
has_unit() { systemctl cat etcd &> /dev/null; }
server_binary() { unit ExecStart | grep -oP 'argv\[\]=\K(\S*/)?etcd(?= )'; }
environment_files() { unit EnvironmentFiles | cut -d' ' -f1; }
open_data() { readlink /proc/$(unit MainPID)/fd/* | grep -E '/snap/db$|\.wal$' | grep -vF .tmp/; }
is_ip() { [[ $1 =~ ^[0-9.]+$|: ]]; }

# ---- Reading and changing the configuration -----------------------------------------------------

# Prints the variables that systemd passes to etcd. The last assignment wins, and the file overrides the unit.
environment() {
    { unit Environment | xargs -rn1; grep -s '^\w*=' $CONFIG; } | tac | sort -sut= -k1,1
}

# Prints the configuration as "key: value" lines, whichever format it's in.
settings() {
    if [ $FORMAT = yaml ]; then
        grep -s '' $CONFIG
    else
        environment | awk -F= 'sub(/^ETCD_/, "") {
            key = tolower($1)
            gsub("_", "-", key)
            print key ": " substr($0, length(key) + 2)
        }'
    fi
}

# Prints a key the way $CONFIG spells it: data-dir or ETCD_DATA_DIR.
spelled() { if [ $FORMAT = yaml ]; then echo $1; else tr a-z- A-Z_ <<< etcd-$1; fi; }

# setting KEY [DEFAULT]: prints one top-level setting.
setting() { settings | grep "^$1:" | sed -E "s/^$1:|#.*|[[:space:]'\"]//g; s|/$||" | grep . || echo ${2-}; }

# configure KEY VALUE: adds or replaces one top-level setting.
configure() {
    if [ $FORMAT = yaml ]; then
        sed -i -e "/^$1:/,/^[a-z]/ { /^$1:/d; /^ /d }" -e '$a\' $CONFIG && echo "$1: $2" >> $CONFIG
    else
        sed -i -e "/^$(spelled $1)=/d" -e '$a\' $CONFIG && echo "$(spelled $1)=$2" >> $CONFIG
    fi
}

# configure_tls client|peer CERT KEY CA: sets up TLS on that port, and requires a certificate from whoever connects.
configure_tls() (set -eu
    if [ $FORMAT = yaml ]; then
        configure $1-transport-security "
  cert-file: $2
  key-file: $3
  trusted-ca-file: $4
  client-cert-auth: true"
    else
        if [ $1 = peer ]; then prefix=peer-; else prefix=; fi
        configure ${prefix}cert-file $2
        configure ${prefix}key-file $3
        configure ${prefix}trusted-ca-file $4
        configure ${prefix}client-cert-auth true
    fi
)

# edit_urls SED_COMMAND: edits every setting that lists peer or client URLs.
edit_urls() (set -eu
    for key in initial-cluster {listen,initial-advertise}-peer-urls {listen,advertise}-client-urls listen-{metrics,client-http}-urls; do
        old=$(setting $key)
        new=$(sed -E "$1" <<< "$old")
        [ "$new" = "$old" ] || configure $key "$new"
    done
)

# Points CONFIG at a copy of the configuration. Call it in a subshell, so the change ends with the block.
use_temporary_configuration() {
    if [ $FORMAT = yaml ]; then cat $CONFIG; else environment; fi | install -o $OWNER -m 600 /dev/stdin /run/etcd-temporary
    CONFIG=/run/etcd-temporary
}

# start_temporary BINARY: runs a server with $CONFIG and waits until it's ready. Starting etcd.service stops it again.
start_temporary() {
    local server="$1 --config-file $CONFIG"
    [ $FORMAT = yaml ] || server="-p EnvironmentFile=$CONFIG $1"
    systemd-run --unit etcd-temporary --collect --uid $OWNER -p Type=notify -p TimeoutStartSec=infinity \
        -p Conflicts=etcd.service -p Before=etcd.service $server
}

# ---- Checking the setup -------------------------------------------------------------------------

# check_setup [--allow-empty] [OTHER_PEER_URL]: refuses a member that isn't set up the way the recipes assume.
check_setup() (
    check_service || exit
    url=$(setting initial-advertise-peer-urls)
    [[ ${PEER_URL-} && " $PEER_URL $* " = *" $url "* ]] ||
        refuse "$NAME's peer URL is $url, not ${PEER_URL:-one in ADDRESS}. Fix $CONFIG, ~/etcd-env or the EDIT line."
    [[ $(setting listen-client-urls) =~ $SCHEME://(127.0.0.1|localhost|0.0.0.0|\[::\]):2379 ]] ||
        refuse "Add $SCHEME://127.0.0.1:2379 to $(spelled listen-client-urls) in $CONFIG and restart etcd, or fix SCHEME."
    [ "${1-}" = --allow-empty ] || ls $DATA/member/snap/db ${WAL:-$DATA/member/wal}/*.wal > /dev/null ||
        refuse "$NAME has no data, or only part of it. Fix data-dir and wal-dir in $CONFIG, or replace or restore the member."
)

# Checks that editing $CONFIG really changes the server that systemd runs.
check_service() (
    advice="See 'Adapt the recipes to your cluster' in 'Step-by-step recipes'."
    [ "$(unit NeedDaemonReload)" = no ] || refuse "etcd.service has changed. Run: systemctl daemon-reload"
    if [ $FORMAT = yaml ]; then
        [[ -f $CONFIG && $(unit ExecStart) = *"=$(server_binary) --config-file"[=\ ]"$CONFIG ;"* ]] ||
            refuse "etcd.service on $NAME doesn't run 'etcd --config-file=$CONFIG', or that file is missing." \
                "Fix CONFIG in ~/etcd-env (Debian's package uses /etc/default/etcd) and source it again. $advice"
        [ -z "$(open_data)" ] || grep -qF $CONFIG /proc/$(unit MainPID)/cmdline || refuse "Restart etcd so it reads $CONFIG."
    else
        [[ -f $CONFIG && $(environment_files) = $CONFIG ]] || refuse "$CONFIG must exist and be the unit's only EnvironmentFile."
        [[ $(unit ExecStart) =~ "argv[]=$(server_binary) "('$DAEMON_ARGS ')?';' ]] &&
            ! environment | grep -E '^(DAEMON_ARGS|ETCD_CONFIG_FILE)=.*\w' ||
            refuse "etcd on $NAME also gets settings from flags or a YAML file. $advice"
        [ -z "$(open_data)" ] || ! grep -qzE '^--?(name|data-dir|config-file)' /proc/$(unit MainPID)/cmdline ||
            refuse "Restart etcd so it reads $CONFIG."
    fi
    [[ $(unit User | grep . || echo root) = $OWNER && $(unit DynamicUser) = no ]] ||
        refuse "etcd.service needs User=$OWNER and no DynamicUser. Fix the unit, or OWNER in ~/etcd-env."
    check_file
)

# Checks that we read $CONFIG the same way as etcd does, and that it names the data that etcd is using.
check_file() (
    all=$(settings)
    if [ $FORMAT = yaml ]; then
        ! grep -vE '^([a-z0-9-]+:|[]#[:space:]-]|$)' $CONFIG || refuse "Rewrite these lines of $CONFIG as plain 'key: value' YAML."
        ! grep -o '^[a-z0-9-]*:' $CONFIG | sort | uniq -d | grep . || refuse "$CONFIG sets these keys more than once. Keep one of each."
    else
        ! grep -vE '^(\w+=[^#\\]*|\s*([#;].*)?)$' $CONFIG ||
            refuse "Rewrite these lines of $CONFIG as plain NAME=value, each on one line and without a comment."
    fi
    for key in name data-dir ${WAL:+wal-dir} {listen,initial-advertise}-peer-urls {listen,advertise}-client-urls; do
        grep -qP "^$key: +['\"]?(?=[\w/])[][\w/.:,-]*[\w/]['\"]?\s*(#.*)?$" <<< "$all" ||
            refuse "Set $(spelled $key) in $CONFIG, on one unindented line and with no spaces in the value."
    done
    [[ $(setting force-new-cluster false)$(setting discovery)$(setting discovery-srv) = false ]] ||
        refuse "Remove $(spelled force-new-cluster), $(spelled discovery) and $(spelled discovery-srv) from $CONFIG."

    wal=${WAL:-$DATA/member/wal}
    [ "$(setting name) $(setting data-dir) $(setting wal-dir $DATA/member/wal)" = "$NAME $DATA $wal" ] ||
        refuse "NAME, DATA or WAL doesn't match $CONFIG. Check ~/etcd-env and source it again."
    for dir in $DATA/member $wal; do
        [[ $dir = /* && ! -L $dir && $WAL != $DATA/member/* ]] && ! mountpoint -q $dir ||
            refuse "Can't safely rename $dir. Use absolute paths and a wal-dir outside 'member', not a link or mount point."
    done
    ! open_data | grep -vF -e $(realpath -m $DATA)/member/snap/ -e $(realpath -m $wal)/ ||
        refuse "etcd is using the files above. Make data-dir and wal-dir in $CONFIG match them."
)

check_certificates() (
    check_service || exit
    ! settings | grep -E '^[^#]*cert-file: *[^ #]{3}' | grep -vF $PKI/member.crt ||
        refuse "The recipes only manage $PKI/member.crt. Fix PKI, or replace the certificates above yourself."
)

# Checks that installing our unit and configuration won't overwrite a member.
check_unused() (
    ! has_unit || check_service || exit
    [ $FORMAT = yaml ] || refuse "etcd is already installed. Configure it in $CONFIG, or remove it first."
    require_down $HOST || exit
    [ ! -e $DATA/member ] || refuse "This machine already has data in $DATA."
)

# Checks that $OWNER can read the member's certificate, and that it's valid for the member's address.
verify_certificate() {
    local match=-verify_hostname
    ! is_ip $HOST || match=-verify_ip
    runuser -u $OWNER -- openssl verify -CAfile $PKI/ca.crt $match $HOST -purpose sslclient $PKI/member.crt
}

# ---- Talking to the cluster ---------------------------------------------------------------------

# Runs etcdctl against the other members.
others() { ETCDCTL_ENDPOINTS=$(printf "$SCHEME://%s:2379\n" $OTHERS | shuf | paste -sd,) etcdctl "$@"; }

# member_id NAME_OR_URL: picks an ID out of the member list on stdin.
member_id() { grep -F ", $1, " | cut -d, -f1 | grep . || fail "Can't find $1 in the member list."; }

wait_healthy() { until etcdctl endpoint health "$@"; do sleep 1; done; }
http_get() { curl -fsS -m 10 ${ETCDCTL_CERT:+--cacert $ETCDCTL_CACERT --cert $ETCDCTL_CERT --key $ETCDCTL_KEY} $1; }

# Prints 0 if a peer port is open, 1 if the connection fails, 2 if the name doesn't resolve and 124 on a timeout.
probe() { getent ahosts $1 > /dev/null && timeout 3 bash -c ": < /dev/tcp/$1/2380" 2> /dev/null; echo $?; }

# A name that doesn't resolve could be a typo or a DNS outage, so it only counts as down if you list it in GONE.
require_down() (
    unresolved=
    for host; do
        case $(probe $host) in
            1 | 124) ;;
            2) [[ " ${GONE-} " = *" $host "* ]] || unresolved+=" $host" ;;
            *) refuse "etcd may still be running on $host." ;;
        esac
    done
    [ -z "$unresolved" ] || refuse "Can't resolve$unresolved. Check ADDRESS and your DNS. If you're sure that etcd" \
        "isn't running there, run GONE+='$unresolved' and paste the block again."
)

require_up() (
    for host; do
        case $(probe $host) in
            0) ;;
            2) refuse "Can't resolve $host. Check ADDRESS and your DNS." ;;
            *) refuse "Start etcd on $host first, or you may lose quorum." ;;
        esac
    done
)

# stopped_or_reports LINE: succeeds if this member isn't serving, or if its metrics include that line.
stopped_or_reports() {
    [[ $(systemctl is-active etcd) =~ inactive|activating|failed ]] || http_get $ETCDCTL_ENDPOINTS/metrics | grep -x "$1"
}

# ---- Moving data without losing it --------------------------------------------------------------

prepare_directories() (set -eu
    install -d -o $OWNER -m 700 $DATA
    parent=$(dirname ${WAL:-$DATA/member})
    [ -d $parent ] || install -d -o $OWNER -m 700 $parent
    runuser -u $OWNER -- test -w $parent || fail "$OWNER needs write access to $parent."
)

# Copy or rename X to X.SUFFIX. Nothing is overwritten: an older X.SUFFIX becomes X.SUFFIX.~1~, then ~2~ and so on.
keep_as() { mv -vT --backup=numbered $1 $2 && sync -f $2; }
keep_copy() { rm -rf $1.partial && cp -a $(realpath $1) $1.partial && keep_as $1.partial $1.$2; }
set_aside() (set -eu
    systemctl stop etcd 'etcd-temporary*'
    for dir in $STATE; do [ ! -e $dir ] || keep_as $dir $dir.$1; done
)

# swap_in NEW OLD: stop etcd, set its data aside with the suffix OLD, and use the data with the suffix NEW.
swap_in() (set -eu
    for dir in $STATE; do [ -d $dir.$1 ] || fail "$dir.$1 doesn't exist. Did you skip or repeat a step?"; done
    set_aside $2
    for dir in $STATE; do keep_as $dir.$1 $dir; done
)

# ---- Variables ----------------------------------------------------------------------------------

FORMAT=yaml
! environment_files 2> /dev/null | grep -qxF $CONFIG || FORMAT=environment
NAME=$(setting name $NAME) DATA=$(setting data-dir $DATA) WAL=$(setting wal-dir ${WAL%/})
[ "$WAL" != $DATA/member/wal ] || WAL=
STATE="$DATA/member $WAL" CLUSTER= OTHERS=
unset HOST PEER_URL
for name in ${!ADDRESS[@]}; do
    url=$SCHEME://${ADDRESS[$name]}:2380
    CLUSTER+=${CLUSTER:+,}$name=$url
    if [ $name = $NAME ]; then HOST=${ADDRESS[$name]} PEER_URL=$url; else OTHERS+=" ${ADDRESS[$name]}"; fi
done

# etcd can advertise a DNS name, but it can only listen on an IP address.
if is_ip "${HOST-}"; then LISTEN=$HOST; else LISTEN=0.0.0.0; fi

export ETCDCTL_ENDPOINTS=$SCHEME://127.0.0.1:2379 ETCDCTL_COMMAND_TIMEOUT=10s ETCDCTL_DIAL_TIMEOUT=10s
[ $SCHEME = https ] || unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY
[ ! -e ~/etcd-password ] || export ETCDCTL_USER="root:$(cat ~/etcd-password)"
