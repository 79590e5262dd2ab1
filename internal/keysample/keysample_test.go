package keysample

import (
	"fmt"
	"testing"
)

func newKey(name, value string, version int64) Key {
	return Key{Name: []byte(name), Value: []byte(value), Version: version}
}

func TestWhatCountsAsAMismatch(t *testing.T) {
	sample := New([]Key{newKey("shop", "Active", 1), newKey("old", "Terminating", 1), {Name: []byte("lock"), Leased: true}})
	for name, c := range map[string]struct {
		found []Key
		want  int
	}{
		"the key is restored":   {[]Key{newKey("shop", "Active", 1), newKey("new", "Active", 1)}, 0},
		"it was written since":  {[]Key{newKey("shop", "labeled", 2)}, 0},
		"it has another value":  {[]Key{newKey("shop", "labeled", 1)}, 1},
		"etcd has started anew": {[]Key{newKey("new", "Active", 1)}, 1},
	} {
		if got := sample.Mismatches(c.found); got != c.want {
			t.Errorf("%s: %d mismatches, want %d", name, got, c.want)
		}
	}
}

func TestSampleIsBoundedAndCoversTheLastKeys(t *testing.T) {
	var keys []Key
	for i := range 5000 {
		keys = append(keys, newKey(fmt.Sprint(i), "value", 1))
	}
	if sample := New(keys); len(sample) > maxKeys || sample.Mismatches(keys[:4900]) == 0 {
		t.Errorf("the sample has %d keys; want at most maxKeys, and a mismatch for a truncated restore", len(sample))
	}
}
