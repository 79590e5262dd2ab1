package desired

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/topology"
)

var awsRules = []rule{
	{"tags are tags of AWS, and none of kops's", tagRule},
	{"IAM statements are complete", policyRule},
	{"what is given by ARN can be reached", arnRule},
	{"encryption keys are keys of the region", keyRule},
	{"disks are disks of EBS", diskRule},
	{"extra disks have devices that EC2 knows", deviceRule},
	{"spot instances and several types are possible", mixedRule},
	{"settings are within AWS's bounds", boundsRule},
}

// The limits of AWS for tags (Tagging AWS Resources User Guide, "Tag naming limits and requirements").
const (
	maxTags     = 50
	maxTagKey   = 128
	maxTagValue = 256
)

// ownTags are the beginnings of the keys of tags whose values kops lives on. Of groups it says so itself.
var ownTags = regexp.MustCompile(`^(Name$|KubernetesCluster$|kubernetes\.io/cluster/|k8s\.io/role/|kops\.k8s\.io/)`)

// tagRule asks of cloudLabels what AWS asks of tags. How many they are with those that kops writes itself, [Cluster.Want] sees.
func tagRule(m manifest, r *report) {
	for key := range m.Spec.CloudLabels {
		if ownTags.MatchString(key) {
			r.errorf(m.Source, kopsspec.Join("spec.cloudLabels", key), "kops writes the tag %s itself; remove it from cloudLabels", key)
		}
	}
	checkTags(r, m.Source, m.Spec.CloudLabels)
	for _, g := range m.groups {
		checkTags(r, g.Source, g.Spec.CloudLabels)
	}
}

func checkTags(r *report, s kopsspec.Source, labels map[string]string) {
	for key, value := range labels {
		switch path := kopsspec.Join("spec.cloudLabels", key); {
		case strings.HasPrefix(strings.ToLower(key), "aws:"):
			r.errorf(s, path, "AWS reserves keys that begin with aws:; choose another one")
		case utf8.RuneCountInString(key) > maxTagKey || utf8.RuneCountInString(value) > maxTagValue:
			r.errorf(s, path, "a key has at most %d characters, and a value %d; shorten it", maxTagKey, maxTagValue)
		}
	}
}

// policyRule asks of statements what IAM asks when the role is made, and kops does not (IAM User Guide, "Grammar of the
// IAM JSON policy language").
func policyRule(m manifest, r *report) {
	texts := map[string]string{}
	for role, text := range m.Spec.AdditionalPolicies {
		texts[kopsspec.Join("spec.additionalPolicies", role)] = text
	}
	for i, e := range m.Spec.IAM.ServiceAccountExternalPermissions {
		texts[item("spec.iam.serviceAccountExternalPermissions", i)+".aws.inlinePolicy"] = e.AWS.InlinePolicy
	}
	for path, text := range texts {
		var statements []struct{ Effect, Action, NotAction, Resource, NotResource any }
		if text != "" && json.Unmarshal([]byte(text), &statements) != nil {
			r.errorf(m.Source, path, "expected a JSON list of IAM statements")
		}
		for i, s := range statements {
			if s.Effect == nil || cmp.Or(s.Action, s.NotAction) == nil || cmp.Or(s.Resource, s.NotResource) == nil {
				r.errorf(m.Source, path, "statement %d is not complete; write Effect, Action and Resource", i+1)
			}
		}
	}
}

// arnOf is what a field takes by ARN. A service without regions has none in its ARNs.
type arnOf struct {
	what     string
	service  string
	resource string // what the last part begins with
	regional bool
}

var (
	acmCertificate = arnOf{"certificate of ACM", "acm", "certificate/", true}
	iamCertificate = arnOf{"certificate of IAM", "iam", "server-certificate/", false}
	kmsKey         = arnOf{"KMS key", "kms", "key/", true}
	kmsAlias       = arnOf{"alias of a KMS key", "kms", "alias/", true}
	targetGroup    = arnOf{"target group", "elasticloadbalancing", "targetgroup/", true}
	iamPolicy      = arnOf{"policy of IAM", "iam", "policy/", false}
	iamProfile     = arnOf{"instance profile", "iam", "instance-profile/", false}
)

// example is an ARN as the cluster could have it.
func (a arnOf) example(m manifest) string {
	region := ""
	if a.regional {
		region = m.region
	}
	return fmt.Sprintf("arn:%s:%s:%s:ACCOUNT:%s…", m.partition(), a.service, region, a.resource)
}

// checkARN complains about what is no ARN of any of the given sorts, or is one that the cluster cannot reach:
// nothing in AWS crosses partitions, and services with regions keep to theirs.
func checkARN(r *report, m manifest, s kopsspec.Source, path, text string, sorts ...arnOf) {
	if text == "" {
		return
	}
	parts := strings.SplitN(text, ":", 6) // arn, partition, service, region, account, resource
	i := slices.IndexFunc(sorts, func(a arnOf) bool {
		return len(parts) == 6 && parts[0] == "arn" && parts[2] == a.service && strings.HasPrefix(parts[5], a.resource) && parts[5] != a.resource
	})
	switch {
	case i < 0:
		r.errorf(s, path, "%q is not the ARN of a %s; write one such as %s", text, sorts[0].what, sorts[0].example(m))
	case m.partition() == topology.TestPartition:
		// what is in regions that do not exist is nowhere else either
	case parts[1] != m.partition() || sorts[i].regional && parts[3] != m.region:
		r.errorf(s, path, "the %s is in %s, and cannot be reached from %s of %s, where the cluster is; write one such as %s", sorts[i].what, strings.TrimPrefix(parts[3]+" of "+parts[1], " of "), m.region, m.partition(), sorts[i].example(m))
	}
}

func arnRule(m manifest, r *report) {
	if lb := m.Spec.API.LoadBalancer; lb != nil {
		checkARN(r, m, m.Source, "spec.api.loadBalancer.sslCertificate", lb.SSLCertificate, acmCertificate, iamCertificate)
	}
	checkARN(r, m, m.Source, "spec.iam.permissionsBoundary", m.Spec.IAM.PermissionsBoundary, iamPolicy)
	policies := map[string][]string{}
	for role, arns := range m.Spec.ExternalPolicies {
		policies[kopsspec.Join("spec.externalPolicies", role)] = arns
	}
	for i, e := range m.Spec.IAM.ServiceAccountExternalPermissions {
		policies[item("spec.iam.serviceAccountExternalPermissions", i)+".aws.policyARNs"] = e.AWS.PolicyARNs
	}
	for path, arns := range policies {
		for i, arn := range arns {
			checkARN(r, m, m.Source, item(path, i), arn, iamPolicy)
		}
	}
	for _, g := range m.groups {
		checkARN(r, m, g.Source, "spec.iam.profile", g.Spec.IAM.Profile, iamProfile)
		for i, lb := range g.Spec.ExternalLoadBalancers {
			checkARN(r, m, g.Source, item("spec.externalLoadBalancers", i)+".targetGroupArn", lb.TargetGroupARN, targetGroup)
		}
	}
}

// kmsKeyID is the id of a key, which AWS looks up in its own region; those that several regions have begin with mrk-.
var kmsKeyID = regexp.MustCompile(`^(mrk-[0-9a-f]{32}|[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12})$`)

// keyRule matters because EC2 accepts a volume with a key that is not there, and lets it vanish later.
func keyRule(m manifest, r *report) {
	check := func(s kopsspec.Source, path, key string) {
		if !kmsKeyID.MatchString(key) && !strings.HasPrefix(key, "alias/") {
			checkARN(r, m, s, path, key, kmsKey, kmsAlias)
		}
	}
	for i, e := range m.Spec.EtcdClusters {
		for j, member := range e.Members {
			check(m.Source, memberPath(i, j, "kmsKeyId"), member.KMSKeyID)
			if member.KMSKeyID != "" && !member.EncryptedVolume {
				r.errorf(m.Source, memberPath(i, j, "kmsKeyId"), "the key is used only on an encrypted volume; set encryptedVolume: true")
			}
		}
	}
	for _, g := range m.groups {
		check(g.Source, "spec.rootVolumeEncryptionKey", g.Spec.RootVolumeEncryptionKey)
		for i, v := range g.Spec.Volumes {
			check(g.Source, item("spec.volumes", i)+".key", v.Key)
		}
	}
}

// ebs are the limits of AWS (Amazon EBS User Guide, "Amazon EBS volume types", as of September 2025), zero where there is
// nothing to set. Regions can lag behind: what they refuse, they refuse when the volume is made.
// leastIOPS is what every volume has, however small.
var ebs = map[string]struct{ minGiB, maxGiB, leastIOPS, maxIOPS, iopsPerGiB, maxThroughput int }{
	"gp2":      {minGiB: 1, maxGiB: 16384},
	"gp3":      {minGiB: 1, maxGiB: 65536, leastIOPS: 3000, maxIOPS: 80000, iopsPerGiB: 500, maxThroughput: 2000},
	"io1":      {minGiB: 4, maxGiB: 16384, maxIOPS: 64000, iopsPerGiB: 50},
	"io2":      {minGiB: 4, maxGiB: 65536, maxIOPS: 256000, iopsPerGiB: 1000},
	"standard": {minGiB: 1, maxGiB: 1024},
}

// The sizes of st1 and sc1 volumes in GiB.
const minHardDisk, maxHardDisk = 125, 16384

// iopsPerThroughput is how many IOPS a gp3 volume needs for each MiB/s.
const iopsPerThroughput = 4

// checkDisk complains about what EBS does not make. usual is the size that kops chooses.
func checkDisk(r *report, s kopsspec.Source, path, typ string, size, usual, iops, throughput int) {
	typ = cmp.Or(typ, "gp3")
	size = cmp.Or(size, usual)
	limit, known := ebs[typ]
	switch {
	case !known:
		r.errorf(s, path, "%q is not a volume type that kops supports; use gp3, gp2, io1, io2 or standard", typ)
	case size < limit.minGiB || size > limit.maxGiB:
		r.errorf(s, path, "%d GiB is not a valid size for a %s volume; use %d to %d", size, typ, limit.minGiB, limit.maxGiB)
	case limit.maxIOPS > 0 && iops > min(limit.maxIOPS, max(limit.iopsPerGiB*size, limit.leastIOPS)):
		r.errorf(s, path, "a %s volume of %d GiB cannot have %d IOPS; the limit is %d per GiB, and %d in total", typ, size, iops, limit.iopsPerGiB, limit.maxIOPS)
	case limit.maxThroughput > 0 && throughput > min(limit.maxThroughput, max(iops, limit.leastIOPS)/iopsPerThroughput):
		r.errorf(s, path, "%d MiB/s need %d IOPS, and no %s volume has more than %d MiB/s; raise the IOPS, or lower the throughput", throughput, iopsPerThroughput*throughput, typ, limit.maxThroughput)
	}
}

// What kops takes for the disks of members and instances that have no size.
const usualMember, usualRoot = 20, 64

func diskRule(m manifest, r *report) {
	for i, e := range m.Spec.EtcdClusters {
		for j, v := range e.Members {
			checkDisk(r, m.Source, memberPath(i, j, "volumeType"), v.VolumeType, v.VolumeSize, usualMember, v.VolumeIOPS, v.VolumeThroughput)
		}
	}
	for _, g := range m.groups {
		checkDisk(r, g.Source, "spec.rootVolumeType", g.Spec.RootVolumeType, g.Spec.RootVolumeSize, usualRoot, g.Spec.RootVolumeIOPS, g.Spec.RootVolumeThroughput)
		for i, v := range g.Spec.Volumes {
			if v.Type == "st1" || v.Type == "sc1" { // hard disks serve for data only
				if v.Size < minHardDisk || v.Size > maxHardDisk {
					r.errorf(g.Source, item("spec.volumes", i)+".type", "%d GiB is not a valid size for a %s volume; use %d to %d", v.Size, v.Type, minHardDisk, maxHardDisk)
				}
				continue
			}
			checkDisk(r, g.Source, item("spec.volumes", i)+".type", v.Type, v.Size, 0, v.IOPS, v.Throughput)
		}
	}
}

// deviceName is a name that EC2 takes for an additional disk (Amazon EC2 User Guide, "Device names for volumes").
// The API reference of BlockDeviceMapping also has them without /dev/.
var deviceName = regexp.MustCompile(`^(/dev/)?(sd[a-z]([1-9]|1[0-5])?|xvd[a-z][a-z]?|hd[a-z]([1-9]|1[0-5])?)$`)

// rootDevices are the names that images give to the disk they boot from.
var rootDevices = []string{"/dev/xvda", "/dev/sda", "/dev/sda1"}

func deviceRule(m manifest, r *report) {
	for _, g := range m.groups {
		taken := slices.Clone(rootDevices)
		for i, v := range g.Spec.Volumes {
			device := "/dev/" + strings.TrimPrefix(v.Device, "/dev/")
			switch path := item("spec.volumes", i) + ".device"; {
			case !deviceName.MatchString(v.Device):
				r.errorf(g.Source, path, "%q is not a valid device name for an EBS volume; write one such as /dev/xvdd or /dev/sdf", v.Device)
			case slices.Contains(taken, device):
				r.errorf(g.Source, path, "%s is already used by the root volume or another volume; choose another device", v.Device)
			}
			taken = append(taken, device)
		}
	}
}

// mixedRule has limits of Auto Scaling groups, which Karpenter does not use.
func mixedRule(m manifest, r *report) {
	for _, g := range slices.DeleteFunc(slices.Clone(m.groups), kopsspec.InstanceGroup.Karpenter) {
		if price, err := strconv.ParseFloat(cmp.Or(g.Spec.MaxPrice, "1"), 64); err != nil || price <= 0 {
			r.errorf(g.Source, "spec.maxPrice", "%q is not a price; write US dollars per hour, such as \"0.10\"", g.Spec.MaxPrice)
		}
		p := g.Spec.MixedInstancesPolicy
		if p == nil {
			continue
		}
		if len(p.Instances) > 0 && p.InstanceRequirements != nil {
			r.errorf(g.Source, "spec.mixedInstancesPolicy.instanceRequirements", "AWS accepts either instance types or instance requirements; remove one of them")
		}
		for i, name := range p.Instances {
			if slices.Contains(p.Instances[:i], name) {
				r.errorf(g.Source, item("spec.mixedInstancesPolicy.instances", i), "type %s is listed twice; keep one", name)
			}
		}
		pool := g.Source.Has("spec.warmPool")
		common := m.Source.Has("spec.warmPool") && (g.Role() == kopsspec.Node || g.Role() == kopsspec.APIServer)
		if size := cmp.Or(g.Spec.WarmPool.MaxSize, m.Spec.WarmPool.MaxSize); (pool || common) && number(size, 1) != 0 {
			r.errorf(g.Source, "spec.warmPool", "AWS does not support a warm pool for group %s, which has a mixedInstancesPolicy; give the group warmPool.maxSize: 0", g.Name())
		}
	}
}

// scalingProcesses are what Auto Scaling does by itself (Amazon EC2 Auto Scaling User Guide, "Types of processes").
var scalingProcesses = []string{
	"AddToLoadBalancer", "AlarmNotification", "AZRebalance", "HealthCheck", "InstanceRefresh",
	"Launch", "ReplaceUnhealthy", "ScheduledActions", "Terminate",
}

// boundsRule leaves out what is not written.
func boundsRule(m manifest, r *report) {
	within := func(s kopsspec.Source, path string, n, least, most int) {
		if n != 0 && (n < least || n > most) {
			r.errorf(s, path, "%d is not within AWS's bounds; use %d to %d", n, least, most)
		}
	}
	among := func(s kopsspec.Source, path, word string, known ...string) {
		if word != "" && !slices.Contains(known, word) {
			r.errorf(s, path, "%q is not known here; use %s", word, strings.Join(known, ", "))
		}
	}
	within(m.Source, "spec.warmPool.lifecycleHookTimeout", m.Spec.WarmPool.LifecycleHookTimeout, 30, 7200)
	for _, g := range m.groups {
		if low := number(g.Spec.MinSize, 0); low < 0 {
			r.errorf(g.Source, "spec.minSize", "group %s has minSize %d; use 0 or more", g.Name(), low)
		}
		within(g.Source, "spec.warmPool.lifecycleHookTimeout", g.Spec.WarmPool.LifecycleHookTimeout, 30, 7200)
		if d, _ := time.ParseDuration(g.Spec.MaxInstanceLifetime); d > 365*24*time.Hour {
			r.errorf(g.Source, "spec.maxInstanceLifetime", "AWS allows a lifetime of at most a year; use 24h to 8760h, or 0 for no limit")
		}
		if p := g.Spec.MixedInstancesPolicy; p != nil {
			within(g.Source, "spec.mixedInstancesPolicy.spotInstancePools", p.SpotInstancePools, 1, 20)
			among(g.Source, "spec.mixedInstancesPolicy.onDemandAllocationStrategy", p.OnDemandAllocationStrategy, "prioritized", "lowest-price")
		}
		for i, process := range g.Spec.SuspendProcesses {
			among(g.Source, item("spec.suspendProcesses", i), process, scalingProcesses...)
		}
	}
}
