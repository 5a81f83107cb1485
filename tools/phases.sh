#!/usr/bin/env bash
# phases.sh PHASE... runs make for each phase in turn, and prints their times. A phase is a target.
# Targets joined by "+" run side by side, and those joined by "," one after the other: a,b+c.
# It stops at the first failure. With DONE=DIR it goes on instead, notes each passed target in DIR,
# and skips those that are noted there.
set -u
times=$(mktemp)
trap 'rm -f "$times"' EXIT

note() { printf '  %-24s %3d min %2d s  %s\n' "$1" $(($2 / 60)) $(($2 % 60)) "$3" >>"$times"; }

# run_targets runs targets in turn, up to the first that fails.
run_targets() {
	for target in "$@"; do
		local began=$SECONDS
		if [ -n "${DONE:-}" ] && [ -e "$DONE/$target" ]; then
			note "$target" "$(cat "$DONE/$target")" "passed before"
		elif DONE='' "${MAKE:-make}" --no-print-directory "$target"; then
			note "$target" $((SECONDS - began)) passed
			[ -z "${DONE:-}" ] || { mkdir -p "$DONE" && echo $((SECONDS - began)) >"$DONE/$target"; }
		else
			note "$target" $((SECONDS - began)) FAILED
			return 1
		fi
	done
}

status=0
set -m # Without job control, a background job would ignore Ctrl-C, and so would the programs under test.
trap 'for job in $(jobs -p); do kill -TERM -- "-$job"; done; wait; exit 130' INT TERM
for phase in "$@"; do
	lanes=()
	for lane in ${phase//+/ }; do
		run_targets ${lane//,/ } </dev/null &
		lanes+=($!)
	done
	for lane in "${lanes[@]}"; do wait "$lane" || status=1; done
	[ $status = 0 ] || [ -n "${DONE:-}" ] || break
done
note "in all" $SECONDS "$([ $status = 0 ] && echo passed || echo FAILED)"
printf '\nPhases:\n%s\n' "$(cat "$times")"
exit $status
