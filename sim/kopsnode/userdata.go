package kopsnode

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/mail"
	"strings"

	"go.yaml.in/yaml/v4"
)

// BootConfig is the document that a node's user data carries. kops calls it nodeup.BootConfig.
type BootConfig struct {
	Cluster string `yaml:"ClusterName"`
	Group   string `yaml:"InstanceGroupName"`
	Role    string `yaml:"InstanceGroupRole"` // ControlPlane, APIServer, Node
	// Hash is that of the group's nodeupconfig.yaml.
	Hash string `yaml:"NodeupConfigHash"`
	// Store is where control-plane nodes and gossiping workers find their configuration; others ask Server.
	Store string `yaml:"ConfigBase"`
	// Addresses are those of the API's load balancer, where a control-plane node is told of them.
	Addresses []string `yaml:"APIServerIPs"`
	Server    struct {
		URLs    []string `yaml:"servers"`
		TLSName string   `yaml:"tlsServerName"`
		CAs     string   `yaml:"CACertificates"`
	} `yaml:"ConfigServer"`
}

// ErrNotKops says that user data is not of a node that kops made.
var ErrNotKops = errors.New("the user data does not write kops's conf/kube_env.yaml")

// ParseUserData reads the boot document out of kops's script, which may be one part of several.
func ParseUserData(userData []byte) (BootConfig, error) {
	script, err := nodeupScript(userData)
	if err != nil {
		return BootConfig{}, err
	}
	text, err := bootDocument(script)
	if err != nil {
		return BootConfig{}, err
	}
	var c BootConfig
	if err := yaml.Unmarshal([]byte(text), &c); err != nil {
		return BootConfig{}, fmt.Errorf("read the boot document: %w", err)
	}
	if c.Cluster == "" || c.Group == "" || c.Role == "" || c.Hash == "" || c.Store == "" && len(c.Server.URLs) == 0 {
		return BootConfig{}, errors.New("the boot document does not say which node this is, or where its configuration is")
	}
	return c, nil
}

// nodeupScript is the user data itself, or the part of it that is kops's.
func nodeupScript(userData []byte) (string, error) {
	if bytes.HasPrefix(userData, []byte("#!")) {
		return string(userData), nil
	}
	message, err := mail.ReadMessage(bytes.NewReader(userData))
	if err != nil {
		return "", ErrNotKops
	}
	_, parameters, err := mime.ParseMediaType(message.Header.Get("Content-Type"))
	if err != nil || parameters["boundary"] == "" {
		return "", ErrNotKops
	}
	parts := multipart.NewReader(message.Body, parameters["boundary"])
	for {
		part, err := parts.NextPart()
		if err != nil {
			return "", ErrNotKops
		}
		if part.FileName() == "nodeup.sh" {
			script, err := io.ReadAll(part)
			return string(script), err
		}
	}
}

const documentPath = "conf/kube_env.yaml"

// bootDocument reads the line that writes the document: it unpacks what it echoes, or copies what follows it up
// to a mark.
func bootDocument(script string) (string, error) {
	for rest := script; rest != ""; {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		command, after, writes := strings.Cut(line, "> "+documentPath)
		switch {
		case !writes:
		case strings.HasPrefix(command, "echo "):
			packed, _, _ := strings.Cut(strings.TrimPrefix(command, "echo "), "|")
			return unpack(strings.Trim(packed, ` "`))
		case strings.HasPrefix(command, "cat "):
			mark := strings.Trim(after, " <'")
			text, _, found := strings.Cut(rest, "\n"+mark+"\n")
			if !found {
				return "", errors.New("the boot document has no end")
			}
			return text, nil
		}
	}
	return "", ErrNotKops
}

func unpack(packed string) (string, error) {
	data, err := base64.StdEncoding.DecodeString(packed)
	if err != nil {
		return "", fmt.Errorf("unpack the boot document: %w", err)
	}
	reader, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return "", fmt.Errorf("unpack the boot document: %w", err)
	}
	text, err := io.ReadAll(reader)
	return string(text), err
}
