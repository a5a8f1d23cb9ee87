package ticket

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	deskv1 "warren/api/warren/desk/v1"
	"warren/fleet/changefeed"
	"warren/internal/disk"
)

// Store keeps tickets in a folder. It verifies nothing, so the caller must verify records before
// Add. It is safe for concurrent use.
type Store struct {
	dir string
	// epoch is random, so that a cursor from an earlier run starts again at the beginning.
	epoch uint64
	// filesMu is held from reading a ticket's file until its summary is in the index. It also
	// guards erasures and unsaved.
	filesMu  sync.Mutex
	erasures Erasures
	// unsaved maps a ticket's ID to the records that AddOrHold could not write.
	unsaved map[string][]Record

	// mu guards the following fields.
	mu sync.RWMutex
	// index maps a ticket's ID to its summary.
	index   map[string]Summary
	journal changefeed.Journal[string]
	losses  uint64
}

// Summary is the part of a ticket that a Store keeps in memory. It is immutable.
type Summary struct {
	// Ticket is nil while the opening is missing.
	*deskv1.Ticket
	// Digest is the same in two stores that have the same records.
	Digest uint64
	// Damaged is true if the ticket's file, or a line of it, cannot be read. The next Add repairs
	// the file.
	Damaged bool

	// customer and earliestTime decide whether an erasure covers any of the ticket's records.
	customer     string
	earliestTime int64
	// lastReceived is the latest Received time among the ticket's records.
	lastReceived int64
}

// OpenStore reads all tickets in dir, which need not exist.
func OpenStore(dir string) (*Store, error) {
	s := &Store{dir: dir, epoch: rand.Uint64(), index: map[string]Summary{}}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	for _, f := range files {
		if ValidID(f.Name()) {
			_, _, _ = s.readTicket(f.Name()) // on an error, the summary is marked as damaged
		}
	}
	return s, nil
}

// Summary returns a ticket's summary, or the zero value if the ticket is unknown.
func (s *Store) Summary(id string) Summary {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.index[id]
}

// Each calls visit for every ticket. visit must be quick and must not call the store.
func (s *Store) Each(visit func(id string, t Summary)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for id, t := range s.index {
		visit(id, t)
	}
}

// Changes returns the digests of up to limit tickets that have changed after a cursor.
func (s *Store) Changes(after *changefeed.Cursor, limit int) *deskv1.TicketIndex {
	s.mu.RLock()
	defer s.mu.RUnlock()

	page := &deskv1.TicketIndex{Tickets: map[string]uint64{}, Cursor: changefeed.Resume(after, s.epoch)}
	changes := s.journal.Since(page.GetCursor().GetVersion(), limit+1)
	page.More = len(changes) > limit
	for _, c := range changes[:min(len(changes), limit)] {
		page.Tickets[c.Key] = s.index[c.Key].Digest
		page.Cursor.Version = c.Version
	}
	return page
}

// Version returns a counter that grows whenever a ticket's records change.
func (s *Store) Version() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.journal.Version()
}

// Losses returns a counter that grows whenever a ticket loses records through damage or an erasure.
func (s *Store) Losses() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.losses
}

// Records returns the readable records of a ticket, in no particular order.
func (s *Store) Records(id string) ([]Record, error) {
	if !ValidID(id) {
		return nil, nil
	}
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	records, _, err := s.readTicket(id)
	return records, err
}

// StampReceived sets the Received time of a new record. The time is later than that of every stored
// record of the ticket, even if a wrong clock has dated those in the future. If that puts the time
// more than a minute ahead, r.Clock keeps the real time.
func (s *Store) StampReceived(r Record, now time.Time) {
	r.Received = max(now.UnixMilli(), s.Summary(r.Body.GetTicket()).lastReceived+1)
	if time.UnixMilli(r.GetReceived()).Sub(now) > time.Minute {
		r.Clock = now.UnixMilli()
	}
}

// Add stores records, and returns once they are on disk. If an event is already stored, the copy
// with the earlier Received time is kept. Records that an erasure covers are ignored.
func (s *Store) Add(records ...Record) error {
	byTicket := map[string][]Record{}
	for _, r := range records {
		byTicket[r.Body.GetTicket()] = append(byTicket[r.Body.GetTicket()], r)
	}
	for _, id := range slices.Sorted(maps.Keys(byTicket)) {
		if err := s.updateTicket(id, byTicket[id]); err != nil {
			return fmt.Errorf("store ticket %s: %w", id, err)
		}
	}
	return nil
}

// AddOrHold is like Add, but keeps the records in memory if it cannot write them. Reads return such
// records like any others. Flush, or the next Add to their ticket, writes them.
func (s *Store) AddOrHold(records ...Record) {
	if s.Add(records...) == nil {
		return
	}

	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	if s.unsaved == nil {
		s.unsaved = map[string][]Record{}
	}

	changed := map[string]bool{}
	for _, r := range records {
		id := r.Body.GetTicket()
		s.unsaved[id], _ = mergeRecords(s.unsaved[id], []Record{r})
		changed[id] = true
	}
	for id := range changed {
		_, _, _ = s.readTicket(id) // to update the summary
	}
}

// Unsaved returns the IDs of the tickets that have records in memory only.
func (s *Store) Unsaved() []string {
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	return slices.Collect(maps.Keys(s.unsaved))
}

// Flush writes the records that are in memory only.
func (s *Store) Flush() error {
	var errs []error
	for _, id := range s.Unsaved() {
		errs = append(errs, s.updateTicket(id, nil))
	}
	return errors.Join(errs...)
}

// CheckWritable returns an error if a file cannot be written in the store's folder.
func (s *Store) CheckWritable() error {
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	probe := filepath.Join(s.dir, "probe")
	defer func() { _ = os.Remove(probe) }() // a leftover is replaced by the next check
	return disk.Save(probe, make([]byte, 2*MaxText))
}

// updateTicket merges records into the file of one ticket. It also writes the ticket's unsaved
// records, and drops its erased ones.
func (s *Store) updateTicket(id string, records []Record) error {
	s.filesMu.Lock()
	defer s.filesMu.Unlock()

	stored, appendable, err := s.readTicket(id)
	if err != nil {
		return err
	}

	// Erased records are dropped before the merge. Otherwise a controller could get a newer event
	// erased by sending it again with an earlier time.
	isErased := s.erasures.erasedFunc(slices.Concat(stored, records))
	losesRecords := slices.ContainsFunc(stored, isErased)
	all, changed := mergeRecords(slices.DeleteFunc(stored, isErased), slices.DeleteFunc(records, isErased))

	path := filepath.Join(s.dir, id)
	switch {
	// Nothing has changed, and nothing waits to be written.
	case len(changed) == 0 && !losesRecords && s.unsaved[id] == nil:
		return nil
	// All the ticket's records are erased.
	case len(all) == 0:
		err = os.Remove(path)
	case appendable && !losesRecords:
		err = disk.Append(path, encodeRecords(changed))
	default:
		if err = os.MkdirAll(s.dir, 0o700); err == nil {
			err = disk.Replace(path, encodeRecords(all), 0o600, disk.SyncFileAndDir)
		}
	}
	if err != nil {
		return err
	}

	delete(s.unsaved, id)
	s.updateSummary(id, all, false)
	if losesRecords {
		s.countLoss()
	}
	return nil
}

// mergeRecords returns the union of stored and incoming, in which each event has its earliest
// Received time. It also returns the incoming records that were new or had an earlier time.
func mergeRecords(stored, incoming []Record) (all, changed []Record) {
	indexByHash := make(map[[32]byte]int, len(stored))
	for i, r := range stored {
		indexByHash[r.Hash] = i
	}

	for _, r := range incoming {
		switch i, known := indexByHash[r.Hash]; {
		case !known:
			indexByHash[r.Hash] = len(stored)
			stored = append(stored, r)
		case r.GetReceived() < stored[i].GetReceived():
			stored[i] = r
		default:
			continue
		}
		changed = append(changed, r)
	}
	return stored, changed
}

// readTicket returns a ticket's records, including the unsaved ones, and updates its summary. It
// counts a loss if the file no longer holds what was written. appendable is true if the file
// exists, all its lines are intact, and it lacks no record.
func (s *Store) readTicket(id string) (_ []Record, appendable bool, _ error) {
	content, err := os.ReadFile(filepath.Join(s.dir, id))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	fromFile, damaged := decodeRecords(content, id)
	records, _ := mergeRecords(nil, append(fromFile, s.unsaved[id]...))

	// Every write updates the summary. So a digest that differs after reading means that the file
	// has changed in some other way.
	oldDigest := s.Summary(id).Digest
	s.updateSummary(id, records, damaged || err != nil)
	if oldDigest != 0 && s.Summary(id).Digest != oldDigest {
		s.countLoss()
	}
	return records, !damaged && s.unsaved[id] == nil && bytes.HasSuffix(content, []byte("\n")), err
}

func (s *Store) countLoss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.losses++
}

// updateSummary recomputes a ticket's summary from all its records, and notes any change in the
// journal.
func (s *Store) updateSummary(id string, records []Record, damaged bool) {
	t := Summary{Ticket: Fold(Ordered(records)), Damaged: damaged, customer: customerOf(records), earliestTime: math.MaxInt64}
	for _, r := range records {
		t.earliestTime = min(t.earliestTime, r.earliestTime())
		t.lastReceived = max(t.lastReceived, r.GetReceived())
		// A sum does not depend on the order of the records.
		t.Digest += binary.BigEndian.Uint64(r.Hash[:]) ^ uint64(r.GetReceived())
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	// Keep these fields, so that an erasure still finds a file that cannot be read at the moment.
	if len(records) == 0 {
		t.customer = s.index[id].customer
		t.earliestTime = s.index[id].earliestTime
	}

	// The journal lists the changed tickets for Changes. A ticket without records leaves the
	// journal. It also leaves the index, unless it has to be reported as damaged.
	if len(records) == 0 {
		s.journal.Forget(id)
	} else if t.Digest != s.index[id].Digest {
		s.journal.Add(id, s.journal.Version()+1)
	}
	s.index[id] = t
	if len(records) == 0 && !damaged {
		delete(s.index, id)
	}
}

// encodeRecords returns a line for each record. A line is the base64 of a CRC-32 followed by the
// record's protobuf encoding.
func encodeRecords(records []Record) (out []byte) {
	for _, r := range records {
		raw, _ := proto.Marshal(r.TicketRecord) // cannot fail: it was decoded from this form
		raw = append(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(raw)), raw...)
		out = append(base64.StdEncoding.AppendEncode(out, raw), '\n')
	}
	return out
}

// decodeRecords parses the file of the ticket id. It skips the lines that it cannot read, and
// reports whether there were any.
func decodeRecords(content []byte, id string) (records []Record, damaged bool) {
	for line := range bytes.Lines(content) {
		m := &deskv1.TicketRecord{}
		raw, err := base64.StdEncoding.AppendDecode(nil, line)
		isIntact := err == nil && len(raw) > crc32.Size && binary.BigEndian.Uint32(raw) == crc32.ChecksumIEEE(raw[crc32.Size:])
		if isIntact && proto.Unmarshal(raw[crc32.Size:], m) == nil {
			if r, err := Decode(m); err == nil && r.Body.GetTicket() == id {
				records = append(records, r)
				continue
			}
		}
		damaged = true
	}
	return records, damaged
}
