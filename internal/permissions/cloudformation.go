package permissions

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
)

//go:embed role.yaml
var roleTemplate string

const policyResource = `  Policy%d:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Roles: [!Ref Role]
      PolicyDocument:
        Version: %q
        Statement:
`

// WriteCloudFormation writes a CloudFormation template, in YAML, of a role that has the documents as managed policies.
func WriteCloudFormation(w io.Writer, documents ...Document) error {
	template := []byte(roleTemplate)
	for i, d := range documents {
		template = fmt.Appendf(template, policyResource, i+1, d.Version)
		for _, s := range d.Statement {
			text, err := json.Marshal(s) // on one line, because a template above 51,200 bytes must be uploaded to S3
			if err != nil {
				return fmt.Errorf("encode the statement %s: %w", s.Sid, err)
			}
			template = fmt.Appendf(template, "          - %s\n", text)
		}
	}

	_, err := w.Write(template)
	return err
}
