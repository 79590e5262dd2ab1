package awssim

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// iamOperations are the simulated IAM operations, grouped by resource kind.
var iamOperations = map[string]operation{
	"GetAccountSummary": reads((*world).getAccountSummary),

	"CreateRole":                    mutates((*world).createRole),
	"GetRole":                       reads((*world).getRole),
	"ListRoles":                     reads((*world).listRoles),
	"UpdateRole":                    mutates((*world).updateRole),
	"UpdateAssumeRolePolicy":        mutates((*world).updateAssumeRolePolicy),
	"PutRolePermissionsBoundary":    mutates((*world).putRolePermissionsBoundary),
	"DeleteRolePermissionsBoundary": mutates((*world).deleteRolePermissionsBoundary),
	"DeleteRole":                    mutates((*world).deleteRole),
	"TagRole":                       mutates((*world).tagRole),
	"UntagRole":                     mutates((*world).untagRole),
	"ListRoleTags":                  reads((*world).listRoleTags),

	"PutRolePolicy":            mutates((*world).putRolePolicy),
	"GetRolePolicy":            reads((*world).getRolePolicy),
	"ListRolePolicies":         reads((*world).listRolePolicies),
	"DeleteRolePolicy":         mutates((*world).deleteRolePolicy),
	"AttachRolePolicy":         mutates((*world).attachRolePolicy),
	"DetachRolePolicy":         mutates((*world).detachRolePolicy),
	"ListAttachedRolePolicies": reads((*world).listAttachedRolePolicies),
	"DeletePolicy":             mutates((*world).deleteManagedPolicy),
	"CreatePolicy":             mutates((*world).createPolicy),
	"CreatePolicyVersion":      mutates((*world).createPolicyVersion),
	"SimulatePrincipalPolicy":  reads((*world).simulatePolicy),

	"CreateInstanceProfile":         mutates((*world).createInstanceProfile),
	"GetInstanceProfile":            reads((*world).getInstanceProfile),
	"ListInstanceProfiles":          reads((*world).listInstanceProfiles),
	"ListInstanceProfilesForRole":   reads((*world).listInstanceProfilesForRole),
	"DeleteInstanceProfile":         mutates((*world).deleteInstanceProfile),
	"AddRoleToInstanceProfile":      mutates((*world).addRoleToInstanceProfile),
	"RemoveRoleFromInstanceProfile": mutates((*world).removeRoleFromInstanceProfile),
	"TagInstanceProfile":            mutates((*world).tagInstanceProfile),
	"UntagInstanceProfile":          mutates((*world).untagInstanceProfile),
	"ListInstanceProfileTags":       reads((*world).listInstanceProfileTags),

	"CreateOpenIDConnectProvider":             mutates((*world).createOIDCProvider),
	"GetOpenIDConnectProvider":                reads((*world).getOIDCProvider),
	"ListOpenIDConnectProviders":              reads((*world).listOIDCProviders),
	"DeleteOpenIDConnectProvider":             mutates((*world).deleteOIDCProvider),
	"AddClientIDToOpenIDConnectProvider":      mutates((*world).addClientIDToOIDCProvider),
	"RemoveClientIDFromOpenIDConnectProvider": mutates((*world).removeClientIDFromOIDCProvider),
	"UpdateOpenIDConnectProviderThumbprint":   mutates((*world).updateOIDCProviderThumbprint),
	"TagOpenIDConnectProvider":                mutates((*world).tagOIDCProvider),
	"UntagOpenIDConnectProvider":              mutates((*world).untagOIDCProvider),
	"ListOpenIDConnectProviderTags":           reads((*world).listOIDCProviderTags),
}

// iamTags holds IAM's error codes for invalid tags.
var iamTags = tagRules{limit: "LimitExceeded", duplicate: "InvalidInput", invalid: "ValidationError", pattern: plainTagPattern}

// roleTags is iamTags for roles, whose keys are not case sensitive (IAM User Guide, "Tagging IAM resources").
var roleTags = tagRules{
	limit:       iamTags.limit,
	duplicate:   iamTags.duplicate,
	invalid:     iamTags.invalid,
	pattern:     iamTags.pattern,
	ignoresCase: true,
}

// iamARN returns the ARN of an IAM resource, which has no region.
func (w *world) iamARN(resource string) string {
	return "arn:aws:iam::" + w.account() + ":" + resource
}

// iamID generates the unique ID of an IAM entity: AROA… for a role, AIPA… for an instance profile.
func (w *world) iamID(prefix string) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	id := []byte(prefix)
	for range 17 {
		id = append(id, alphabet[w.region.ids.rand.IntN(len(alphabet))])
	}
	return string(id)
}

func noSuchEntity(format string, args ...any) *apiError {
	return refuseStatus(http.StatusNotFound, "NoSuchEntity", format, args...)
}

func entityExists(format string, args ...any) *apiError {
	return refuseStatus(http.StatusConflict, "EntityAlreadyExists", format, args...)
}

func deleteConflict(message string) *apiError {
	return refuseStatus(http.StatusConflict, "DeleteConflict", "%s", message)
}

func limitExceeded(format string, args ...any) *apiError {
	return refuseStatus(http.StatusConflict, "LimitExceeded", format, args...)
}

// iamName matches a valid IAM name. The maximum length depends on the resource kind.
var iamName = regexp.MustCompile(`^[\w+=,.@-]+$`)

func checkIAMName(parameter, name string, maxLength int) error {
	if len(name) > maxLength {
		return refuse("ValidationError", "1 validation error detected: Value '%s' at '%s' failed to satisfy constraint: Member must have length less than or equal to %d", name, parameter, maxLength)
	}
	if !iamName.MatchString(name) {
		return refuse("ValidationError", "The specified value for %s is invalid. It must contain only alphanumeric characters and/or the following: +=,.@_-", parameter)
	}
	return nil
}

// checkIAMPath accepts paths such as "", "/" and "/a/b/".
func checkIAMPath(path string) error {
	if path != "" && (!strings.HasPrefix(path, "/") || !strings.HasSuffix(path, "/") || len(path) > 512) {
		return refuse("ValidationError", "The specified value for path is invalid. It must begin and end with / and contain only alphanumeric characters and/or / characters.")
	}
	return nil
}

// iamPage is embedded in the input of IAM's paginated lists.
type iamPage struct {
	Marker   string
	MaxItems *int
}

// truncation is embedded in every paginated IAM response.
type truncation struct {
	IsTruncated bool
	Marker      string `xml:",omitempty"`
}

// iamList returns one page of a list that is sorted by key. The default page size is 100, as in IAM.
func iamList[T any](list []T, key func(T) string, p iamPage) ([]T, truncation, error) {
	size := cmp.Or(p.MaxItems, new(100))
	pageItems, next, err := page(list, key, paging{MaxResults: size, NextToken: p.Marker}, 1000)
	return pageItems, truncation{IsTruncated: next != "", Marker: next}, err
}

// sortedRows returns the values of a map, sorted by key.
func sortedRows[T any](rows map[string]T) []T {
	list := make([]T, 0, len(rows))
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		list = append(list, rows[key])
	}
	return list
}

// encodedPolicy URL-encodes a policy document according to RFC 3986, as IAM does in responses.
func encodedPolicy(document string) string {
	return strings.ReplaceAll(url.QueryEscape(document), "+", "%20")
}
