package rules

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/pathpattern"
)

const stateStoreScheme = "s3://"

// Read decodes and validates quorate.yaml. If there is any problem, the caller must not decide by the result: a misspelled rule
// would silently be a missing rule. The result then has only StateStore, without which the one mistake would also make every
// manifest without configBase invalid.
func Read(data []byte) (Rules, []desired.Problem) {
	r := &reader{}
	var doc document
	r.Source, r.Problems = kopsspec.DecodeStrict(File, data, &doc)

	if len(r.Problems) == 0 {
		r.parseDocument(doc)
	}
	if len(r.Problems) > 0 {
		return Rules{StateStore: findStateStore(r.Source, data)}, r.Problems
	}
	return r.rules, nil
}

// findStateStore returns the state store that an invalid file names, even under a misspelled key, or "".
func findStateStore(source kopsspec.Source, data []byte) string {
	// The source has no root if the file is not YAML, or exceeds the limits for untrusted input.
	if !source.Has("") {
		return ""
	}

	var fields map[string]yaml.Node
	if err := yaml.Unmarshal(data, &fields); err != nil {
		return ""
	}

	key, _ := kopsspec.SuggestName("stateStore", maps.Keys(fields))
	if store := fields[key].Value; strings.HasPrefix(store, stateStoreScheme) {
		return store
	}
	return ""
}

// A reader converts a document to Rules and collects the problems. In its methods, the parameter at is the YAML path that a
// problem is reported for.
type reader struct {
	kopsspec.Report
	rules Rules
}

func (r *reader) parseDocument(doc document) {
	r.ExpectKind("Rules", doc.APIVersion, doc.Kind)

	r.rules.MaxConcurrent = r.parseLimit("atOnce", doc.AtOnce)
	r.rules.MaxConcurrentQuorum = r.parseLimit("quorumAtOnce", doc.QuorumAtOnce)
	r.rules.Adopt = doc.Adopt
	r.rules.StateStore = doc.StateStore
	if doc.StateStore != "" && !strings.HasPrefix(doc.StateStore, stateStoreScheme) {
		r.Errorf("stateStore", "%q is not a state store; write s3://BUCKET", doc.StateStore)
	}

	for i, envDoc := range doc.Environments {
		env := r.parseEnvironment(itemPath("environments", i), envDoc)
		r.rules.Environments = append(r.rules.Environments, env)
	}
}

// itemPath returns the YAML path of an item in a list.
func itemPath(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

// hasEnvironment reports whether an environment that has been parsed so far has this name.
func (r *reader) hasEnvironment(name string) bool {
	return slices.ContainsFunc(r.rules.Environments, func(env Environment) bool { return env.Name == name })
}

func (r *reader) parseLimit(at string, n int) int {
	if n < 0 {
		r.Errorf(at, "%d is not a number of clusters; write 1 or more, or omit it for no limit", n)
	}
	return n
}

// checkPlacement checks the fields that place an environment among the others: its name, its paths, and what it comes after.
func (r *reader) checkPlacement(at string, doc environmentDocument) {
	if doc.Name == "" || r.hasEnvironment(doc.Name) {
		r.Errorf(at+".name", "%q is not a unique name; give each environment a name of its own", doc.Name)
	}

	if len(doc.Paths) == 0 {
		r.Errorf(at+".paths", "the environment has no paths; write patterns such as clusters/%s/**", doc.Name)
	}
	for i, pattern := range doc.Paths {
		if err := pathpattern.Check(pattern); err != nil {
			r.Errorf(itemPath(at+".paths", i), "%q %v", pattern, err)
		}
	}

	for i, name := range doc.After {
		if !r.hasEnvironment(name) {
			r.Errorf(itemPath(at+".after", i), "no environment above is named %q; name one that is listed before this one", name)
		}
	}
}

func (r *reader) parseEnvironment(at string, doc environmentDocument) Environment {
	r.checkPlacement(at, doc)

	zone := r.parseTimeZone(at+".timeZone", doc)
	env := Environment{
		Name:          doc.Name,
		Paths:         doc.Paths,
		After:         doc.After,
		Soak:          r.parseSoak(at+".soak", doc),
		TimeZone:      zone,
		Overrun:       r.parseOverrun(at+".overrun", doc.Overrun),
		MaxConcurrent: r.parseLimit(at+".atOnce", doc.AtOnce),
		Destroy:       r.parsePercent(at+".destroy", doc.Destroy),
		Health:        r.parseHealthChecks(at, doc),
	}

	for i, window := range doc.Windows {
		env.Windows = append(env.Windows, r.parseWindow(itemPath(at+".windows", i), window, zone))
	}
	for i, freeze := range doc.Freezes {
		env.Freezes = append(env.Freezes, r.parseFreeze(itemPath(at+".freezes", i), freeze, zone))
	}

	for i, approval := range doc.Approvals {
		env.Approvals = append(env.Approvals, r.parseApproval(itemPath(at+".approvals", i), approval))
	}
	applyToSecurityRisk(env.Approvals)
	return env
}

// parseSoak parses how long the earlier environments must be healthy with a change before this one gets it.
func (r *reader) parseSoak(at string, doc environmentDocument) time.Duration {
	soak := r.parseDuration(at, doc.Soak, "2h")
	if doc.Soak != "" && len(doc.After) == 0 {
		r.Errorf(at, "soak needs an earlier environment in which the change can soak; add after: [NAME]")
	}
	return soak
}

// parseDuration parses an optional duration. example is a valid value, for the message.
func (r *reader) parseDuration(at, value, example string) time.Duration {
	if value == "" {
		return 0
	}

	duration, err := time.ParseDuration(value)
	if err != nil {
		r.Errorf(at, "%q is not a duration; write one such as %s", value, example)
		return 0
	}
	if duration < 0 {
		r.Errorf(at, "%q is negative; write a duration such as %s", value, example)
		return 0
	}
	return duration
}

// percentPattern matches the percentages from 1% to 100%. Like strconv.Atoi, it allows a plus sign and leading zeros.
var percentPattern = regexp.MustCompile(`^\+?0*([1-9][0-9]?|100)%$`)

func (r *reader) parsePercent(at, value string) int {
	if value == "" {
		return 0
	}

	if !percentPattern.MatchString(value) {
		r.Errorf(at, "%q is not a percentage; write one from 1%% to 100%%", value)
		return 0
	}

	percent, _ := strconv.Atoi(strings.TrimSuffix(value, "%")) // the pattern has checked the digits
	return percent
}
