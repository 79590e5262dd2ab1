//go:build machines

package wholecluster

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
)

// metadata is the instance metadata service. It identifies instances by their source address.
type metadata struct {
	host *host
	// userData rewrites an instance's user data before it is served.
	userData func(original string) string
}

func (s metadata) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The SDK rejects a token without a TTL.
	w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
	if r.Method == http.MethodPut {
		_, _ = io.WriteString(w, "token")
		return
	}
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	m := s.host.find(func(m *instance) bool { return m.PrivateIP.String() == address })
	if m == nil {
		http.NotFound(w, r)
		return
	}
	_, path, _ := strings.Cut(strings.Trim(r.URL.Path, "/"), "/") // strips latest/
	if text, found := s.lookup(m, path); found {
		_, _ = io.WriteString(w, text)
		return
	}
	http.NotFound(w, r)
}

func (s metadata) lookup(m *instance, path string) (string, bool) {
	region := strings.TrimRight(m.Zone, "abcdef")
	values := map[string]string{
		"user-data":                                  s.userData(string(m.UserData)),
		"meta-data/instance-id":                      m.InstanceID,
		"meta-data/instance-type":                    m.InstanceType,
		"meta-data/ami-id":                           "ami-00000000000000000",
		"meta-data/hostname":                         m.InstanceID + ".ec2.internal",
		"meta-data/local-hostname":                   m.InstanceID + ".ec2.internal",
		"meta-data/local-ipv4":                       m.PrivateIP.String(),
		"meta-data/mac":                              "02:00:00:00:00:01",
		"meta-data/placement/availability-zone":      m.Zone,
		"meta-data/placement/region":                 region,
		"meta-data/services/domain":                  "amazonaws.com",
		"meta-data/iam/security-credentials/machine": roleCredentials(m),
		"dynamic/instance-identity/document": toJSON(map[string]string{
			"instanceId": m.InstanceID, "instanceType": m.InstanceType, "region": region, "availabilityZone": m.Zone,
			"accountId": "123456789012", "privateIp": m.PrivateIP.String(), "architecture": "x86_64",
		}),
	}
	if text, known := values[path]; known {
		return text, true
	}
	return listFolder(values, path)
}

// listFolder returns the entries of a metadata directory, one per line, and reports whether the directory exists.
func listFolder(values map[string]string, folder string) (string, bool) {
	var names []string
	for path := range values {
		below, ok := strings.CutPrefix(path, strings.TrimSuffix(folder, "/")+"/")
		if !ok {
			continue
		}
		name, _, isFolder := strings.Cut(below, "/")
		if isFolder {
			name += "/"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), "\n"), len(names) > 0
}

// roleCredentials returns the credentials of the instance's role as JSON. The region does not check signatures.
func roleCredentials(m *instance) string {
	now := time.Now().UTC()
	return toJSON(map[string]string{
		"Code": "Success", "Type": "AWS-HMAC", "AccessKeyId": m.accessKeyID(), "SecretAccessKey": "secret", "Token": "token",
		"LastUpdated": now.Format(time.RFC3339), "Expiration": now.Add(24 * time.Hour).Format(time.RFC3339),
	})
}

func toJSON(values any) string {
	text, err := json.Marshal(values)
	if err != nil {
		panic(err) // the tests pass only maps, slices, strings and numbers
	}
	return string(text)
}
