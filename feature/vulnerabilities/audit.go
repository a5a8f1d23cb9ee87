package vulnerabilities

import (
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/vulnerability"
	"warren/mesh/identity"
)

// noteInAuditLog records what an admin has done to a feed from a machine.
func (f *feature) noteInAuditLog(admin trust.Technician, from identity.NodeID, what string) {
	event := auditqueue.Event{Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Technician: admin.Key, From: from, Verb: fleet.FeedsDocument, Cause: what, Time: time.Now()}
	_, _ = rand.Read(event.Session[:]) // never fails
	f.activity.Note(event)
}

// describeImport has the same text for all parts of one import.
func describeImport(part *fleetv1.FeedPartHeader, isForced bool) string {
	what := "imported the feed " + part.GetFeed()
	if part.GetFeed() != vulnerability.MSRC { // each of its months is a file of its own
		what += fmt.Sprintf(" (as of %s, records: %d)", time.UnixMilli(part.GetAsOf()).UTC().Format(time.DateOnly), part.GetFeedRecords())
	}
	if isForced {
		what += " by force"
	}
	return what
}

// importBatch tells the parts of one import from those of the next. An import gets one note, since it
// can have more parts than the audit log takes notes in a minute. It is safe for concurrent use.
type importBatch struct {
	mu       sync.Mutex
	from     identity.NodeID
	what     string
	releases map[string]bool
	last     time.Time
}

// beginsWith takes a part that was stored, and reports whether it is the first of an import.
func (b *importBatch) beginsWith(from identity.NodeID, what, release string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	isFirst := from != b.from || what != b.what || b.releases[release] || now.Sub(b.last) > time.Minute
	if isFirst {
		b.from = from
		b.what = what
		b.releases = map[string]bool{}
	}

	b.releases[release] = true
	b.last = now
	return isFirst
}
