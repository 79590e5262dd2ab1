#!/usr/bin/env bash
# Creates a small cluster in an AWS account, rolls it, corrects drift, compares it with kops, restores etcd, and deletes it. Quorate has only
# the role that quorate iam-policy prints. See docs/how-to/test-quorate-in-your-aws-account.md. It needs quorate, kops, aws and git on the PATH.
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
settle=${SETTLE:-20}           # seconds that IAM and Auto Scaling get to act on a change
as_role=(--role-arn "arn:aws:iam::$ACCOUNT:role/$run")
probe=$run-probe # a group beside the cluster, on which to try Auto Scaling
service='' balancer='' targets=''

step() { printf '\n== %s %s\n' "$(date -u +%T)" "$*"; }
fail() { echo "FAILED: $*" >&2; exit 1; }
ec2() { aws ec2 "$@" --output text | tr '\t' '\n' | sed '/^$/d' | sort; }
list_instances() { ec2 describe-instances --filters "$owned" Name=instance-state-name,Values=pending,running,stopping,stopped --query 'Reservations[].Instances[].InstanceId'; }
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
	quorate run --repo clusters.git --cache-dir service --poll 2s "${as_role[@]}" ${RUN_FLAGS:-} >>service.log 2>&1 &
	service=$!
}

stop_service() {
	[ -z "$service" ] || { kill "$service" 2>/dev/null; wait "$service"; } || true
	service=
}

# write_policies gives the role what quorate iam-policy prints for the manifests, and nothing else.
write_policies() {
	local file policy
	delete_policies
	rm -rf policies
	quorate iam-policy --apply clusters --account "$ACCOUNT" --dir policies >/dev/null
	for file in policies/*.json; do
		policy=$(aws iam create-policy --policy-name "$run-$(basename "$file" .json)" --policy-document "file://$file" --query Policy.Arn --output text)
		aws iam attach-role-policy --role-name "$run" --policy-arn "$policy"
	done
	sleep "$settle" # IAM cannot be asked whether a policy has reached the other services
}

delete_policies() {
	local policy
	for policy in $(aws iam list-attached-role-policies --role-name "$run" --query 'AttachedPolicies[].PolicyArn' --output text); do
		aws iam detach-role-policy --role-name "$run" --policy-arn "$policy"
		aws iam delete-policy --policy-arn "$policy"
	done
}

# add_to_workers LINE adds a field to the first group of workers. The others are empty.
add_to_workers() {
	awk -v line="  $1" '{ print } $0 == "  role: Node" && !seen++ { print line }' clusters/cluster.yaml >edited.yaml
	mv edited.yaml clusters/cluster.yaml
}

# create_balancer creates a network load balancer whose target group checks the SSH port.
create_balancer() {
	local vpc
	vpc=$(ec2 describe-vpcs --filters "$owned" --query 'Vpcs[].VpcId')
	targets=$(aws elbv2 create-target-group --name "$run" --protocol TCP --port 22 --vpc-id "$vpc" --query 'TargetGroups[0].TargetGroupArn' --output text)
	aws elbv2 modify-target-group-attributes --target-group-arn "$targets" --attributes Key=deregistration_delay.timeout_seconds,Value=120 >/dev/null
	balancer=$(aws elbv2 create-load-balancer --name "$run" --type network --scheme internal --subnets "$(query_workers VPCZoneIdentifier)" \
		--query 'LoadBalancers[0].LoadBalancerArn' --output text)
	aws elbv2 create-listener --load-balancer-arn "$balancer" --protocol TCP --port 22 --default-actions "Type=forward,TargetGroupArn=$targets" >/dev/null
}

await_success() { await_result || fail "the commit was not applied"; }

# await_result prints each new status of the last commit, until it is a success or a failure. The service retries errors by itself.
await_result() {
	local status shown='' end=$((SECONDS + step_limit))
	while ((SECONDS < end)); do
		kill -0 "$service" 2>/dev/null || fail "the service has exited: $(tail -n 3 service.log)"
		status=$(git -C clusters.git notes --ref=quorate show main 2>/dev/null | grep -E 'quorate/(apply|manifests)' || true)
		[ "$status" = "$shown" ] || echo "$status"
		shown=$status
		case $status in
		*': failure: '*) return 1 ;;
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

# verdict NAME COMMAND… says whether AWS behaves as the simulator assumes, where no source tells. Quorate must work either way.
verdict() {
	local answer=yes
	"${@:2}" || answer=no
	echo "verdict: $1: $answer" >>verdicts.txt
}

# within SECONDS WANT COMMAND… reports whether the command prints WANT in time.
within() {
	local end=$((SECONDS + $1))
	until [ "$("${@:3}" 2>&1)" = "$2" ]; do
		((SECONDS < end)) || return 1
		sleep 2
	done
}

query_group() { aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names "$1" --query "AutoScalingGroups[0] | $2" --output text; }
query_workers() { query_group "$workers" "$1"; }
count_instances() { list_instances | wc -l | tr -d ' '; }
count_plan_changes() { quorate plan clusters "${as_role[@]}" | grep -cE '^Plan for .*: [0-9]+ '; }
has_snapshots() { list_snapshots | awk 'END { print (NR >= 2) }'; }

query_latest() { ec2 describe-launch-template-versions --launch-template-name "$workers" --versions "\$Latest" --query "LaunchTemplateVersions[0].$1"; }
add_version() { ec2 create-launch-template-version --launch-template-name "$workers" --source-version "$1" --launch-template-data "$2" >/dev/null; }
count_refusals() {
	aws autoscaling update-auto-scaling-group --auto-scaling-group-name "$workers" --launch-template "LaunchTemplateName=$workers,Version=\$Latest" 2>&1 |
		grep -c 'valid fully-formed launch template'
}

on_probe() { aws autoscaling "$1" --auto-scaling-group-name "$probe" "${@:2}"; }
count_running() { ec2 describe-instances --instance-ids "$1" --filters Name=instance-state-name,Values=running --query 'length(Reservations)'; }
count_targets() { aws elbv2 describe-target-health --target-group-arn "$targets" --query "length(TargetHealthDescriptions[?Target.Id=='$1' || Target.Id=='$2'])"; }
terminate() { aws autoscaling terminate-instance-in-auto-scaling-group --instance-id "$1" "$2" >/dev/null; }

# create_probe starts a group of two small instances, first and second, and takes both out of the target group as Quorate would.
create_probe() {
	ec2 create-launch-template --launch-template-name "$probe" \
		--launch-template-data "ImageId=$(query_latest LaunchTemplateData.ImageId),InstanceType=t3.micro" >/dev/null
	on_probe create-auto-scaling-group --launch-template "LaunchTemplateName=$probe" --min-size 0 --max-size 2 --desired-capacity 2 \
		--vpc-zone-identifier "$(query_workers VPCZoneIdentifier)" --target-group-arns "$targets"
	within 600 2 query_group "$probe" "length(Instances[?LifecycleState=='InService'])" || fail "the instances of $probe did not start"

	read -r first second <<<"$(query_group "$probe" 'Instances[].InstanceId')"
	aws elbv2 deregister-targets --target-group-arn "$targets" --targets "Id=$first" "Id=$second"
	within 600 0 count_targets "$first" "$second" || fail "the instances of $probe did not leave their target group"
}

terminates_at_once() { terminate "$second" --no-should-decrement-desired-capacity && within 240 0 count_running "$second"; }

# shows_every_launch tries three times to suspend the group in the moment in which it decides to launch.
shows_every_launch() {
	local seen
	for _ in 1 2 3; do
		on_probe set-desired-capacity --desired-capacity 0
		on_probe resume-processes
		within 600 0 query_group "$probe" 'length(Instances)' || fail "the instances of $probe did not end"

		on_probe set-desired-capacity --desired-capacity 1
		on_probe suspend-processes --scaling-processes Launch
		seen=$(query_group "$probe" 'length(Instances)')
		sleep "$settle"
		[ "$(query_group "$probe" 'length(Instances)')" = "$seen" ] || return 1
	done
}

count_failed_launches() { on_probe describe-scaling-activities --query "length(Activities[?StatusCode=='Failed' || StatusCode=='Cancelled'])" --output text; }
list_warm() { on_probe describe-warm-pool --query "Instances[?LifecycleState=='Warmed:Stopped'].InstanceId" --output text; }
count_warm() { list_warm | wc -w | tr -d ' '; }

# skips_terminated_warm_instance ends a warm instance through EC2, as a rollout does, and lets the group grow at once.
skips_terminated_warm_instance() {
	local failures
	on_probe resume-processes
	within 600 0 query_group "$probe" 'length(Instances)' || fail "the instances of $probe did not end"
	on_probe put-warm-pool --min-size 1 --max-group-prepared-capacity 1
	within 900 1 count_warm || fail "the warm pool of $probe did not fill"

	failures=$(count_failed_launches)
	aws ec2 terminate-instances --instance-ids "$(list_warm)" >/dev/null
	on_probe set-desired-capacity --desired-capacity 1
	within 900 1 query_group "$probe" "length(Instances[?LifecycleState=='InService'])" && [ "$(count_failed_launches)" = "$failures" ]
}

# simulator_allows ACTION ARN [FLAG…] reports whether IAM's simulator allows a request, given a policy that does.
simulator_allows() {
	local decision policy='{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "'"$1"'", "Resource": "'"$2"'"}]}'
	decision=$(aws iam simulate-principal-policy --policy-source-arn "${as_role[1]}" --policy-input-list "$policy" \
		--action-names "$1" --resource-arns "$2" "${@:3}" --query 'EvaluationResults[0].EvalDecision' --output text)
	[ "$decision" = allowed ]
}

# restore_etcd overwrites etcd's data with the newest backup.
restore_etcd() {
	local backup id
	quorate backups clusters "${as_role[@]}" >backups.txt || fail "the backups cannot be listed"
	backup=$(awk '$1 == "quorate.dev/restore:" { gsub(/"/, ""); print $2 }' backups.txt)
	id=$(awk '$1 == "quorate.dev/confirm:" { print $2; exit }' backups.txt)
	[ -n "$backup" ] || fail "there is no backup to restore"
	quorate restore clusters --from "$backup" --confirm "$id" "${as_role[@]}" >restore.log 2>&1
}

# empty_group NAME LINE prints an InstanceGroup without instances.
empty_group() {
	printf '%s\n' --- 'apiVersion: kops.k8s.io/v1alpha2' 'kind: InstanceGroup' "metadata: {name: $1, labels: {kops.k8s.io/cluster: $cluster}}" \
		"spec: {role: Node, image: '$image', machineType: t3.medium, minSize: 0, maxSize: 1, subnets: [${zones%%,*}], $2}"
}

# delete_probes deletes what this script has put into the cluster's VPC.
delete_probes() {
	if on_probe delete-auto-scaling-group --force-delete 2>/dev/null; then
		within 900 0 aws autoscaling describe-auto-scaling-groups --auto-scaling-group-names "$probe" --query 'length(AutoScalingGroups)'
	fi
	aws ec2 delete-launch-template --launch-template-name "$probe" >/dev/null 2>&1
	[ -z "$balancer" ] || aws elbv2 delete-load-balancer --load-balancer-arn "$balancer"
}

delete_cluster() {
	step "Deleting $cluster. Do not interrupt this. If it does not finish, run: kops delete cluster $cluster --state $KOPS_STATE_STORE --region $AWS_REGION --yes"
	local result=0 snapshot volume leftovers
	stop_service
	delete_probes
	awk -v name="$cluster" '{ print } $0 == "  name: " name { print "  annotations: {quorate.dev/deletion: " name "}" }' clusters/cluster.yaml >edited.yaml
	mv edited.yaml clusters/cluster.yaml # beside a service, quorate apply takes manifests only from a current clone
	if [ -z "$(git -C clusters rev-list --all)" ]; then
		echo "No cluster was created."
	elif ! quorate apply clusters --yes "${as_role[@]}" >deletion.log 2>&1; then
		tail -n 3 deletion.log
		echo "FAILED: Quorate could not delete the cluster; trying kops" >&2
		result=1
		kops delete cluster "$cluster" --yes || kops delete cluster "$cluster" --external --cloud aws --region "$AWS_REGION" --yes
	fi
	[ -z "$targets" ] || aws elbv2 delete-target-group --target-group-arn "$targets" || result=1
	{ delete_policies && aws iam delete-role --role-name "$run"; } || result=1
	for snapshot in $(list_snapshots); do # Quorate keeps snapshots of the etcd volumes
		aws ec2 delete-snapshot --snapshot-id "$snapshot" >/dev/null
	done
	for volume in $(ec2 describe-volumes --filters "$owned" Name=tag:Name,Values='retired.*','spare.*' --query 'Volumes[].VolumeId'); do
		aws ec2 delete-volume --volume-id "$volume" >/dev/null # it also keeps the volumes that a restore has replaced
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
	[ ! -e verdicts.txt ] || cat verdicts.txt
	if [ $code = 0 ]; then echo "PASSED. Logs: $PWD"; else echo "FAILED. Logs: $PWD" >&2; fi
	exit $code
}

actual=$(aws sts get-caller-identity --query Account --output text)
[ "$actual" = "$ACCOUNT" ] || fail "these credentials are for account $actual, not $ACCOUNT; nothing was created"
cd "$(mktemp -d "${TMPDIR:-/tmp}/$run.XXXX")"
export KUBECONFIG=$PWD/kubeconfig

step "Writing the manifests of $cluster"
image=ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id
git init --quiet --bare --initial-branch main clusters.git
git init --quiet --initial-branch main clusters
kops create cluster "$cluster" --dry-run --output yaml --cloud aws --zones "$zones" --control-plane-zones "$zones" --node-count 1 \
	--control-plane-size t3.medium --node-size t3.medium --control-plane-volume-size 20 --node-volume-size 20 \
	--dns none --networking cilium --channel none --kubernetes-version "${KUBERNETES_VERSION:-1.35.5}" \
	--admin-access "${API_ACCESS:-0.0.0.0/0}" --network-cidr 172.20.0.0/16 --ssh-access 192.0.2.0/24,172.20.0.0/16 --image "$image" >clusters/cluster.yaml
add_to_workers 'warmPool: {minSize: 1, maxSize: 1}'
cat <<END

This creates an IAM role, up to 8 instances, 12 etcd volumes, 2 load balancers and a VPC in account $ACCOUNT, region $AWS_REGION.
It takes about two hours, and costs about 0.55 US dollars an hour in us-east-1.
Everything is deleted at the end, also after a failure or Ctrl-C.
END
if [ "${YES:-}" != 1 ]; then
	printf "Go on? Only 'yes' is accepted: "
	read -r answer || true
	[ "$answer" = yes ] || { echo "Nothing was created."; exit 1; }
fi

trap finish EXIT
trap 'exit 130' INT TERM HUP PIPE

step "Creating Quorate's role, and checking its access"
aws iam create-role --role-name "$run" --assume-role-policy-document \
	'{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "'"$ACCOUNT"'"}, "Action": "sts:AssumeRole"}]}' >/dev/null
write_policies
quorate doctor clusters "${as_role[@]}" || fail "correct what quorate doctor reports"
quorate plan clusters "${as_role[@]}" >plan.txt || [ $? = 2 ]
grep -E '^(Plan for|  Cost )' plan.txt

step "Creating the cluster"
commit "Create $cluster"
start_service
await_success
quorate check clusters "${as_role[@]}" --wait 15m
quorate doctor clusters "${as_role[@]}"

step "Putting the workers behind a load balancer"
create_balancer
add_to_workers "externalLoadBalancers: [{targetGroupArn: '$targets'}]"
stop_service
write_policies
commit "Attach a target group"
start_service
await_success

step "Replacing every instance"
within 600 5 count_instances || fail "expected 4 instances, and 1 in the warm pool: $(list_instances)"
instances=$(list_instances) volumes=$(list_etcd_volumes)
[ "$(wc -w <<<"$volumes")" -eq 6 ] || fail "expected 6 etcd volumes: $volumes"
sed 's/machineType: t3.medium/machineType: t3.large/' clusters/cluster.yaml >larger.yaml
mv larger.yaml clusters/cluster.yaml
commit "Use larger instances"
await_success
quorate check clusters "${as_role[@]}" --wait 15m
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

# kops does not read a group's warm pool back, so it would report a change even for a cluster of its own.
step "Removing the warm pool"
sed '/warmPool:/d' clusters/cluster.yaml >edited.yaml
mv edited.yaml clusters/cluster.yaml
commit "Remove the warm pool"
await_success

step "Changing AWS by hand while the service is stopped"
stop_service
group=$(ec2 describe-security-groups --filters "Name=group-name,Values=nodes.$cluster" --query 'SecurityGroups[].GroupId')
aws ec2 revoke-security-group-ingress --group-id "$group" --protocol tcp --port 22 --cidr 192.0.2.0/24 >/dev/null
aws autoscaling update-auto-scaling-group --auto-scaling-group-name "$workers" --max-size 2
for _ in $(seq 30); do # AWS may take a moment to show the changes
	quorate plan clusters "${as_role[@]}" >plan.txt || [ $? = 2 ]
	! grep -qF ': 1 create, 1 in-place' plan.txt || break
	sleep 2
done
expect ': 1 create, 1 in-place' cat plan.txt
commit "Change nothing"
start_service
await_success
stop_service
expect ': no changes' quorate plan clusters "${as_role[@]}"

step "Comparing with kops"
kops export kubeconfig "$cluster" --admin
expect 'No changes need to be applied' kops update cluster "$cluster"
expect 'No rolling-update required' kops rolling-update cluster "$cluster"
kops validate cluster "$cluster" --wait 10m

step "Asking what is unknown of Auto Scaling"
create_probe
terminate "$first" --should-decrement-desired-capacity
terminate "$first" --should-decrement-desired-capacity 2>/dev/null || true
verdict a-deregistered-instance-ends-without-a-second-delay within 100 0 count_running "$first"
verdict a-second-termination-leaves-the-capacity-alone test "$(query_group "$probe" DesiredCapacity)" = 1
on_probe update-auto-scaling-group --desired-capacity 1
on_probe suspend-processes --scaling-processes Terminate
verdict a-termination-works-while-terminate-is-suspended terminates_at_once
verdict no-launch-appears-after-its-suspension shows_every_launch
on_probe set-desired-capacity --desired-capacity 0
verdict a-launch-skips-a-warm-instance-that-ec2-has-terminated skips_terminated_warm_instance
on_probe delete-warm-pool --force-delete
on_probe set-desired-capacity --desired-capacity 0

step "Asking what is unknown of IAM's simulator"
verdict the-simulator-takes-a-target-group-for-add-tags simulator_allows elasticloadbalancing:AddTags "$targets"
verdict the-simulator-takes-an-empty-tag-value simulator_allows autoscaling:UpdateAutoScalingGroup "$(query_workers AutoScalingGroupARN)" \
	--context-entries '[{"ContextKeyName": "aws:ResourceTag/empty", "ContextKeyType": "string", "ContextKeyValues": [""]}]'
echo "verdict: github-counts-statuses-against-its-limit-on-content: AWS cannot tell" >>verdicts.txt

empty_group spot "maxPrice: '0.05'" >>clusters/cluster.yaml
empty_group mixed 'mixedInstancesPolicy: {instances: [t3.medium, t3.large], onDemandAboveBase: 0}' >>clusters/cluster.yaml
commit "Add groups of Spot Instances"
start_service
verdict spot-options-and-mixed-instances-read-back-as-written await_result
stop_service

# This comes after the comparison, because kops takes any new version for a reason to replace nodes.
step "Checking what the simulator assumes about launch templates"
good=$(ec2 describe-launch-templates --launch-template-names "$workers" --query 'LaunchTemplates[0].LatestVersionNumber')
content=$(query_latest LaunchTemplateData)
add_version "$good" "KeyName=$run-missing"
belief setting-latest-again-checks-the-template 1 count_refusals
add_version "$good" "ImageId=$(query_latest LaunchTemplateData.ImageId)"
belief a-copied-version-equals-its-source "$content" query_latest LaunchTemplateData

# This comes last, because a restore that fails leaves no control plane.
step "Restoring etcd"
verdict "the-etcd-manager-of-kops-$(kops version --short)-restores-a-backup" restore_etcd
