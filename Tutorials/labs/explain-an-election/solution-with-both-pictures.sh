# Tutorials/labs/explain-an-election/solution-with-both-pictures.sh: checks what the task says about the pictures.
source "$FOLDER/crash.sh"
draw() { visualizer election --from traces/* "$@" >picture.txt; }
until draw --terms "$term-$term" && grep -q RequestVote picture.txt; do sleep 0.2; done
until draw && grep -q "$old crashed" picture.txt && grep -q ' down' picture.txt; do sleep 0.2; done
draw --details
grep -q PreVote picture.txt
