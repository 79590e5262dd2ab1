package rules

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// HealthChecks are what an environment asks of its clusters during a rollout and a soak, beyond nodes and system pods.
type HealthChecks struct {
	// Bake is how long everything must stay healthy after the first node has been replaced.
	Bake   time.Duration
	Checks []Check
}

// A Check is a CloudWatch alarm or a Prometheus query.
type Check struct {
	Name string
	// Alarm is the name of one in the cluster's account and region.
	Alarm string
	// Prometheus is the base URL of a server. The check fails if Query returns a value above Max.
	Prometheus, Query string
	Max               float64
	// Commit is set if the head of the branch no longer has this definition, and is a commit that does.
	Commit string
}

// WithEarlier adds the checks of an earlier commit that have been removed or changed since, and takes the longer bake time.
// Two checks of the result can have the same name; the newer one is first.
func (h HealthChecks) WithEarlier(earlier HealthChecks, commit string) HealthChecks {
	h.Bake = max(h.Bake, earlier.Bake)
	h.Checks = slices.Clone(h.Checks)
	for _, c := range earlier.Checks {
		c.Commit = commit
		if !slices.ContainsFunc(h.Checks, func(other Check) bool { other.Commit = commit; return other == c }) {
			h.Checks = append(h.Checks, c)
		}
	}
	return h
}

// clusterVariable stands for the name of the cluster.
const clusterVariable = "${cluster}"

// For fills in the name of a cluster.
func (c Check) For(cluster string) Check {
	for _, field := range []*string{&c.Alarm, &c.Prometheus, &c.Query} {
		*field = strings.ReplaceAll(*field, clusterVariable, cluster)
	}
	return c
}

var checkName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

func (r *reader) healthChecks(at string, e environmentDocument) (h HealthChecks) {
	if e.Bake != "" {
		var err error
		if h.Bake, err = time.ParseDuration(e.Bake); err != nil || h.Bake < 0 {
			r.Errorf(at+".bake", "%q is not a duration; write one such as 10m", e.Bake)
		}
	}
	for i, doc := range e.Checks {
		path := fmt.Sprintf("%s.checks[%d]", at, i)
		if !checkName.MatchString(doc.Name) || slices.ContainsFunc(h.Checks, func(other Check) bool { return other.Name == doc.Name }) {
			r.Errorf(path+".name", "%q is not a unique name of letters, digits and dashes; write one such as error-rate", doc.Name)
		}
		h.Checks = append(h.Checks, r.healthCheck(path, doc))
	}
	return h
}

func (r *reader) healthCheck(at string, doc checkDocument) Check {
	c := Check{Name: doc.Name, Alarm: doc.Alarm, Prometheus: doc.Prometheus, Query: doc.Query}
	switch {
	case doc.Alarm != "" && doc.Prometheus == "" && doc.Query == "" && doc.Max == nil:
		return c
	case doc.Alarm != "" || doc.Prometheus == "" || doc.Query == "" || doc.Max == nil:
		r.Errorf(at, "write either alarm, or all of prometheus, query and max")
		return c
	}
	c.Max = *doc.Max
	// The value is not quoted: it may have a password in it.
	if u, err := url.Parse(c.For("cluster").Prometheus); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		r.Errorf(at+".prometheus", "write the server's base URL without credentials, such as http://prometheus.monitoring:9090")
	}
	return c
}

func (h HealthChecks) String() string {
	return cmp.Or(listed(h.Checks, Check.String, "; "), "none") + ", bake " + printable.Duration(h.Bake)
}

func (c Check) String() string {
	if c.Alarm != "" {
		return c.Name + " (alarm " + c.Alarm + ")"
	}
	return fmt.Sprintf("%s (%s at most %g, from %s)", c.Name, c.Query, c.Max, c.Prometheus)
}
