package permissions

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
)

//go:embed role.yaml
var roleTemplate string

// policyResource starts the resource of one managed policy. It takes the policy's number and the version of IAM's language.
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
	for i, document := range documents {
		template = fmt.Appendf(template, policyResource, i+1, document.Version)
		for _, statement := range document.Statement {
			text, err := json.Marshal(statement) // on one line, because a template above 51,200 bytes must be uploaded to S3
			if err != nil {
				return fmt.Errorf("encode the statement %s: %w", statement.Sid, err)
			}
			template = fmt.Appendf(template, "          - %s\n", text)
		}
	}

	if _, err := w.Write(template); err != nil {
		return fmt.Errorf("write the template: %w", err)
	}
	return nil
}
