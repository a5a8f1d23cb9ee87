package vulnerabilities

import (
	"testing"
	"time"

	"warren/mesh/identity"
)

func TestEachImportGetsOneNote(t *testing.T) {
	var batch importTracker
	now := time.Now()
	for i, part := range []struct {
		from          identity.NodeID
		what, release string
		after         time.Duration
		isFirst       bool
	}{
		{what: "debian", release: "12", isFirst: true},
		{what: "debian", release: "13"},
		{what: "debian", release: "12", isFirst: true},
		{what: "msrc", release: "2026-04", isFirst: true},
		{what: "msrc", release: "2026-05", after: time.Second},
		{what: "msrc", release: "2026-06", after: time.Hour, isFirst: true},
		{from: identity.NodeID{1}, what: "msrc", release: "2026-07", isFirst: true},
	} {
		now = now.Add(part.after)
		if got := batch.recordPart(part.from, part.what, part.release, now); got != part.isFirst {
			t.Errorf("part %d begins an import: %t", i, got)
		}
	}
}
