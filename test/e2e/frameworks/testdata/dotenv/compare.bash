# Sources each set in a subshell, and compares the variables that a program would get.
load() {
	local mode=$1 dir=$2 name
	shift 2
	[[ $mode = script && $1 != variables ]] || set -a
	for name; do . "./$dir/$name"; done
	export -n name
	export -p
}
while IFS='|' read -r n _ mode merged names; do
	IFS='|' read -ra sources <<<"$names"
	want=$(load "$mode" "$n/sources" "${sources[@]}" 2>errors)
	if [[ -s errors ]]; then
		echo invalid
	elif [[ $(load "$mode" "$n/merged" "$merged" 2>&1) = "$want" ]]; then
		echo equal
	else
		printf 'differs\twant %q\n' "$want"
	fi
done <index
