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

const bookSuffix = ".book"

// book is the orders of one version of a job. Its file stays for as long as the ledger has
// that version, and it is in memory while it has something to do. desk.mu guards it.
type book struct {
	recordFile
	job        job.Accepted
	assignment *jobv1.Assignment
	from       identity.NodeID
	// orders has the latest of each device. open are not over, and unsaved and unreported
	// have news for the file and for the outbox.
	orders                    map[string]*order
	open, unsaved, unreported map[*order]bool
	// lost tells that records are missing, so that no command may go out.
	lost bool
	// running counts the orders in that state. active is when one last ran, or the book was asked for.
	running int
	active  time.Time
	// lookAt is when its orders are next looked at; zero is at once. blocked tells that one
	// waits for another job's.
	lookAt  time.Time
	blocked bool
	session session
}

// order is a run on one device of a device set.
type order struct {
	*jobv1.BookOrder
	book *book
	// id is 0 unless the program has the order. stopped is when it was told to end it.
	id      uint64
	stopped time.Time
}

func (o *order) over() bool { return job.Over(o.GetState()) }

// entryID is that of the ledger's entry for a job's books.
func entryID(id job.ID) job.ID { return id.On(&jobv1.Polled{}) }

func bookName(id job.ID, version uint32) string {
	return fmt.Sprintf("%s-%d%s", id, version, bookSuffix)
}

func newBook(dir string, id job.ID, version uint32) *book {
	return &book{
		recordFile: recordFile{path: filepath.Join(dir, bookName(id, version))},
		orders:     map[string]*order{}, open: map[*order]bool{}, unsaved: map[*order]bool{}, unreported: map[*order]bool{},
	}
}

// load reads the file. It fails where not even the job is left of it.
func (b *book) load() error {
	data, err := os.ReadFile(b.path)
	if err != nil {
		return err
	}
	b.lost = readRecords(&b.recordFile, data, func(record *jobv1.BookRecord) {
		b.assignment = cmp.Or(record.GetAssignment(), b.assignment)
		copy(b.from[:], record.GetFrom())
		for _, o := range record.GetOrders() {
			if o.GetRun() >= b.latestRun(o.GetDevice()) {
				b.orders[o.GetDevice()] = &order{BookOrder: o, book: b}
			}
		}
	})
	for _, o := range b.orders {
		if !o.over() {
			b.open[o] = true
		}
		if o.GetState() == running {
			b.running++
			b.session.names = append(b.session.names, o)
		}
		if !o.GetReported() {
			b.unreported[o] = true
		}
	}
	b.job, err = job.Reopen(b.assignment)
	return err
}

func (b *book) latestRun(device string) uint64 {
	if o := b.orders[device]; o != nil {
		return o.GetRun()
	}
	return 0
}

// save gets all changes onto the disk, with one sync.
func (b *book) save() error {
	if len(b.unsaved) == 0 && !b.stale && b.size > 0 {
		return nil
	}
	record := &jobv1.BookRecord{}
	write := func(data []byte) error { return b.append(data, true) }
	changed := maps.Keys(b.unsaved)
	if b.needsRewrite() {
		record.Assignment = b.assignment
		record.From = b.from[:]
		write = b.replace
		changed = maps.Values(b.orders)
	}
	for o := range changed {
		record.Orders = append(record.Orders, o.BookOrder)
	}
	data, err := appendRecord(nil, record)
	if err == nil {
		err = write(data)
	}
	b.stale = err != nil
	b.unsaved = map[*order]bool{}
	return err
}

// changed has an order saved and reported.
func (o *order) changed() {
	o.Reported = false
	o.book.unsaved[o] = true
	o.book.unreported[o] = true
}

// finish ends an order that the program does not have.
func (o *order) finish(end *jobv1.Result, now time.Time) {
	if o.GetState() == running {
		o.book.running--
		o.book.active = now
		o.book.session.count(end.GetState())
	}
	o.State = end.GetState()
	o.Said = end.GetReason()
	o.Hint = end.GetHint()
	o.Ended = now.UnixMilli()
	o.Due = 0
	o.Stop = nil
	o.Asleep = false
	delete(o.book.open, o)
	o.changed()
}

// result is the order's state, with its output if it is done.
func (o *order) result(poller identity.NodeID) *jobv1.Result {
	j := o.book.job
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

// openBook gives the book of an offer's version, if the ledger has accepted that. desk.mu is held.
func (d *desk) openBook(o offer, now time.Time) *book {
	r := d.runner
	r.mu.Lock()
	e := r.ledger.entries[entryID(o.ID)]
	known := e != nil && e.GetVersion() == o.GetVersion() && slices.Equal(e.GetHash(), o.hash)
	r.mu.Unlock()
	b := d.books[bookName(o.ID, o.GetVersion())]
	if b == nil && known {
		b = d.readBook(o.ID, o.GetVersion())
	}
	if b == nil || !slices.Equal(b.assignment.GetManifest().GetPayload(), o.req.GetAssignment().GetManifest().GetPayload()) {
		return nil
	}
	b.active = now
	poke(d.wake)
	return b
}

// readBook takes a book from the disk. Where it is damaged, its job has to be signed again.
func (d *desk) readBook(id job.ID, version uint32) *book {
	r := d.runner
	b := newBook(r.cfg.Dir, id, version)
	err := b.load()
	if err == nil {
		d.books[bookName(id, version)] = b
	}
	if err == nil && !b.lost {
		return b
	}
	r.cfg.Log.Error("orders of a job are damaged; it has to be signed again", "path", b.path, "error", err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.ledger.entries[entryID(id)]; e != nil {
		e.InDoubt = e.GetInDoubt() || e.GetVersion() == version
		if err != nil {
			e.Books = slices.DeleteFunc(e.Books, func(v uint32) bool { return v == version })
		}
		_ = r.ledger.write(e, true) // else the next pass does
	}
	return d.books[bookName(id, version)]
}

// admitBook has the ledger take an offer for device sets. b is its book, or nil. desk.mu is held.
func (d *desk) admitBook(b *book, o offer, now time.Time) (*book, *jobv1.Result) {
	r, id := d.runner, entryID(o.ID)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ledger.prune(now, r.cfg.Plan().Signed)
	e := cmp.Or(r.ledger.entries[id], &entry{LedgerJob: &jobv1.LedgerJob{Id: id[:], Of: o.ID[:], Many: true}})
	if answer := r.ruleOut(e, o, now); answer != nil {
		return nil, answer
	}
	if b == nil {
		b = newBook(r.cfg.Dir, o.ID, o.GetVersion())
		b.from = o.from
		b.active = now
	}
	if len(o.Signers) > len(b.job.Signers) { // it is new, or has been approved
		b.job = o.Accepted
		b.assignment = o.req.GetAssignment()
		b.stale = true
	}
	if err := b.save(); err != nil {
		return nil, r.unrecorded(err)
	}
	d.books[bookName(o.ID, o.GetVersion())] = b
	if !slices.Contains(e.GetBooks(), o.GetVersion()) {
		e.take(o, now)
		e.hold(nil) // the book has it
		e.Books = append(e.Books, o.GetVersion())
		r.ledger.entries[id] = e
		_ = r.ledger.write(e, false) // flush tells
	}
	if err := r.ledger.flush(); err != nil {
		return nil, r.unrecorded(err)
	}
	return b, nil
}

// closeBook takes a book out of memory. desk.mu is held.
func (d *desk) closeBook(b *book) {
	r := d.runner
	delete(d.books, bookName(b.job.ID, b.job.GetVersion()))
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.ledger.entries[entryID(b.job.ID)]; e != nil && slices.Contains(e.GetBooks(), b.job.GetVersion()) {
		e.Books = slices.DeleteFunc(e.Books, func(v uint32) bool { return v == b.job.GetVersion() })
		_ = r.ledger.write(e, false) // else it is closed again
	}
	kept := map[string]bool{}
	for _, e := range r.ledger.entries {
		if e.GetMany() {
			for _, version := range append([]uint32{e.GetVersion()}, e.GetBooks()...) {
				kept[bookName(e.job(), version)] = true
			}
		}
	}
	files, _ := os.ReadDir(r.cfg.Dir) // else they go with the next book
	for _, f := range files {
		if filepath.Ext(f.Name()) == bookSuffix && !kept[f.Name()] && d.books[f.Name()] == nil {
			_ = os.Remove(filepath.Join(r.cfg.Dir, f.Name()))
		}
	}
}
