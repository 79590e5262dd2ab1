package topology

import "testing"

// A spare is deleted without a snapshot, so no volume that may have data must count as one.
func TestOnlyAVolumeThatNeverHadAMemberIsASpare(t *testing.T) {
	const name = "a.etcd-main.ha.example.com"
	volume := Volume{Name: name, Tags: Tags{TagName: name, TagEtcdPrefix + "main": "a/a"}}
	spare := volume.AsSpare("restore-1").Tags
	if got, _ := ParseSpareVolume(spare); got != (SpareVolume{Name: name, Restore: "restore-1"}) {
		t.Errorf("the spare with the tags %v is %+v", spare, got)
	}

	for what, tags := range map[string]Tags{
		"a member's volume":    volume.Tags,
		"one with that name":   {TagName: spare[TagName], TagEtcdPrefix + "main": "a/a"},
		"a retired volume":     {TagName: spare[TagName], TagRetiredFrom: name},
		"a user's volume":      {TagName: "spare.disk.ha.example.com"},
		"one that AWS omitted": nil,
	} {
		if _, isSpare := ParseSpareVolume(tags); isSpare {
			t.Errorf("%s counts as a spare", what)
		}
	}
}
