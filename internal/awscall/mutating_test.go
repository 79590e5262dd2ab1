package awscall

import "testing"

func TestOperationsAreClassifiedByTheirVerb(t *testing.T) {
	for operation, want := range map[string]struct{ mutates, creates bool }{
		"DescribeVpcs":                {},
		"HeadObject":                  {},
		"AssumeRoleWithWebIdentity":   {},
		DryRunPrefix + "RunInstances": {},
		"TerminateInstances":          {mutates: true},
		"AnUnknownVerb":               {mutates: true},
		"CreateVpc":                   {mutates: true, creates: true},
		"AllocateAddress":             {mutates: true, creates: true},
	} {
		t.Run(operation, func(t *testing.T) {
			if got := IsMutating(operation); got != want.mutates {
				t.Errorf("IsMutating() = %t, want %t", got, want.mutates)
			}
			if got := CreatesResource(operation); got != want.creates {
				t.Errorf("CreatesResource() = %t, want %t", got, want.creates)
			}
		})
	}
}
