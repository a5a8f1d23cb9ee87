package runner

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// An order is one run of a job on a sensor or a virtual machine, which a separate process, the
// poller program, carries out. A job can have thousands, so they are stored outside the ledger
// (this machine's record of jobs), in one file for each version of the job. The ledger has a single
// entry for them, with the flag Many; its field Books lists the versions that have work left.

// orderFileSuffix ends the file name of an orderSet. The stored formats call an order set a "book".
const orderFileSuffix = ".book"

// orderSet holds the orders of one version of a job. Its file exists for as long as the ledger has
// that version, and it is in memory while it has work to do. orderDispatcher.mu guards it.
type orderSet struct {
	recordFile
	job        job.Accepted
	assignment *jobv1.Assignment // the signed form of job
	from       identity.NodeID   // the node that submitted the job
	orders     map[string]*order // the latest order of each device
	open       map[*order]bool   // not finished
	unsaved    map[*order]bool   // changed since the file was written
	unreported map[*order]bool   // changed since the last report to the controllers
	// lost is true if records are missing from the file, so that no command may be sent.
	lost       bool
	running    int       // the number of running orders
	lastActive time.Time // when an order last ran, or the set was last requested
	nextCheck  time.Time // when the orders are next evaluated; zero means at once
	blocked    bool      // an order waits for an order of another job
	session    auditSession
}

// order is a run on one device. Its stored field Said holds the output if the order is done, and
// otherwise the reason for its state.
type order struct {
	*jobv1.BookOrder
	set *orderSet
	// id is 0 unless the poller program has the order. stopSentAt is when the program was told to
	// end the order.
	id         uint64
	stopSentAt time.Time
}

func (o *order) isOver() bool { return job.Over(o.GetState()) }

// entryID derives the ID of the ledger entry that tracks a job's order sets.
func entryID(id job.ID) job.ID { return id.On(&jobv1.Polled{}) }

func orderFileName(id job.ID, version uint32) string {
	return fmt.Sprintf("%s-%d%s", id, version, orderFileSuffix)
}

func newOrderSet(dir string, id job.ID, version uint32) *orderSet {
	return &orderSet{
		recordFile: recordFile{path: filepath.Join(dir, orderFileName(id, version))},
		orders:     map[string]*order{}, open: map[*order]bool{}, unsaved: map[*order]bool{}, unreported: map[*order]bool{},
	}
}

// load reads the set's file. It fails if not even the job can be recovered from it.
func (set *orderSet) load() error {
	data, err := os.ReadFile(set.path)
	if err != nil {
		return err
	}

	set.lost = readRecords(&set.recordFile, data, func(record *jobv1.BookRecord) {
		set.assignment = cmp.Or(record.GetAssignment(), set.assignment)
		copy(set.from[:], record.GetFrom())
		for _, o := range record.GetOrders() {
			if o.GetRun() >= set.latestRun(o.GetDevice()) {
				set.orders[o.GetDevice()] = &order{BookOrder: o, set: set}
			}
		}
	})

	for _, o := range set.orders {
		if !o.isOver() {
			set.open[o] = true
		}
		if o.GetState() == running {
			set.running++
			set.session.unlisted = append(set.session.unlisted, o) // for the new audit session
		}
		if !o.GetReported() {
			set.unreported[o] = true
		}
	}

	set.job, err = job.Reopen(set.assignment)
	return err
}

func (set *orderSet) latestRun(device string) uint64 {
	if o := set.orders[device]; o != nil {
		return o.GetRun()
	}
	return 0
}

// save writes all changes to disk, with one sync.
func (set *orderSet) save() error {
	if len(set.unsaved) == 0 && !set.stale && set.size > 0 {
		return nil
	}

	// Append the changed orders or, if the file has to be rewritten, store everything.
	record := &jobv1.BookRecord{}
	write := func(data []byte) error { return set.appendData(data, withSync) }
	changed := maps.Keys(set.unsaved)
	if set.needsRewrite() {
		record.Assignment = set.assignment
		record.From = set.from[:]
		write = set.replaceContents
		changed = maps.Values(set.orders)
	}
	for o := range changed {
		record.Orders = append(record.Orders, o.BookOrder)
	}

	data, err := appendRecord(nil, record)
	if err == nil {
		err = write(data)
	}
	set.stale = err != nil
	set.unsaved = map[*order]bool{}
	return err
}

// markChanged marks the order to be saved and reported.
func (o *order) markChanged() {
	o.Reported = false
	o.set.unsaved[o] = true
	o.set.unreported[o] = true
}

// finish ends an order. The poller program must no longer have it.
func (o *order) finish(end *jobv1.Result, now time.Time) {
	if o.GetState() == running {
		o.set.running--
		o.set.lastActive = now
		o.set.session.countEnd(end.GetState())
	}

	o.State = end.GetState()
	o.Said = end.GetReason()
	o.Hint = end.GetHint()
	o.Ended = now.UnixMilli()
	o.Due = 0
	o.Stop = nil
	o.Asleep = false
	delete(o.set.open, o)
	o.markChanged()
}

// toResult returns the order's state, with its output if it is done.
func (o *order) toResult(poller identity.NodeID) *jobv1.Result {
	j := o.set.job
	res := &jobv1.Result{
		Job: j.ID.String(), Version: j.GetVersion(), Run: o.GetRun(), Alert: o.GetAlert(), State: o.GetState(), Reason: o.GetSaid(), Hint: o.GetHint(),
		Started: o.GetStarted(), Ended: o.GetEnded(), Attempt: o.GetAttempt(), Asleep: o.GetAsleep(),
		Polled: &jobv1.Polled{Device: o.GetDevice(), Name: o.GetName(), Poller: poller[:]},
	}
	if o.GetState() == scheduled {
		res.Due = o.GetDue()
	}
	if o.GetState() != done {
		return res
	}

	res.Exit = new(int32(0))
	res.Reason = ""
	res.Stdout = []byte(o.GetSaid() + "\n")
	res.StdoutSize = uint64(len(res.GetStdout()))
	if a := j.Work.GetAction(); a.GetName() == job.SensorUpdate && o.GetSent() && len(a.GetArgs()) > 0 {
		res.Changes = []*jobv1.Change{{Kind: "firmware", Before: o.GetFirmware(), After: a.GetArgs()[0]}}
	}
	return res
}

// openOrderSet returns the order set of an offer (a submitted version of a job), or nil if the
// ledger has not accepted that version. d.mu must be held.
func (d *orderDispatcher) openOrderSet(offered offer, now time.Time) *orderSet {
	r := d.runner
	r.mu.Lock()
	e := r.ledger.entries[entryID(offered.ID)]
	known := e != nil && e.GetVersion() == offered.GetVersion() && slices.Equal(e.GetHash(), offered.hash)
	r.mu.Unlock()

	set := d.sets[orderFileName(offered.ID, offered.GetVersion())]
	if set == nil && known {
		set = d.readOrderSet(offered.ID, offered.GetVersion())
	}
	// A set with the same job ID and version, but another manifest, does not belong to this offer.
	if set == nil || !slices.Equal(set.assignment.GetManifest().GetPayload(), offered.req.GetAssignment().GetManifest().GetPayload()) {
		return nil
	}

	set.lastActive = now
	trySignal(d.wake)
	return set
}

// readOrderSet loads an order set from disk. If it is damaged, its job has to be signed again.
func (d *orderDispatcher) readOrderSet(id job.ID, version uint32) *orderSet {
	r := d.runner
	set := newOrderSet(r.cfg.Dir, id, version)
	err := set.load()
	if err == nil {
		d.sets[orderFileName(id, version)] = set
	}
	if err == nil && !set.lost {
		return set
	}

	r.cfg.Log.Error("orders of a job are damaged; it has to be signed again", "path", set.path, "error", err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.ledger.entries[entryID(id)]; e != nil {
		e.InDoubt = e.GetInDoubt() || e.GetVersion() == version // no further run of this version is accepted
		if err != nil {
			e.Books = slices.DeleteFunc(e.Books, func(v uint32) bool { return v == version })
		}
		_ = r.ledger.writeEntry(e, withSync) // after an error, the next pass writes it
	}
	return d.sets[orderFileName(id, version)]
}

// admitOrderSet admits an offer for device sets to the ledger, and returns its order set or a
// refusal. set is the existing order set, or nil. d.mu must be held.
func (d *orderDispatcher) admitOrderSet(set *orderSet, offered offer, now time.Time) (*orderSet, *jobv1.Result) {
	r := d.runner
	id := entryID(offered.ID)
	r.mu.Lock()
	defer r.mu.Unlock()

	r.ledger.pruneFinished(now, r.cfg.Plan().Signed)
	e := cmp.Or(r.ledger.entries[id], &entry{LedgerJob: &jobv1.LedgerJob{Id: id[:], Of: offered.ID[:], Many: true}})
	if refusal := r.ledgerRefusal(e, offered, now); refusal != nil {
		return nil, refusal
	}

	if set == nil {
		set = newOrderSet(r.cfg.Dir, offered.ID, offered.GetVersion())
		set.from = offered.from
		set.lastActive = now
	}
	if len(offered.Signers) > len(set.job.Signers) { // the set is new, or the job has been approved since
		set.job = offered.Accepted
		set.assignment = offered.req.GetAssignment()
		set.stale = true // makes save rewrite the file
	}
	if err := set.save(); err != nil {
		return nil, r.unrecordedResult(err)
	}

	d.sets[orderFileName(offered.ID, offered.GetVersion())] = set
	if !slices.Contains(e.GetBooks(), offered.GetVersion()) {
		e.acceptVersion(offered, now)
		e.setAssignment(nil) // the order set stores the assignment
		e.Books = append(e.Books, offered.GetVersion())
		r.ledger.entries[id] = e
		_ = r.ledger.writeEntry(e, withoutSync) // flush reports the error
	}
	if err := r.ledger.flush(); err != nil {
		return nil, r.unrecordedResult(err)
	}
	return set, nil
}

// closeOrderSet drops an order set from memory, and removes the files of sets that the ledger no
// longer lists. d.mu must be held.
func (d *orderDispatcher) closeOrderSet(set *orderSet) {
	r := d.runner
	delete(d.sets, orderFileName(set.job.ID, set.job.GetVersion()))

	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.ledger.entries[entryID(set.job.ID)]; e != nil && slices.Contains(e.GetBooks(), set.job.GetVersion()) {
		e.Books = slices.DeleteFunc(e.Books, func(v uint32) bool { return v == set.job.GetVersion() })
		_ = r.ledger.writeEntry(e, withoutSync) // after an error, the set is closed again later
	}

	// Keep the files of each job's current version, and of the versions that have work left.
	kept := map[string]bool{}
	for _, e := range r.ledger.entries {
		if e.GetMany() {
			for _, version := range append([]uint32{e.GetVersion()}, e.GetBooks()...) {
				kept[orderFileName(e.jobID(), version)] = true
			}
		}
	}

	files, _ := os.ReadDir(r.cfg.Dir) // after an error, closing the next set removes them
	for _, f := range files {
		if filepath.Ext(f.Name()) == orderFileSuffix && !kept[f.Name()] && d.sets[f.Name()] == nil {
			_ = os.Remove(filepath.Join(r.cfg.Dir, f.Name()))
		}
	}
}
