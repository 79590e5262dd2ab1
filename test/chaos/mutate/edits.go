package main

// editMutants returns mutants whose plans understate what an edit does. They still apply it correctly, so only the comparison of
// the first plan with the simulated region can notice.
func editMutants() []mutant {
	removesSubnet := append(test("test/kops", "^TestWritesMatchKops$/^egress$"), "-all-edits")
	changesType := test("test/kops", "^TestWritesMatchKops$/^labels$/^(create|replace)")

	const beforeJSON = "func JSON(w io.Writer, p Plan) error {"
	return []mutant{
		{
			name:     "edits: the plan lists every node that is replaced",
			testArgs: changesType,
			edits:    []edit{runAfter("diff/render/json.go", beforeJSON, "p.Rollout.Stages = p.Rollout.Stages[:len(p.Rollout.Stages)/2]")},
		},
		{
			name:     "edits: the plan lists every resource that is deleted",
			testArgs: removesSubnet,
			edits: []edit{runAfter("diff/render/json.go", "for _, line := range p.Lines {",
				"if line.Change.Effect == diff.Delete && line.Change.Ref.Kind == topology.KindRouteTable { continue }")},
		},
		{
			name:     "edits: the plan says what a revert cannot restore",
			testArgs: removesSubnet,
			edits:    []edit{runAfter("diff/render/rows.go", "func (p Plan) explainIrreversible() string {", `return ""`)},
		},
	}
}
