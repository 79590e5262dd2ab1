#!/usr/bin/env bash
# Installs the chart and the image of a release as the tutorial does, and operates it. Run it with make soak ONLY=chart.
set -euo pipefail

root=$PWD
work=$NODE_DIR/work
cluster=ha.example.com
manifest=$work/clusters/$cluster/cluster.yaml

export PATH=$root/bin:$root/bin/helm:$PATH XDG_CACHE_HOME=$work/cache GOCACHE=${GOCACHE:-$(go env GOCACHE)} GOPROXY=off DOCKER_CONFIG=$work
export {SSL_CERT_FILE,CURL_CA_BUNDLE,GIT_SSL_CAINFO}=$NODE_DIR/pki/ca.crt GIT_CONFIG_GLOBAL=/dev/null
export GIT_{AUTHOR,COMMITTER}_NAME=Ann GIT_{AUTHOR,COMMITTER}_EMAIL=ann@example.com
export AWS_ENDPOINT_URL=http://10.20.0.2:4566 AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x AWS_DEFAULT_REGION=us-east-1

step() { printf '== %s %s\n' "$(date +%T)" "$*"; }
start() { "${@:2}" >>"$NODE_DIR/logs/$1.log" 2>&1 & }
k() { kubectl --namespace quorate "$@"; }

fail() {
	k get pods
	k logs statefulset/quorate --all-pods --tail 20
	list_statuses
	echo "FAILED: $*" >&2
	exit 1
}

# await PATTERN COMMAND… runs the command until its output matches.
await() {
	local end=$((SECONDS + 600))
	until grep -qE "$1" <<<"$("${@:2}" 2>&1)"; do
		((SECONDS < end)) || fail "${*:2} did not print: $1"
		sleep 1
	done
}

# expect PATTERN COMMAND… fails unless the output of the command matches now.
expect() {
	local output
	output=$("${@:2}" 2>&1) || true
	grep -qE "$1" <<<"$output" || fail "${*:2} did not print $1, but: $output"
}

start_registry() {
	cat >registry.yaml <<-END
		version: 0.1
		storage: {filesystem: {rootdirectory: /var/lib/registry}}
		http: {addr: "10.20.0.4:443", tls: {certificate: $NODE_DIR/pki/server.crt, key: $NODE_DIR/pki/server.key}}
	END
	start registry docker-registry serve registry.yaml
	await '^\{\}' curl -s https://registry.example.com/v2/
}

start_region() {
	echo '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}' >admin.json
	start region quorate sim --listen 10.20.0.2:4566 --socks 10.20.0.2:4567 --dir /run/volumes --speed 40 --iam-policy admin.json
	await 123456789012 aws sts get-caller-identity
}

api() { curl -s -X "$1" -u ann:password -H 'Content-Type: application/json' "https://git.example.com/api/v1$2" ${3:+-d "$3"}; }
create_token() { api POST /users/ann/tokens '{"name": "'"$1"'", "scopes": ["write:repository", "write:issue", "read:user"]}' | jq -j .sha1; }

start_gitea() {
	local home=/var/lib/gitea
	local gitea=(env -u GIT_CONFIG_GLOBAL "HOME=$home" USER=root "$(realpath "$root/bin/gitea/gitea")" --config "$home/app.ini")
	mkdir $home
	cat >$home/app.ini <<-END
		WORK_PATH = $home
		I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
		[server]
		PROTOCOL = https
		HTTP_ADDR = 10.20.0.3
		HTTP_PORT = 443
		ROOT_URL = https://git.example.com/
		CERT_FILE = $NODE_DIR/pki/server.crt
		KEY_FILE = $NODE_DIR/pki/server.key
		DISABLE_SSH = true
		[database]
		DB_TYPE = sqlite3
		SQLITE_JOURNAL_MODE = WAL
		SQLITE_TIMEOUT = 20000
		[security]
		INSTALL_LOCK = true
		PASSWORD_HASH_ALGO = pbkdf2_v1
		[indexer]
		ISSUE_INDEXER_TYPE = db
	END
	start gitea "${gitea[@]}" web
	await pass curl -s https://git.example.com/api/healthz

	"${gitea[@]}" admin user create --admin --username ann --password password --email ann@example.com --must-change-password=false
	api POST /orgs '{"username": "acme"}'
	api POST /orgs/acme/repos '{"name": "clusters", "default_branch": "main", "private": true}'
}

push() {
	git -C clusters add .
	git -C clusters commit --quiet --allow-empty --message "$1"
	git -C clusters push --quiet https://ann:password@git.example.com/acme/clusters.git main
}

head_commit() { git -C "$work/clusters" rev-parse HEAD; }
list_statuses() { api GET "/repos/acme/clusters/commits/$(head_commit)/status" | jq -r '.statuses[]? | "\(.context) \(.status): \(.description)"'; }
count_red_statuses() { api GET "/repos/acme/clusters/commits/$(head_commit)/statuses?limit=50" | jq 'map(select(.status == "error" or .status == "failure")) | length'; }
await_applied() { await '^quorate/apply success' list_statuses; }

create_role() {
	local file policy
	aws iam create-role --role-name quorate --assume-role-policy-document \
		'{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRoleWithWebIdentity"}]}'
	quorate iam-policy --apply clusters --account 123456789012 --dir policies
	for file in policies/*.json; do
		policy=$(aws iam create-policy --policy-name "$(basename "$file" .json)" --policy-document "file://$file" --query Policy.Arn --output text)
		aws iam attach-role-policy --role-name quorate --policy-arn "$policy"
	done
}

# follow PAGE PATTERN runs the commands of the docs that match, each with its continuation lines.
follow() {
	local commands
	commands=$(sed -e :join -e '/\\$/ {N; s/\\\n//; b join}' "$root/docs/$1" | grep -E "^ *($2)" | sed s/github.com/git.example.com/)
	(cd "$root" && eval "${commands//--from-file=token/--from-file=$work/token}")
}

# The programs of the image were built before the network was cut.
make() { command make --silent -o dist/programs/linux/amd64 "$@"; }
helm() { command helm "$@" --values "$root/hack/chart/values.yaml"; }

ask() { curl -s --max-time 5 "http://$(k get pod "$1" -o 'jsonpath={.status.podIP}'):8081$2"; }
describe_pod() { k get pod "$1" -o 'jsonpath={.metadata.uid} {.status.containerStatuses[0].ready}'; }
await_pods() { k rollout status statefulset/quorate --timeout 10m >/dev/null || fail "the pods are not ready"; }

find_leader() {
	local pod
	for pod in quorate-{0,1}; do
		! grep -qx 'quorate_leading 1' <<<"$(ask "$pod" /metrics)" || echo "$pod"
	done
}

evict() {
	kubectl create --raw "/api/v1/namespaces/quorate/pods/$1/eviction" -f - <<<'{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'"$1"'"}}'
}

# enforce_network_policy turns the egress ports of the installed policy into rules of the node, because the bridge enforces none.
enforce_network_policy() {
	local protocol port
	iptables -N PODS
	iptables -I INPUT -i pods -m conntrack --ctstate NEW -j PODS
	k get networkpolicy -o json | jq -r '.items[].spec.egress[] | select(.to == null) | .ports[] | "\(.protocol) \(.port)"' |
		while read -r protocol port; do iptables -A PODS -p "$protocol" --dport "$port" -j ACCEPT; done
	iptables -A PODS -j DROP
}

# try_bad_upgrade REASON FLAG… upgrades with a mistake, which the first pod must give as its reason not to be ready, and rolls back.
try_bad_upgrade() {
	local before
	before=$(describe_pod quorate-0)
	command helm upgrade quorate "$root/charts/quorate" --namespace quorate --reuse-values "${@:2}" >/dev/null

	await "$1" ask quorate-1 /readyz
	expect '^quorate-0$' find_leader
	expect "^$before$" describe_pod quorate-0
	expect false describe_pod quorate-1
	expect '^0$' count_red_statuses

	command helm rollback quorate --namespace quorate >/dev/null
	await_pods
}

mkdir -p "${manifest%/*}"
cd "$work"

step "Starting a registry, the simulated region and Gitea"
start_registry
start_region
start_gitea >/dev/null
git init --quiet --initial-branch main clusters
cp "$root/examples/$cluster/cluster.yaml" "$manifest"
push "Add a cluster"
create_role >/dev/null 2>&1
create_token first >token

step "Following the tutorial"
follow how-to/adopt-a-cluster.md 'make image|kubectl create namespace|kubectl --namespace quorate create secret'
kubectl label namespace quorate pod-security.kubernetes.io/enforce=restricted
k create configmap private-ca --from-file "$NODE_DIR/pki/ca.crt"
follow how-to/adopt-a-cluster.md 'helm install' >/dev/null || fail "the pods are not ready"
enforce_network_policy
await_applied

step "Running doctor in a pod"
expect "the kernel confines kops" k exec quorate-0 -- quorate doctor
expect "can manage $cluster" k exec quorate-0 -- quorate doctor

step "Evicting the leader in a rollout"
leader=$(find_leader)
sed -i '/role: Node/,$ s/t3.medium/m5.large/' "$manifest"
push "Use larger workers"
await SetInstanceProtection k logs "$leader"
evict "$leader" >/dev/null
expect 'disruption budget' evict "quorate-$((1 - ${leader#*-}))"
await_applied
await_pods

step "Rotating the token"
create_token second >token
k create secret generic quorate --from-file token --from-literal wrong=wrong --dry-run=client -o yaml | k replace -f -
api DELETE /users/ann/tokens/first
push "Change nothing"
await_applied

step "Upgrading"
follow how-to/upgrade-quorate.md 'make image|helm upgrade' >/dev/null || fail "the upgrade has failed"
expect '^(registry.example.com/quorate:0.2.0 ?){2}$' k get pods -o 'jsonpath={.items[*].spec.containers[*].image}'
push "Change nothing again"
await_applied

step "Upgrading with a wrong token, a wrong digest of kops, and no route to STS"
try_bad_upgrade 'the repository cannot be used' --set credentials.keys.hostToken=wrong
try_bad_upgrade "kops for $cluster cannot be used" --set "kops.sha256={$(sha256sum <<<other | cut -c-64)}"
try_bad_upgrade 'it is unknown which service leads' --set-json "env=$(k get statefulset quorate -o json |
	jq -c '[.spec.template.spec.containers[0].env[] | select(.name | test("ENDPOINT|PROXY|SSL"))] | .[0].value = "https://sts.example.com"')"

expect '^0 0$' k get pods -o 'jsonpath={..restartCount}'
echo PASSED
