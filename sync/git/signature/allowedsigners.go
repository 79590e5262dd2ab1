package signature

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// parseAllowedSigners parses the format of ssh-keygen(1), ALLOWED SIGNERS. Each line has principals, options and a key.
func (r *reader) parseAllowedSigners(text string, origin textOrigin) []allowedSigner {
	var all []allowedSigner
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		a, err := parseAllowedSigner(line)
		if err != nil {
			r.addLineProblem(origin, i+1, err.Error())
			continue
		}
		all = append(all, a)
	}
	return all
}

func parseAllowedSigner(line string) (allowedSigner, error) {
	principals, rest, found := cutPrincipals(line)
	if !found {
		return allowedSigner{}, errors.New("the line must hold principals, options if any, and a public key")
	}
	key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(rest))
	if err != nil {
		return allowedSigner{}, fmt.Errorf("no public key is to be found on the line: %w", err)
	}
	if _, certificate := key.(*ssh.Certificate); certificate {
		return allowedSigner{}, errors.New("a certificate cannot be allowed; allow its authority, with cert-authority")
	}
	if isWeakKey(key) {
		return allowedSigner{}, fmt.Errorf("the key is too weak; use ed25519, ecdsa, or rsa with %d bits at least", minRSABits)
	}
	a := allowedSigner{principals: strings.Split(principals, ","), key: key}
	for _, o := range options {
		if err := a.parseOption(o); err != nil {
			return allowedSigner{}, err
		}
	}
	return a, nil
}

// cutPrincipals splits a line into its first field, which may be quoted, and the rest.
func cutPrincipals(line string) (field, rest string, found bool) {
	if quoted, ok := strings.CutPrefix(line, `"`); ok {
		field, rest, found = strings.Cut(quoted, `"`)
		return field, strings.TrimSpace(rest), found && field != ""
	}
	end := strings.IndexAny(line, " \t")
	if end <= 0 {
		return "", "", false
	}
	return line[:end], strings.TrimSpace(line[end:]), true
}

func (a *allowedSigner) parseOption(text string) error {
	name, value, _ := strings.Cut(text, "=")
	value = strings.Trim(value, `"`)
	var err error
	switch strings.ToLower(name) {
	case "cert-authority":
		a.authority = true
	case "namespaces":
		a.namespaces = strings.Split(value, ",")
	case "valid-after":
		a.validAfter, err = parseTimestamp(value)
	case "valid-before":
		a.validBefore, err = parseTimestamp(value)
	default:
		err = fmt.Errorf("the option %q is not one of cert-authority, namespaces, valid-after, valid-before", name)
	}
	return err
}

// timeLayouts maps a length to the matching form of ssh-keygen's YYYYMMDD[HHMM[SS]][Z]. ssh-keygen uses local time if there
// is no Z. Quorate always uses UTC, so that a policy means the same everywhere.
var timeLayouts = map[int]string{8: "20060102", 12: "200601021504", 14: "20060102150405"}

func parseTimestamp(text string) (time.Time, error) {
	digits := strings.TrimSuffix(text, "Z")
	t, err := time.Parse(timeLayouts[len(digits)], digits)
	if err != nil || timeLayouts[len(digits)] == "" {
		return time.Time{}, fmt.Errorf("%q is no time; write YYYYMMDD or YYYYMMDDHHMMSS, in UTC", text)
	}
	return t, nil
}

var (
	sshFingerprint = regexp.MustCompile(`^SHA256:[A-Za-z0-9+/]{43}$`)
	pgpFingerprint = regexp.MustCompile(`^[0-9a-fA-F]{40}$`)
)

// parseRevokedKeys adds one fingerprint per line to revoked. A line is a public key, an SSH fingerprint (SHA256:…) or an
// OpenPGP fingerprint (40 hex digits). Revoking an authority also revokes its certificates.
func (r *reader) parseRevokedKeys(text string, origin textOrigin, revoked map[string]bool) {
	if strings.HasPrefix(text, "SSHKRL\n") {
		r.addLineProblem(origin, 1, "a binary revocation list cannot be reviewed; list keys or fingerprints, one on each line")
		return
	}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		joined := strings.ReplaceAll(line, " ", "") // gpg prints fingerprints in groups
		if sshFingerprint.MatchString(line) {
			revoked[line] = true
		} else if pgpFingerprint.MatchString(joined) {
			revoked[strings.ToLower(joined)] = true
		} else if key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line)); err == nil {
			revoked[ssh.FingerprintSHA256(key)] = true
		} else {
			r.addLineProblem(origin, i+1, "the line is neither a public key nor a fingerprint (SHA256:… or 40 hex digits)")
		}
	}
}
