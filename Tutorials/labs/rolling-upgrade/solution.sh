# Tutorials/labs/rolling-upgrade/solution.sh: roll back, save a snapshot, and upgrade one member at a time.
sed -i 's/^prediction:.*/prediction: 3.6/' answers.txt

# restart NAME VERSION: sets a member's version, removes the misspelled feature gate, restarts the member and waits until all three
# are healthy.
restart() {
    sed -i "s/--cluster-version=.*/--cluster-version=$2/; /InitialCorruptionCheck/d" "$1.flags"
    member restart "$1"
    until etcdctl endpoint health; do sleep 0.2; done
}
restart "$BROKEN" 3.6
restart "$FIRST" 3.6
ETCDCTL_ENDPOINTS=$N1 etcdctl snapshot save before.db
for name in n1 n2 n3; do restart $name 3.7; done
until versions | grep -q '3.7   3.7   3.7   3.7'; do sleep 0.2; done
versions

# Think further: once every member is running 3.7, the leader raises the cluster version, and a 3.6 member will refuse to start. Run
# `etcdctl downgrade enable 3.6`, wait until `etcdctl endpoint status` shows storage version 3.6.0 for every member, and then
# restart them as 3.6 one at a time. Restoring before.db is a last resort, because you'd lose every order placed since.
