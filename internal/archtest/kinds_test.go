package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// stages are the packages that have code for each resource kind. It is in a file named after the kind or, if byService is set,
// in the one that [serviceFiles] names. If table is set, the package also has a row for each kind in its kinds.go.
var stages = []struct {
	dir              string
	byService, table bool
}{
	{dir: "internal/topology", byService: true},
	{dir: "desired/terraform", byService: true},
	{dir: "actual/discovery", table: true},
	{dir: "diff", byService: true, table: true},
	{dir: "sim/awssim"},
	{dir: "apply/resource", table: true},
}

// serviceFiles lists the kinds that share each file.
var serviceFiles = map[string][]string{
	"autoscaling.go": {"AutoScalingGroup", "LifecycleHook", "ScalingPolicy"},
	"ec2.go":         {"LaunchTemplate", "KeyPair", "Volume"},
	"elb.go":         {"LoadBalancer", "Listener", "TargetGroup", "ClassicELB"},
	"events.go":      {"Queue", "EventRule", "Alarm"},
	"iam.go":         {"IAMRole", "InstanceProfile", "OIDCProvider"},
	"route53.go":     {"DNSRecord", "ZoneAssociation"},
	"s3.go":          {"StoreFile", "StoreSecret"},
	"vpc.go": {
		"VPC", "VPCCIDR", "DHCPOptions", "Subnet", "InternetGateway", "EgressOnlyGateway", "ElasticIP", "NATGateway", "RouteTable",
		"SecurityGroup", "SecurityGroupRule",
	},
}

// checkServiceFile fails unless the file of a kind's AWS service names the kind.
func checkServiceFile(t *testing.T, dir, kind string) {
	t.Helper()
	for name, kinds := range serviceFiles {
		if !slices.Contains(kinds, kind) {
			continue
		}

		text, err := os.ReadFile(filepath.Join(root, dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.ToLower(string(text)), strings.ToLower(kind)) {
			t.Errorf("the kind %s is not in %s/%s", kind, dir, name)
		}
		return
	}
	t.Errorf("the kind %s has no file in %s: add it to serviceFiles", kind, dir)
}

// nonKopsKinds are the resource kinds that kops does not manage.
var nonKopsKinds = map[string]bool{"Alarm": true, "DNSRecord": true, "ScalingPolicy": true, "ZoneAssociation": true}

func parseFile(t *testing.T, name string) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// listKinds returns the type names in topology.allKinds.
func listKinds(t *testing.T) []string {
	t.Helper()
	var names []string
	for _, d := range parseFile(t, "internal/topology/kind.go").Decls {
		list, ok := d.(*ast.GenDecl)
		if !ok || list.Tok != token.VAR || list.Specs[0].(*ast.ValueSpec).Names[0].Name != "allKinds" {
			continue
		}
		ast.Inspect(list, func(n ast.Node) bool {
			if one, ok := n.(*ast.CompositeLit); ok {
				if id, ok := one.Type.(*ast.Ident); ok {
					names = append(names, id.Name)
				}
			}
			return true
		})
	}
	if len(names) == 0 {
		t.Fatal("found no kinds in allKinds of internal/topology/kind.go")
	}
	return names
}

// tableKeys returns the kinds that are keys of a map literal in the file.
func tableKeys(file *ast.File) map[string]bool {
	found := map[string]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		pair, ok := n.(*ast.KeyValueExpr)
		if !ok {
			return true
		}
		if sel, ok := pair.Key.(*ast.SelectorExpr); ok && strings.HasPrefix(sel.Sel.Name, "Kind") {
			found[strings.TrimPrefix(sel.Sel.Name, "Kind")] = true
		}
		return true
	})
	return found
}

func TestEveryKindHasItsFileAndItsRowInEveryStage(t *testing.T) {
	all := listKinds(t)
	for _, stage := range stages {
		for _, kind := range all {
			file := stage.dir + "/" + strings.ToLower(kind) + ".go"
			switch {
			case stage.dir == "desired/terraform" && strings.HasPrefix(kind, "Store"):
				file = stage.dir + "/s3.go" // kops writes them as files, not as AWS resources
			case stage.dir == "desired/terraform" && nonKopsKinds[kind]:
				file = "desired/" + strings.ToLower(kind) + ".go"
				if slices.Contains(serviceFiles["route53.go"], kind) {
					file = "desired/route53.go"
				}
			case stage.byService:
				checkServiceFile(t, stage.dir, kind)
				continue
			case stage.dir == "sim/awssim" && strings.HasPrefix(kind, "Store"):
				file = stage.dir + "/object.go" // to AWS, state store files are S3 objects
			}
			if _, err := os.Stat(filepath.Join(root, file)); err != nil {
				t.Errorf("the kind %s has no file %s", kind, file)
			}
		}
		if !stage.table {
			continue
		}
		rows := tableKeys(parseFile(t, stage.dir+"/kinds.go"))
		for _, kind := range all {
			if !rows[kind] {
				t.Errorf("the kind %s has no row in %s/kinds.go", kind, stage.dir)
			}
		}
	}
}
