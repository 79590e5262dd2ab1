package awssim_test

import (
	"crypto/md5"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// sshKey encodes the parts of a public key (RFC 4253), and returns its authorized_keys line and its binary form.
func sshKey(parts ...[]byte) (line string, blob []byte) {
	for _, p := range parts {
		blob = binary.BigEndian.AppendUint32(blob, uint32(len(p)))
		blob = append(blob, p...)
	}
	return string(parts[0]) + " " + base64.StdEncoding.EncodeToString(blob) + " somebody@somewhere", blob
}

func TestKeyPairFingerprintsMatchAWS(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	n := new(big.Int).Lsh(big.NewInt(0xc0ffee), 2024)
	rsaLine, _ := sshKey([]byte("ssh-rsa"), []byte{1, 0, 1}, append([]byte{0}, n.Bytes()...))
	der, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: n, E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	edLine, edBlob := sshKey([]byte("ssh-ed25519"), []byte(strings.Repeat("k", 32)))
	sum := sha256.Sum256(edBlob)
	for _, c := range []struct{ name, line, kind, want string }{
		{"RSA: MD5 of the DER form", rsaLine, "rsa", strings.ReplaceAll(fmt.Sprintf("% x", md5.Sum(der)), " ", ":")},
		{"ED25519: SHA-256 of the SSH form", edLine, "ed25519", base64.StdEncoding.EncodeToString(sum[:])},
	} {
		t.Run(c.name, func(t *testing.T) {
			call(w.ec2.ImportKeyPair(ctx, &ec2.ImportKeyPairInput{KeyName: &c.kind, PublicKeyMaterial: []byte(c.line)})).must(t)
			k := call(w.ec2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{KeyNames: []string{c.kind}, IncludePublicKey: aws.Bool(true)})).must(t).KeyPairs[0]
			if *k.KeyFingerprint != c.want || string(k.KeyType) != c.kind {
				t.Errorf("key of type %s has fingerprint %s, want the imported type and %s", k.KeyType, *k.KeyFingerprint, c.want)
			}
			if !strings.HasPrefix(c.line, strings.TrimSuffix(*k.PublicKey, " "+c.kind)) {
				t.Errorf("public key = %s, want the imported key followed by the key pair's name", *k.PublicKey)
			}
		})
	}
}

func TestKeyPairImportAndDeletion(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	line, _ := sshKey([]byte("ssh-ed25519"), []byte(strings.Repeat("k", 32)))
	importKey := func(name, material string) func() error {
		return func() error {
			return errOf(w.ec2.ImportKeyPair(ctx, &ec2.ImportKeyPairInput{KeyName: &name, PublicKeyMaterial: []byte(material)}))
		}
	}
	remove := func() error {
		return errOf(w.ec2.DeleteKeyPair(ctx, &ec2.DeleteKeyPairInput{KeyName: aws.String("a")}))
	}
	runErrorCases(t, []errorCase{
		{"a key", importKey("a", line), ""},
		{"the name again", importKey("a", line), "InvalidKeyPair.Duplicate"},
		{"no key", importKey("b", "hello"), "InvalidKey.Format"},
		{"half a key", importKey("b", line[:30]), "InvalidKey.Format"},
		{"deleting it", remove, ""},
		{"deleting it again is no error", remove, ""},
		{"looking for it is", func() error {
			return errOf(w.ec2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{KeyNames: []string{"a"}}))
		}, "InvalidKeyPair.NotFound"},
	})
}
