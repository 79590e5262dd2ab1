#!/usr/bin/env bash
# Creates a small cluster in an AWS account, rolls it, corrects drift, compares it with kops, and deletes it. See docs/how-to/test-in-your-aws-account.md.
# It needs quorate, kops, aws and git on the PATH.
set -euo pipefail

usage='usage: make e2e-aws ACCOUNT=123456789012 STATE_STORE=s3://bucket [REGION=us-east-1] [API_ACCESS=203.0.113.7/32] [YES=1]'
[[ ${ACCOUNT:-} =~ ^[0-9]{12}$ && ${STATE_STORE:-} == s3://?* ]] || { echo "$usage" >&2; exit 2; }
for program in quorate kops aws git; do
	command -v $program >/dev/null || { echo "install $program first" >&2; exit 2; }
done

export AWS_REGION=${REGION:-us-east-1} AWS_PAGER=
export AWS_DEFAULT_REGION=$AWS_REGION
zones=${ZONES:-${AWS_REGION}a,${AWS_REGION}b,${AWS_REGION}c}
run=quorate-e2e-$(date -u +%m%d%H%M%S)
cluster=$run.example.com # it has no DNS records, so the domain need not be yours
export KOPS_STATE_STORE=${STATE_STORE%/}/$run
owned="Name=tag:KubernetesCluster,Values=$cluster"
workers=nodes-${zones%%,*}.$cluster
step_limit=${STEP_LIMIT:-3600} # seconds
service=

step() { printf '\n== %s %s\n' "$(date -u +%T)" "$*"; }
fail() { echo "FAILED: $*" >&2; exit 1; }
ec2() { aws ec2 "$@" --output text | tr '\t' '\n' | sed '/^$/d' | sort; }
list_instances() { ec2 describe-instances --filters "$owned" Name=instance-state-name,Values=pending,running --query 'Reservations[].Instances[].InstanceId'; }
list_etcd_volumes() { ec2 describe-volumes --filters "$owned" Name=tag-key,Values=k8s.io/etcd/main,k8s.io/etcd/events --query 'Volumes[].VolumeId'; }
list_snapshots() { ec2 describe-snapshots --owner-ids self --filters "$owned" --query 'Snapshots[].SnapshotId'; }
list_leftovers() {
	list_instances && list_snapshots &&
		ec2 describe-volumes --filters "$owned" Name=status,Values=creating,available,in-use --query 'Volumes[].VolumeId' &&
		ec2 describe-vpcs --filters "$owned" --query 'Vpcs[].VpcId'
}

commit() {
	git -C clusters add .
	git -C clusters -c user.name=e2e -c user.email=e2e@example.com -c commit.gpgsign=false commit --quiet --allow-empty --message "$1"
	git -C clusters push --quiet ../clusters.git main
}

start_service() {
	# shellcheck disable=SC2086 # RUN_FLAGS has several words
	quorate run --repo clusters.git --cache-dir service --poll 2s ${RUN_FLAGS:-} >>service.log 2>&1 &
	service=$!
}

stop_service() {
	[ -z "$service" ] || { kill "$service" 2>/dev/null; wait "$service"; } || true
	service=
}

# await_success prints each new status of the last commit, until it is a success. The service retries errors by itself.
await_success() {
	local status shown='' end=$((SECONDS + step_limit))
	while ((SECONDS < end)); do
		kill -0 "$service" 2>/dev/null || fail "the service has exited: $(tail -n 3 service.log)"
		status=$(git -C clusters.git notes --ref=quorate show main 2>/dev/null | grep -E 'quorate/(apply|manifests)' || true)
		[ "$status" = "$shown" ] || echo "$status"
		shown=$status
		case $status in
		*': failure: '*) fail "$status" ;;
		*"apply/$cluster: success: "*) return ;;
		esac
		sleep 1
	done
	fail "no success within $step_limit seconds"
}

# expect TEXT COMMAND… fails unless the command succeeds and prints the text.
expect() {
	"${@:2}" 2>&1 | tee output
	grep -qF "$1" output || fail "${*:2} did not print: $1"
}

# belief NAME WANT COMMAND… checks something that the simulator only assumes. AWS may take a moment to show it.
belief() {
	local got
	for _ in $(seq 30); do
		got=$("${@:3}" 2>&1) || true
		if [ "$got" = "$2" ]; then
			echo "belief holds: $1"
			return
		fi
		sleep 2
	done
	fail "belief does not hold: $1: got '$got', want '$2'"
}

query_workers() { aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names "$workers" --query "AutoScalingGroups[0] | $1" --output text; }
count_plan_changes() { quorate plan clusters | grep -cE '^Plan for .*: [0-9]+ '; }
has_snapshots() { list_snapshots | awk 'END { print (NR >= 2) }'; }

query_latest() { ec2 describe-launch-template-versions --launch-template-name "$workers" --versions "\$Latest" --query "LaunchTemplateVersions[0].$1"; }
add_version() { ec2 create-launch-template-version --launch-template-name "$workers" --source-version "$1" --launch-template-data "$2" >/dev/null; }
count_refusals() {
	aws autoscaling update-auto-scaling-group --auto-scaling-group-name "$workers" --launch-template "LaunchTemplateName=$workers,Version=\$Latest" 2>&1 |
		grep -c 'valid fully-formed launch template'
}

delete_cluster() {
	step "Deleting $cluster. Do not interrupt this. If it does not finish, run: kops delete cluster $cluster --state $KOPS_STATE_STORE --region $AWS_REGION --yes"
	local result=0 snapshot leftovers
	stop_service
	awk -v name="$cluster" '{ print } $0 == "  name: " name { print "  annotations: {quorate.dev/deletion: " name "}" }' clusters/cluster.yaml >deletion.yaml
	if ! quorate apply deletion.yaml --yes >deletion.log 2>&1; then
		tail -n 3 deletion.log
		echo "FAILED: Quorate could not delete the cluster; trying kops" >&2
		result=1
		kops delete cluster "$cluster" --yes || kops delete cluster "$cluster" --external --cloud aws --region "$AWS_REGION" --yes
	fi
	for snapshot in $(list_snapshots); do # Quorate keeps snapshots of the etcd volumes
		aws ec2 delete-snapshot --snapshot-id "$snapshot" >/dev/null
	done
	if ! leftovers=$(list_leftovers) || [ -n "$leftovers" ]; then
		echo "FAILED: resources with the tag KubernetesCluster=$cluster may be left, and cost money: $leftovers" >&2
		return 1
	fi
	aws s3 rm --quiet --recursive "$KOPS_STATE_STORE/" || result=1
	echo "The cluster and its snapshots are deleted."
	return $result
}

finish() {
	local code=$?
	trap '' INT TERM HUP PIPE
	set +e
	delete_cluster || code=1
	if [ $code = 0 ]; then echo "PASSED. Logs: $PWD"; else echo "FAILED. Logs: $PWD" >&2; fi
	exit $code
}

actual=$(aws sts get-caller-identity --query Account --output text)
[ "$actual" = "$ACCOUNT" ] || fail "these credentials are for account $actual, not $ACCOUNT; nothing was created"
cd "$(mktemp -d "${TMPDIR:-/tmp}/$run.XXXX")"
export KUBECONFIG=$PWD/kubeconfig

step "Checking access, and planning $cluster"
git init --quiet --bare --initial-branch main clusters.git
git init --quiet --initial-branch main clusters
kops create cluster "$cluster" --dry-run --output yaml --cloud aws --zones "$zones" --control-plane-zones "$zones" --node-count 1 \
	--control-plane-size t3.medium --node-size t3.medium --control-plane-volume-size 20 --node-volume-size 20 \
	--dns none --networking cilium --channel none --kubernetes-version "${KUBERNETES_VERSION:-1.35.5}" \
	--admin-access "${API_ACCESS:-0.0.0.0/0}" --ssh-access 192.0.2.0/24 \
	--image ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id >clusters/cluster.yaml
quorate doctor clusters || fail "correct what quorate doctor reports; nothing was created"
quorate plan clusters >plan.txt || [ $? = 2 ]
grep -E '^(Plan for|  Cost )' plan.txt
cat <<END

This creates 4 instances, 6 etcd volumes, a load balancer and a VPC in account $ACCOUNT, region $AWS_REGION. The instances
are replaced by t3.large halfway. It takes about an hour, and costs about 0.50 US dollars an hour in us-east-1.
Everything is deleted at the end, also after a failure or Ctrl-C.
END
if [ "${YES:-}" != 1 ]; then
	printf "Go on? Only 'yes' is accepted: "
	read -r answer || true
	[ "$answer" = yes ] || { echo "Nothing was created."; exit 1; }
fi

trap finish EXIT
trap 'exit 130' INT TERM HUP PIPE

step "Creating the cluster"
commit "Create $cluster"
start_service
await_success
quorate check clusters --wait 15m
quorate doctor clusters

step "Replacing every instance"
instances=$(list_instances) volumes=$(list_etcd_volumes)
[ "$(wc -w <<<"$instances $volumes")" -eq 10 ] || fail "expected 4 instances and 6 etcd volumes: $instances $volumes"
sed 's/machineType: t3.medium/machineType: t3.large/' clusters/cluster.yaml >larger.yaml
mv larger.yaml clusters/cluster.yaml
commit "Use larger instances"
await_success
quorate check clusters --wait 15m
survivors=$(comm -12 <(echo "$instances") <(list_instances))
[ -z "$survivors" ] || fail "these instances were not replaced: $survivors"
[ "$(list_etcd_volumes)" = "$volumes" ] || fail "the etcd volumes are not the same as before"

step "Checking what the simulator assumes"
belief delete-tags-needs-no-value 0 query_workers "length(Tags[?Key=='quorate.dev/rolled-from'])"
belief a-checked-group-still-follows-latest "\$Latest" query_workers LaunchTemplate.Version
belief the-surge-is-taken-back 1 query_workers 'length(Instances)'
belief scale-in-protection-is-taken-back 0 query_workers 'length(Instances[?ProtectedFromScaleIn])'
belief a-snapshot-of-an-attached-volume-keeps-its-tags 1 has_snapshots
belief aws-returns-what-was-written 0 count_plan_changes

step "Changing AWS by hand while the service is stopped"
stop_service
group=$(ec2 describe-security-groups --filters "Name=group-name,Values=nodes.$cluster" --query 'SecurityGroups[].GroupId')
aws ec2 revoke-security-group-ingress --group-id "$group" --protocol tcp --port 22 --cidr 192.0.2.0/24 >/dev/null
aws autoscaling update-auto-scaling-group --auto-scaling-group-name "$workers" --max-size 2
for _ in $(seq 30); do # AWS may take a moment to show the changes
	quorate plan clusters >plan.txt || [ $? = 2 ]
	! grep -qF ': 1 create, 1 in-place' plan.txt || break
	sleep 2
done
expect ': 1 create, 1 in-place' cat plan.txt
commit "Change nothing"
start_service
await_success
stop_service
expect ': no changes' quorate plan clusters

step "Comparing with kops"
kops export kubeconfig "$cluster" --admin
expect 'No changes need to be applied' kops update cluster "$cluster"
expect 'No rolling-update required' kops rolling-update cluster "$cluster"
kops validate cluster "$cluster" --wait 10m

# This comes last, because kops takes any new version for a reason to replace nodes.
step "Checking what the simulator assumes about launch templates"
good=$(ec2 describe-launch-templates --launch-template-names "$workers" --query 'LaunchTemplates[0].LatestVersionNumber')
content=$(query_latest LaunchTemplateData)
add_version "$good" "KeyName=$run-missing"
belief setting-latest-again-checks-the-template 1 count_refusals
add_version "$good" "ImageId=$(query_latest LaunchTemplateData.ImageId)"
belief a-copied-version-equals-its-source "$content" query_latest LaunchTemplateData
