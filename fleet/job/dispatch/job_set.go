package dispatch

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// Controllers store each job as up to three signed documents: the job itself, a second admin's
// approval, and a cancellation. This file decodes them. Within a job, the manifest is the signed
// header, and the work is what machines run. A job's version rises when its author signs it again;
// a revision counts the writes of one document.

// Document holds the replicated documents of one job. Only the job's author and admins can have
// written them.
type Document struct {
	// Name is the job's ID, and Signer the key of the technician who stored the job.
	Name   string
	Signer []byte
	// Job is a SignedJob, Approval a Signature of its manifest, and Cancellation a
	// Statement. The last two may be zero.
	Job, Approval, Cancellation Part
}

func (d Document) sameRevisions(other Document) bool {
	return d.Job.sameRevision(other.Job) && d.Approval.sameRevision(other.Approval) && d.Cancellation.sameRevision(other.Cancellation)
}

// Part is the newest revision of one document.
type Part struct {
	Revision uint64
	Author   string
	Time     time.Time
	Body     []byte
}

func (p Part) sameRevision(o Part) bool { return p.Revision == o.Revision && p.Time.Equal(o.Time) }

// jobSet is an immutable snapshot of all stored jobs.
type jobSet struct {
	sequence    uint64
	byID        map[job.ID]*storedJob
	newestFirst []*storedJob
}

// storedJob is a decoded job without its work and its Merkle tree, which would take too much memory
// for thousands of jobs. It is immutable except for statusCache.
type storedJob struct {
	job.Header
	doc Document
	// decodeErr, if set, is why this controller cannot use the job.
	decodeErr error
	// statement is the manifest, with the approval if there is one.
	statement *warrenv1.Statement
	targets   []identity.NodeID
	polled    map[identity.NodeID]*jobv1.Polled // the targets that have no agent
	customers map[identity.NodeID]string        // the customer to whom a target has to belong
	pollers   map[identity.NodeID]bool          // the machines that act for the polled targets
	kept      map[identity.NodeID]job.Listed    // see job.Job.Kept
	summary   string
	undoAfter time.Duration
	// agentlessWork is set if the job has a scope of devices without an agent. Such work is small.
	agentlessWork *jobv1.Work
	// packed is true if the targets are compressed.
	packed      bool
	statusCache atomic.Pointer[cachedStatus]
	zone        *time.Location
	// effectiveSince is when the job was stored, or approved.
	effectiveSince time.Time
	approved       bool
	// cancellation ends the versions up to cancelledUpTo. cancelled is true if that includes this
	// version.
	cancellation  *warrenv1.Statement
	cancelledUpTo uint32
	cancelled     bool
}

// buildJobSet decodes the documents. It reuses the unchanged jobs of the current set.
func (d *Dispatcher) buildJobSet(sequence uint64, all iter.Seq[Document]) *jobSet {
	set := &jobSet{sequence: sequence, byID: make(map[job.ID]*storedJob, len(d.jobSet.byID))}
	for doc := range all {
		id := parseID(doc.Name)
		if id == (job.ID{}) {
			continue
		}

		j := d.jobSet.byID[id]
		isUnchanged := j != nil && j.doc.sameRevisions(doc)
		if !isUnchanged {
			j = &storedJob{doc: doc, effectiveSince: doc.Job.Time}
			j.decodeErr = j.decodeDocuments(d.cfg.Zone)
			j.ID = id
			// A leader that distrusts its clock backdates documents. So if the manifest is more
			// than a day newer than its document, and not far in the future, the manifest's time is
			// used.
			if created := time.UnixMilli(j.GetCreated()); created.Sub(j.effectiveSince) > 24*time.Hour && time.Until(created) < time.Hour {
				j.effectiveSince = created
			}
			if j.decodeErr != nil {
				d.cfg.Log.Warn("a job cannot be handed out", "job", j.ID.Short(), "err", j.decodeErr)
			}
		}

		set.byID[j.ID] = j
		set.newestFirst = append(set.newestFirst, j)
	}

	slices.SortFunc(set.newestFirst, func(a, b *storedJob) int {
		return cmp.Or(b.doc.Job.Time.Compare(a.doc.Job.Time), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return set
}

// parseID parses a job's hexadecimal ID. It returns the zero ID if text is malformed.
func parseID(text string) job.ID {
	id, err := hex.DecodeString(text)
	if err != nil || len(id) != len(job.ID{}) {
		return job.ID{}
	}
	return job.ID(id)
}

// decodeDocuments verifies j.doc and fills in the other fields from it. An invalid approval or
// cancellation is ignored.
func (j *storedJob) decodeDocuments(defaultZone *time.Location) error {
	opened, err := j.openJob()
	if err != nil {
		return err
	}
	// A direct job is handed out only by its author's own node.
	if opened.ID.String() != j.doc.Name || !bytes.Equal(opened.GetAuthor(), j.doc.Signer) || opened.GetDirect() {
		return errors.New("its author has not left it to the controllers")
	}

	j.Header = opened.Header
	j.statement = opened.Signed.GetManifest()
	j.targets = opened.Targets
	j.summary = job.Summary(opened.Work)
	j.customers = opened.Customers
	j.undoAfter = job.UndoAfter(opened.Work)
	j.polled = opened.Polled
	j.packed = len(opened.Signed.GetPacked()) > 0
	if j.GetScope().GetAgentless() {
		j.agentlessWork = opened.Work
	}
	for _, p := range opened.Polled {
		setInMap(&j.pollers, job.PollerOf(p), true)
	}

	for _, target := range opened.Kept() {
		setInMap(&j.kept, target.ID, target)
		if target.Customer != "" {
			j.customers[target.ID] = target.Customer
		}
	}

	if j.zone, err = j.Schedule.Zone(defaultZone); err != nil {
		return err
	}

	// Add the second admin's approval to the manifest's signatures.
	var approval warrenv1.Signature
	if proto.Unmarshal(j.doc.Approval.Body, &approval) == nil && len(approval.GetKey()) > 0 {
		withApproval := proto.CloneOf(j.statement)
		withApproval.Signatures = append(withApproval.Signatures, &approval)
		if header, err := job.OpenManifest(withApproval); err == nil { // otherwise it approves an earlier version
			j.Header = header
			j.statement = withApproval
			j.approved = true
			j.effectiveSince = j.doc.Approval.Time
		}
	}

	// Decode the cancellation, which may be for an earlier version only.
	statement := &warrenv1.Statement{}
	cancellation := &jobv1.Cancellation{}
	if len(j.doc.Cancellation.Body) > 0 && proto.Unmarshal(j.doc.Cancellation.Body, statement) == nil {
		if _, err := identity.Open(statement, identity.TypeJobCancellation, cancellation); err == nil && bytes.Equal(cancellation.GetId(), j.GetId()) {
			j.cancellation = statement
			j.cancelledUpTo = cancellation.GetVersion()
			j.cancelled = cancellation.GetVersion() >= j.GetVersion()
		}
	}
	return nil
}

func (j *storedJob) openJob() (*job.Job, error) {
	signed := &jobv1.SignedJob{}
	if err := proto.Unmarshal(j.doc.Job.Body, signed); err != nil {
		return nil, err
	}
	return job.Open(signed)
}

// assignmentFor returns the part of a job that a call sends to its target. The most recently
// opened jobs are cached.
func (d *Dispatcher) assignmentFor(c *call) (_ *jobv1.Assignment, err error) {
	const maxOpened = 8
	j := c.stored
	d.cacheMu.Lock()
	defer d.cacheMu.Unlock()

	if d.opened[j] == nil {
		opened, err := j.openJob()
		if err != nil {
			return nil, err
		}
		if len(d.opened) >= maxOpened {
			clear(d.opened)
		}
		d.opened[j] = opened
	}

	a, _ := d.opened[j].Assign(c.Node)
	a.Manifest = j.statement
	if j.GetScope().GetAgentless() { // the job lists no devices, so name this one; nothing is encrypted
		a.Sealed, err = proto.Marshal(c.polled)
	}
	return a, err
}

// needsSubmitPerRun reports whether the job is recurring, and the leader hands out each run.
func (j *storedJob) needsSubmitPerRun() bool { return j.Schedule.Recurs() && j.Staged() }

// isRemediation reports whether alerts trigger the job's runs.
func (j *storedJob) isRemediation() bool { return j.GetTerms().GetTrigger() != nil }

// isAlwaysOffered reports whether each machine gets the job whenever it is able to accept it.
func (j *storedJob) isAlwaysOffered() bool { return job.Lasting(j.Manifest) && !j.needsSubmitPerRun() }

// waitsForOffline reports whether a machine that is offline gets its run later.
func (j *storedJob) waitsForOffline() bool {
	return j.isAlwaysOffered() || j.GetTerms().GetSchedule().GetWhenOnline()
}

// unconfirmedCountsAsRunning reports whether a run counts as running if its submission got no
// response.
func (j *storedJob) unconfirmedCountsAsRunning() bool {
	return j.Staged() || (j.GetScope().GetAgentless() && !j.isRemediation())
}
