# Tutorials/labs/rolling-upgrade/restart.sh: the step that the mistakes repeat.

# choose NAME VERSION: writes the version to the flags of a member, and removes the misspelt gate.
choose() { sed -i "s/--cluster-version=.*/--cluster-version=$2/; /InitialCorruptionCheck/d" "$1.flags"; }

# restart NAME VERSION: restarts a member with this version, and waits until all three are healthy.
restart() {
    choose "$1" "$2"
    member restart "$1"
    until etcdctl endpoint health; do sleep 0.2; done
}
