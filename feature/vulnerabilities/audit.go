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

// recordAuditEvent records an admin's change to a feed in the audit log. from is the machine that
// the admin has used.
func (f *feature) recordAuditEvent(admin trust.Technician, from identity.NodeID, description string) {
	event := auditqueue.Event{Kind: warrenv1.NoteKind_NOTE_KIND_NOTED, Technician: admin.Key, From: from, Verb: fleet.FeedsDocument, Cause: description, Time: time.Now()}
	_, _ = rand.Read(event.Session[:]) // never fails
	f.activity.Note(event)
}

// describeImport returns the audit log's text for an imported part. All parts of one import get the
// same text.
func describeImport(part *fleetv1.FeedPartHeader, isForced bool) string {
	description := "imported the feed " + part.GetFeed()
	if part.GetFeed() != vulnerability.MSRC { // each MSRC month is a separate file, with its own figures
		description += fmt.Sprintf(" (as of %s, records: %d)", time.UnixMilli(part.GetAsOf()).UTC().Format(time.DateOnly), part.GetFeedRecords())
	}
	if isForced {
		description += " by force"
	}
	return description
}

// importTracker detects where one import ends and the next begins. An import uploads a feed part by
// part, but gets only one audit event, because it can have more parts than the audit log accepts
// events in a minute. An importTracker is safe for concurrent use.
type importTracker struct {
	mu           sync.Mutex
	from         identity.NodeID
	description  string
	seenReleases map[string]bool
	lastPartAt   time.Time
}

// recordPart records that a part was stored, and reports whether it is the first part of a new
// import.
func (b *importTracker) recordPart(from identity.NodeID, description, release string, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	// A new import begins if the sender or the description changes, if a release comes a second
	// time, or after a pause of more than a minute.
	isFirst := from != b.from || description != b.description || b.seenReleases[release] || now.Sub(b.lastPartAt) > time.Minute
	if isFirst {
		b.from = from
		b.description = description
		b.seenReleases = map[string]bool{}
	}

	b.seenReleases[release] = true
	b.lastPartAt = now
	return isFirst
}
