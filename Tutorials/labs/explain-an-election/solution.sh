# Tutorials/labs/explain-an-election/solution.sh: crash the leader, and ask the others.
source "$FOLDER/crash.sh"
cat answers.txt
# The line "Votes for" below the picture names the voters. The members write their events a moment later.
until visualizer election --from traces/* --terms "$term-$term" >picture.txt && grep -q '^Votes for' picture.txt; do sleep 0.2; done
cat picture.txt

# Think further: the member receives no heartbeats, so it would increase its term and ask for votes, again and again. When it
# returns with a much higher term, the leader would have to step down, although the cluster is healthy. With pre-votes, the
# member only increases its term if a majority would vote for it.
