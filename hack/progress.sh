# shellcheck shell=bash
# The build scripts source this file.

# show_progress NAME [FLAG…] PACKAGE… reads the output of go build -v for those flags and packages. Every 15 seconds, it says how
# many are compiled. Errors go through, and a build from the cache prints nothing.
show_progress() {
	local name=$1 compiled=0 total=0 reported=$SECONDS line
	shift

	while IFS= read -r line; do
		if [[ ! $line =~ ^[[:alnum:]][[:alnum:]._/~+-]*$ ]]; then
			echo "$line"
			continue
		fi

		compiled=$((compiled + 1))
		if ((SECONDS - reported < 15)); then
			continue
		fi

		# Counting takes seconds, which a short build need not spend.
		if ((total == 0)); then
			total=$((compiled + $(go list -deps -f '{{if .Stale}}stale{{end}}' "$@" | wc -l)))
		fi
		printf 'building %s: %d of %d packages after %d min %d s\n' "$name" "$((compiled < total ? compiled : total))" "$total" $((SECONDS / 60)) $((SECONDS % 60))
		reported=$SECONDS
	done >&2
}
