# Tutorials/labs/join-control-plane/mistakes/removed-but-not-added-again.sh: stops halfway through the repair.
# The picture shows: cp1 voter ... no not ready
true
