# Tutorials/labs/explain-an-election/solution-with-both-pictures.sh: checks what the task says about the pictures.
source "$FOLDER/crash.sh"
# The picture shows the crashed leader as the task describes it. The members write their events a moment later.
until visualizer election --from traces/* --terms "$term-$term" >picture.txt && grep -qE '✕─|─✕' picture.txt; do sleep 0.2; done
until visualizer election --from traces/* --details >picture.txt && grep -qE '^ *:| : +[│█]|[│█] +:$' picture.txt; do sleep 0.2; done
grep -q 'dots (:)' "$FOLDER/task.md"
