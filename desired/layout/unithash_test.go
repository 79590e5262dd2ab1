package layout

import "testing"

func TestALinkWithTheBlobOfAManifestChangesTheHashOfItsUnit(t *testing.T) {
	file := newUnit("one", []manifest{{path: "one/cluster.yaml"}})
	link := newUnit("one", []manifest{{path: "one/cluster.yaml", refused: "it is a link"}})

	if file.TreeHash == link.TreeHash {
		t.Error("the hash is the same, so the unit would count as unchanged")
	}
}
