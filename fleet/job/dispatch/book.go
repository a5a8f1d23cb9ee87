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

// Document is the documents of one job. Only its author and admins can have written
// them.
type Document struct {
	// Name is the job's ID, and Signer the key of whoever stored the job.
	Name   string
	Signer []byte
	// Job is a SignedJob, Approval a Signature of its manifest, and Cancellation a
	// Statement. The last two may be zero.
	Job, Approval, Cancellation Part
}

// Part is the newest revision of one document.
type Part struct {
	Revision uint64
	Author   string
	Time     time.Time
	Body     []byte
}

func (p Part) same(o Part) bool { return p.Revision == o.Revision && p.Time.Equal(o.Time) }

// book is all stored jobs at one moment. It is immutable.
type book struct {
	sequence uint64
	byID     map[job.ID]*held
	newest   []*held // first
}

// held is a stored job without its work and its tree, which thousands of jobs could
// not keep in memory. It is immutable but for kept.
type held struct {
	job.Header
	doc Document
	// unread is why this controller can do nothing with the job.
	unread error
	// statement is the manifest, with the approval if there is one.
	statement *warrenv1.Statement
	targets   []identity.NodeID
	polled    map[identity.NodeID]*jobv1.Polled
	customers map[identity.NodeID]string // see job.Draft
	pollers   map[identity.NodeID]bool
	summary   string
	undoAfter time.Duration
	// scoped is the work of a job with a scope of devices without an agent, which is small.
	scoped *jobv1.Work
	// packed tells that older members cannot read the targets.
	packed bool
	kept   atomic.Pointer[keptStatus]
	zone   *time.Location
	// since is when the job was stored, or approved.
	since    time.Time
	approved bool
	// cancellation ends the versions up to cancelledUpTo, which may be earlier ones.
	cancellation  *warrenv1.Statement
	cancelledUpTo uint32
	cancelled     bool
}

func (d *Dispatcher) nextBook(sequence uint64, all iter.Seq[Document]) *book {
	b := &book{sequence: sequence, byID: make(map[job.ID]*held, len(d.book.byID))}
	for doc := range all {
		id := parseID(doc.Name)
		if id == (job.ID{}) {
			continue
		}
		h := d.book.byID[id]
		if h == nil || !h.doc.Job.same(doc.Job) || !h.doc.Approval.same(doc.Approval) || !h.doc.Cancellation.same(doc.Cancellation) {
			h = &held{doc: doc, since: doc.Job.Time}
			h.unread = h.read(d.cfg.Zone)
			h.ID = id
			// A leader that doubts its clock dates documents back.
			if created := time.UnixMilli(h.GetCreated()); created.Sub(h.since) > 24*time.Hour && time.Until(created) < time.Hour {
				h.since = created
			}
			if h.unread != nil {
				d.cfg.Log.Warn("a job cannot be handed out", "job", h.ID.Short(), "err", h.unread)
			}
		}
		b.byID[h.ID] = h
		b.newest = append(b.newest, h)
	}
	slices.SortFunc(b.newest, func(a, b *held) int {
		return cmp.Or(b.doc.Job.Time.Compare(a.doc.Job.Time), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return b
}

// parseID returns zero for a text that is no ID in hexadecimal.
func parseID(text string) job.ID {
	id, err := hex.DecodeString(text)
	if err != nil || len(id) != len(job.ID{}) {
		return job.ID{}
	}
	return job.ID(id)
}

func (h *held) read(own *time.Location) error {
	j, err := h.open()
	if err != nil {
		return err
	}
	if j.ID.String() != h.doc.Name || !bytes.Equal(j.GetAuthor(), h.doc.Signer) || j.GetDirect() {
		return errors.New("its author has not left it to the controllers")
	}
	h.Header = j.Header
	h.statement = j.Signed.GetManifest()
	h.targets = j.Targets
	h.summary = job.Summary(j.Work)
	h.customers = j.Customers
	h.undoAfter = job.UndoAfter(j.Work)
	h.polled = j.Polled
	h.packed = len(j.Signed.GetPacked()) > 0
	if h.GetScope().GetAgentless() {
		h.scoped = j.Work
	}
	for _, p := range j.Polled {
		set(&h.pollers, job.PollerOf(p), true)
	}
	if h.zone, err = h.Schedule.Zone(own); err != nil {
		return err
	}
	var approval warrenv1.Signature
	if proto.Unmarshal(h.doc.Approval.Body, &approval) == nil && len(approval.GetKey()) > 0 {
		with := proto.CloneOf(h.statement)
		with.Signatures = append(with.Signatures, &approval)
		if header, err := job.OpenManifest(with); err == nil { // else it is of an earlier version
			h.Header = header
			h.statement = with
			h.approved = true
			h.since = h.doc.Approval.Time
		}
	}
	s := &warrenv1.Statement{}
	c := &jobv1.Cancellation{}
	if len(h.doc.Cancellation.Body) > 0 && proto.Unmarshal(h.doc.Cancellation.Body, s) == nil {
		if _, err := identity.Open(s, identity.TypeJobCancellation, c); err == nil && bytes.Equal(c.GetId(), h.GetId()) {
			h.cancellation = s
			h.cancelledUpTo = c.GetVersion()
			h.cancelled = c.GetVersion() >= h.GetVersion()
		}
	}
	return nil
}

func (h *held) open() (*job.Job, error) {
	signed := &jobv1.SignedJob{}
	if err := proto.Unmarshal(h.doc.Job.Body, signed); err != nil {
		return nil, err
	}
	return job.Open(signed)
}

// assign gives a machine's share of a job. The jobs that were asked for last stay open.
func (d *Dispatcher) assign(c *call) (_ *jobv1.Assignment, err error) {
	const maxOpened = 8
	h := c.of
	d.cacheMu.Lock()
	defer d.cacheMu.Unlock()
	if d.opened[h] == nil {
		j, err := h.open()
		if err != nil {
			return nil, err
		}
		if len(d.opened) >= maxOpened {
			clear(d.opened)
		}
		d.opened[h] = j
	}
	a, _ := d.opened[h].Assign(c.Node)
	a.Manifest = h.statement
	if h.GetScope().GetAgentless() {
		a.Sealed, err = proto.Marshal(c.polled)
	}
	return a, err
}

// numbered tells whether the leader hands out each run of a recurring job.
func (h *held) numbered() bool { return h.Schedule.Recurs() && h.Staged() }

func (h *held) remediates() bool { return h.GetTerms().GetTrigger() != nil }

// standsBy tells whether the job is there for each machine, whenever that can take it.
func (h *held) standsBy() bool { return job.Lasting(h.Manifest) && !h.numbered() }

// waits tells whether a machine that is offline gets its run later.
func (h *held) waits() bool { return h.standsBy() || h.GetTerms().GetSchedule().GetWhenOnline() }

// awaitsAnswers tells whether a run whose hand-over was not answered counts as running.
func (h *held) awaitsAnswers() bool {
	return h.Staged() || h.GetScope().GetAgentless() && !h.remediates()
}
