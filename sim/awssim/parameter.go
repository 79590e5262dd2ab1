package awssim

import (
	"strings"
)

// parameterOperations is all of Systems Manager that the simulator knows: the public parameters by which
// publishers tell the ids of their newest images.
var parameterOperations = map[string]operation{"GetParameter": reads((*world).getParameter)}

var parameterProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.ssm"}

// publicParameters are where publishers keep their parameters, with a word of the names of the images.
var publicParameters = []struct{ prefix, image string }{
	{"/aws/service/canonical/ubuntu/server/24.04/", "ubuntu-noble-24.04"},
	{"/aws/service/canonical/ubuntu/server/26.04/", "ubuntu-resolute-26.04"},
	{"/aws/service/debian/release/13/", "debian-13"},
	{"/aws/service/ami-amazon-linux-latest/al2023-", "al2023-ami"},
}

type getParameterInput struct {
	Name           string
	WithDecryption bool
}

type getParameterOutput struct{ Parameter parameterJSON }

type parameterJSON struct {
	ARN, DataType, Name, Type, Value string
	Version                          int
}

func (w *world) getParameter(in getParameterInput) (getParameterOutput, error) {
	for _, p := range publicParameters {
		if !strings.HasPrefix(in.Name, p.prefix) {
			continue
		}
		for _, name := range w.released(wellKnown...) {
			i, _ := namedImage(name)
			if strings.Contains(name, p.image) && i.Architecture == architectureOf(in.Name) {
				w.region.rememberImage(i)
				return getParameterOutput{parameterJSON{
					ARN: "arn:aws:ssm:" + w.region.cfg.Region + "::parameter" + in.Name, DataType: "aws:ec2:image", Name: in.Name, Type: "String", Value: i.ID, Version: 1,
				}}, nil
			}
		}
	}
	return getParameterOutput{}, refuse("ParameterNotFound", "Parameter %s not found.", in.Name)
}
