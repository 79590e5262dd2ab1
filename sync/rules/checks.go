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

// HealthChecks are an environment's extra health requirements while a cluster applies a change, and afterwards while later
// environments wait for it to stay healthy. Nodes and system pods are always checked.
type HealthChecks struct {
	// Bake is how long everything must stay healthy after the first node has been replaced.
	Bake   time.Duration
	Checks []Check
}

// A Check is a CloudWatch alarm or a Prometheus query.
type Check struct {
	Name string
	// Alarm is the name of a CloudWatch alarm in the cluster's account and region.
	Alarm string

	// Prometheus is the base URL of a server. The check fails if Query returns a value above Max.
	Prometheus string
	Query      string
	Max        float64
}

// clusterVariable is the placeholder for the cluster name in a check.
const clusterVariable = "${cluster}"

// ForCluster returns the check with ${cluster} replaced by the cluster name.
func (c Check) ForCluster(cluster string) Check {
	c.Alarm = strings.ReplaceAll(c.Alarm, clusterVariable, cluster)
	c.Prometheus = strings.ReplaceAll(c.Prometheus, clusterVariable, cluster)
	c.Query = strings.ReplaceAll(c.Query, clusterVariable, cluster)
	return c
}

var checkName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

func (r *reader) parseHealthChecks(at string, env environmentDocument) HealthChecks {
	health := HealthChecks{Bake: r.parseDuration(at+".bake", env.Bake, "10m")}

	for i, doc := range env.Checks {
		path := itemPath(at+".checks", i)
		isDuplicate := slices.ContainsFunc(health.Checks, func(other Check) bool { return other.Name == doc.Name })
		if isDuplicate || !checkName.MatchString(doc.Name) {
			r.Errorf(path+".name", "%q is not a unique name of letters, digits and dashes; write one such as error-rate", doc.Name)
		}
		health.Checks = append(health.Checks, r.parseHealthCheck(path, doc))
	}
	return health
}

func (r *reader) parseHealthCheck(at string, doc checkDocument) Check {
	check := Check{Name: doc.Name, Alarm: doc.Alarm, Prometheus: doc.Prometheus, Query: doc.Query}
	hasAlarm := doc.Alarm != ""
	hasAnyQueryField := doc.Prometheus != "" || doc.Query != "" || doc.Max != nil
	hasAllQueryFields := doc.Prometheus != "" && doc.Query != "" && doc.Max != nil
	if hasAlarm && !hasAnyQueryField {
		return check
	}
	if hasAlarm || !hasAllQueryFields {
		r.Errorf(at, "write either alarm, or all of prometheus, query and max")
		return check
	}

	check.Max = *doc.Max
	// The message does not quote the URL, which may contain a password.
	if !isBaseURL(check.ForCluster("cluster").Prometheus) {
		r.Errorf(at+".prometheus", "write the server's base URL without credentials, such as http://prometheus.monitoring:9090")
	}
	return check
}

// isBaseURL reports whether address is an HTTP or HTTPS URL with a host, and without credentials or a query.
func isBaseURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	return u.Host != "" && u.User == nil && u.RawQuery == ""
}

// String lists the checks and the bake time.
func (h HealthChecks) String() string {
	return cmp.Or(joinFunc(h.Checks, Check.String, "; "), "none") + ", bake " + printable.Duration(h.Bake)
}

// String names the check, and its alarm or its query.
func (c Check) String() string {
	if c.Alarm != "" {
		return c.Name + " (alarm " + c.Alarm + ")"
	}
	return fmt.Sprintf("%s (%s at most %g, from %s)", c.Name, c.Query, c.Max, c.Prometheus)
}
