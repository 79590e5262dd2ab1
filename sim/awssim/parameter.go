package awssim

import (
	"strings"
)

// parameterOperations are the simulated Systems Manager operations. They serve the public parameters that hold the IDs of
// the publishers' newest images, and [Catalog.SharedParameters].
var parameterOperations = map[string]operation{"GetParameter": reads((*world).getParameter)}

var parameterProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.ssm"}

// publicParameters maps the path prefix of each publisher's parameters to a substring of its image names.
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
	arn := w.parameterARN(in.Name)
	if id, isShared := w.region.catalog.SharedParameters[arn]; isShared {
		return getParameterOutput{parameterJSON{ARN: arn, DataType: "aws:ec2:image", Name: arn, Type: "String", Value: id, Version: 1}}, nil
	}

	for _, p := range publicParameters {
		if !strings.HasPrefix(in.Name, p.prefix) {
			continue
		}
		for _, name := range w.withReleases(wellKnownImages...) {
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

// parameterARN returns the ARN of the parameter that a request names by its path or its ARN, which may end in :VERSION or :LABEL.
func (w *world) parameterARN(name string) string {
	if parts := strings.Split(name, ":"); parts[0] == "arn" && len(parts) >= 6 {
		return strings.Join(parts[:6], ":")
	}

	path, _, _ := strings.Cut(name, ":")
	arn := w.arn("ssm", "parameter/"+strings.TrimPrefix(path, "/"))
	if strings.HasPrefix(path, "/aws/") { // a public parameter, whose ARN has no account ID
		return strings.Replace(arn, w.account(), "", 1)
	}
	return arn
}
