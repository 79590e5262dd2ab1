package state

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.Check(t, "pause.json", PauseState{})
	formattest.Check(t, "session.json", storedDocument{})
	formattest.Check(t, "session-cache.json", cachedDocument{})
}
