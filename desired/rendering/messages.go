package rendering

import (
	"regexp"
	"slices"
	"strings"
)

// fieldError matches the beginning of one of Kubernetes's field errors: PATH: TYPE.
var fieldError = regexp.MustCompile(`(?:^\[?|: \[?|, )((?:[\w.-]|\[[^]]*\])+): ` +
	`(Invalid value|Required value|Forbidden|Unsupported value|Duplicate value|Not found|Too long|Too many)(?:: )?`)

// rewordings rewrite kops's error messages for users. Many of them quote the error responses of Quorate's fake AWS. A pattern
// without a replacement is removed.
var rewordings = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{
		pattern:     regexp.MustCompile(`(instance type "[^"]*") not found in region "[^"]*"`),
		replacement: "$1 is not known",
	},
	{
		pattern: regexp.MustCompile(`operation error [^,]*, https response error [^,]*, RequestID: [^,]*, (api error )?\w+: `),
	},
	{
		pattern: regexp.MustCompile(`("[^"]*": specified image "[^"]*" is invalid: )?` +
			`(could not find Image for "([^"]*)"|failed to get value for SSM parameter: there is no parameter ([^\s,\]]*))`),
		replacement: `image "$3$4" was not found in {region}`,
	},
	{
		pattern: regexp.MustCompile(`^(error (creating (cluster|instanceGroup)|populating configuration)|` +
			`error parsing file "manifests.yaml"): `),
	},
	{
		pattern: regexp.MustCompile(natInstanceAlias),
	},
	{
		pattern:     regexp.MustCompile(`.*unable to determine default image.*`),
		replacement: "the group has no spec.image, and the channel has no default for it; set spec.image",
	},
}

// knownErrors maps kops errors that name no field, and for which kops prints its own remedy, to problems with Quorate's remedy.
var knownErrors = map[string]Problem{
	"kops upgrade is required": {
		Path:    "spec.kubernetesVersion",
		Message: "this Kubernetes needs a newer kops; set one in the annotation quorate.dev/kops-version, or use an older Kubernetes",
	},
	"kubernetes upgrade is required": {
		Path: "spec.kubernetesVersion",
		Message: "this Kubernetes is no longer supported; write a newer one, " +
			"or name an older kops in the annotation quorate.dev/kops-version",
	},
	"could not find ciliumpassword secret": {
		Path:    "spec.networking.cilium.enableEncryption",
		Message: "IPsec has no keys; create them: quorate secret ciliumpassword --from FILE MANIFEST",
	},
	"could not find encryptionconfig secret": {
		Path:    "spec.encryptionConfig",
		Message: "there is no secret to encrypt with; create it: quorate secret encryptionconfig --from FILE MANIFEST",
	},
}

// parseProblems splits a kops error message into problems of the group. The message is prose around one field error or a list of
// them: [PATH: TYPE: …, PATH: TYPE: …]. A message without field errors becomes one problem.
func (j *job) parseProblems(group, message string) (problems []Problem) {
	if problem, isKnown := knownErrors[message]; isKnown {
		return []Problem{problem}
	}

	for _, rewording := range rewordings {
		replacement := strings.ReplaceAll(rewording.replacement, "{region}", j.request.Account.Region)
		message = rewording.pattern.ReplaceAllString(message, replacement)
	}

	matches := fieldError.FindAllStringSubmatchIndex(message, -1)
	if len(matches) == 0 && message != "" {
		return []Problem{{Group: group, Message: message}}
	}
	if len(matches) > 1 {
		message = strings.TrimSuffix(message, "]")
	}

	// Each match has the offsets of the whole match, of the path and of the type. The detail extends to the next match.
	for i, match := range matches {
		end := len(message)
		if i+1 < len(matches) {
			end = matches[i+1][0]
		}
		path := message[match[2]:match[3]]
		kind := message[match[4]:match[5]]
		detail := message[min(match[1], end):end]

		problem := Problem{Group: group, Path: strings.TrimPrefix(path, group+"."), Message: describeFieldError(kind, detail)}
		if !slices.Contains(problems, problem) {
			problems = append(problems, problem)
		}
	}
	return problems
}

// describeFieldError rewords a Kubernetes field error of the given kind, such as "Required value", in plain English.
func describeFieldError(kind, detail string) string {
	switch kind {
	case "Required value":
		return strings.TrimSuffix("it is missing: "+detail, ": ")
	case "Unsupported value":
		return strings.Replace(detail, ": supported values: ", " is not known here; use ", 1)
	case "Duplicate value":
		return detail + " is listed twice; keep one"
	case "Not found":
		return detail + " does not exist"
	}
	return detail
}
