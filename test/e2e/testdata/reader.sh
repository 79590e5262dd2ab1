# The shell of a reader of the tutorials. The script command "page" appends their commands. Each function stands in for something
# that a test cannot have, or cannot wait for.
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
set -E
trap 'echo "exit $?: $BASH_COMMAND" >&2; exit 1' ERR
ln -sf "$REPOSITORY/charts" .

# The programs are built already.
make() { command make -n -C "$REPOSITORY" "$@" >/dev/null; }

quorate() {
	[ "$*" != "demo --exit" ] || set -- "$@" --help # the-demo-succeeds runs this very command
	[ "$1" != sim ] || set -- "$@" --speed 200
	[ "$1" != run ] || set -- "$@" --poll 1s --soon 1s
	[ "$1" != apply ] || set -- "$@" --interval 500ms
	[ $BASHPID = $$ ] || exec quorate "$@" # in the background it is the job itself, which the trap ends
	command quorate "$@" || { local code=$?; [ "$1 $code" = "plan 2" ] || { echo "failed: quorate $*" >&2; return $code; }; }
}

# The Git host is a folder, so statuses are notes.
example_url=https://github.com/acme/clusters.git
hosted=$WORK/hosted.git
command git init --quiet --bare --initial-branch main "$hosted"
await_green_status() {
	until command git -C "$hosted" log -1 --notes=quorate 2>/dev/null | grep 'apply/ha.example.com: success'; do
		kill -0 $!
		sleep 0.2
	done
}
git() {
	[[ $* != *"fetch --quiet $example_url"* ]] || await_green_status
	command git "${@/$example_url/$hosted}"
}

# The simulator has no CloudFormation.
aws() {
	if [ "$1 $2" = "cloudformation deploy" ]; then deploystack "$4" "$6"; else command aws "$@"; fi
}

# Kubernetes has no kubelet here. This starts the pod's command, with the role that the stack gives to its service account.
helm() {
	local argument arguments=() role=arn:aws:iam::123456789012:role/quorate
	for argument; do [ "$argument" = --wait ] || arguments+=("$argument"); done
	command helm "${arguments[@]}"
	[ "$(kubectl -n quorate get statefulset quorate -o 'jsonpath={.spec.template.spec.serviceAccountName}')" = quorate ]
	mapfile -t arguments < <(kubectl -n quorate get statefulset quorate -o 'jsonpath={range .spec.template.spec.containers[0].args[*]}{@}{"\n"}{end}' |
		sed -e "s|$example_url|$hosted|" -e "s|/var/lib/quorate|$WORK/cache|" -e /^--listen/d -e /^--host-token-file/d)
	KOPS_STATE_STORE='' quorate "${arguments[@]}" --role-arn "$role" &
	await_green_status
}
