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

// Store is a folder of tickets. It verifies nothing: its caller does that before Add. It is safe
// for concurrent use.
type Store struct {
	dir string
	// epoch is random, so that the cursors of an earlier run start at the beginning.
	epoch uint64
	// files is held from reading a file until its summary is in the index. It guards erasures and unsaved.
	files    sync.Mutex
	erasures Erasures
	// unsaved are the records that AddOrHold could not write, by ticket.
	unsaved map[string][]Record

	mu      sync.RWMutex
	index   map[string]Summary
	journal changefeed.Journal[string]
	losses  uint64
}

// Summary is what a Store keeps in memory of a ticket. It is immutable.
type Summary struct {
	// Ticket is nil while the opening is missing.
	*deskv1.Ticket
	// Digest is the same in two stores that have the same records.
	Digest uint64
	// Damaged says that the file, or a line of it, cannot be read. The next Add mends it.
	Damaged bool

	// customer and earliest tell whether an erasure covers any of its records.
	customer string
	earliest int64
	// lastReceived is the place of its last record in the order.
	lastReceived int64
}

// OpenStore reads all files of a folder, which need not exist.
func OpenStore(dir string) (*Store, error) {
	s := &Store{dir: dir, epoch: rand.Uint64(), index: map[string]Summary{}}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if ValidID(f.Name()) {
			_, _, _ = s.read(f.Name()) // its summary says that it is damaged
		}
	}
	return s, nil
}

// Summary is the zero value for an unknown ticket.
func (s *Store) Summary(id string) Summary {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.index[id]
}

// Each shows every ticket to visit, which must be quick and must not call the store.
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

// Version grows whenever a ticket gets other records.
func (s *Store) Version() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.journal.Version()
}

// Losses grows whenever a ticket has lost records, to damage or to an erasure.
func (s *Store) Losses() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.losses
}

// Records returns a ticket's records that can be read, in no order.
func (s *Store) Records(id string) ([]Record, error) {
	if !ValidID(id) {
		return nil, nil
	}
	s.files.Lock()
	defer s.files.Unlock()
	records, _, err := s.read(id)
	return records, err
}

// Date gives a new event its time. It follows all that its ticket has here, whatever clocks have dated those.
func (s *Store) Date(r Record, now time.Time) {
	r.Received = max(now.UnixMilli(), s.Summary(r.Body.GetTicket()).lastReceived+1)
	if time.UnixMilli(r.GetReceived()).Sub(now) > time.Minute {
		r.Clock = now.UnixMilli()
	}
}

// Add returns when the records are on disk. Of an event that is there it keeps the earlier time. It
// leaves out what is erased.
func (s *Store) Add(records ...Record) error {
	byTicket := map[string][]Record{}
	for _, r := range records {
		byTicket[r.Body.GetTicket()] = append(byTicket[r.Body.GetTicket()], r)
	}
	for _, id := range slices.Sorted(maps.Keys(byTicket)) {
		if err := s.add(id, byTicket[id]); err != nil {
			return fmt.Errorf("store ticket %s: %w", id, err)
		}
	}
	return nil
}

// AddOrHold is Add, but keeps in memory what it cannot write. Those records count like the others, and
// the next Add to their ticket, or Flush, writes them.
func (s *Store) AddOrHold(records ...Record) {
	if s.Add(records...) == nil {
		return
	}

	s.files.Lock()
	defer s.files.Unlock()
	if s.unsaved == nil {
		s.unsaved = map[string][]Record{}
	}
	changed := map[string]bool{}
	for _, r := range records {
		id := r.Body.GetTicket()
		s.unsaved[id], _ = merge(s.unsaved[id], []Record{r})
		changed[id] = true
	}
	for id := range changed {
		_, _, _ = s.read(id) // for its summary
	}
}

// Unsaved returns the ids of the tickets that have records in memory only.
func (s *Store) Unsaved() []string {
	s.files.Lock()
	defer s.files.Unlock()
	return slices.Collect(maps.Keys(s.unsaved))
}

// Flush writes the records that are in memory only.
func (s *Store) Flush() error {
	var errs []error
	for _, id := range s.Unsaved() {
		errs = append(errs, s.add(id, nil))
	}
	return errors.Join(errs...)
}

// CheckWritable returns why nothing can be written to the folder, or nil.
func (s *Store) CheckWritable() error {
	s.files.Lock()
	defer s.files.Unlock()
	probe := filepath.Join(s.dir, "probe")
	defer func() { _ = os.Remove(probe) }() // the next check replaces one that stays
	return disk.Save(probe, make([]byte, 2*MaxText))
}

// add also drops the records in the file that are erased.
func (s *Store) add(id string, records []Record) error {
	s.files.Lock()
	defer s.files.Unlock()
	held, appendable, err := s.read(id)
	if err != nil {
		return err
	}
	// Erased records are dropped before the merge. Otherwise a controller could have a newer event
	// erased, by sending it with an earlier time.
	erased := s.erasures.filter(slices.Concat(held, records))
	shrinks := slices.ContainsFunc(held, erased)
	all, news := merge(slices.DeleteFunc(held, erased), slices.DeleteFunc(records, erased))
	path := filepath.Join(s.dir, id)
	switch {
	case len(news) == 0 && !shrinks && s.unsaved[id] == nil:
		return nil
	case len(all) == 0:
		err = os.Remove(path)
	case appendable && !shrinks:
		err = disk.Append(path, encode(news))
	default:
		if err = os.MkdirAll(s.dir, 0o700); err == nil {
			err = disk.Replace(path, encode(all), 0o600, disk.SyncFileAndDir)
		}
	}
	if err != nil {
		return err
	}
	delete(s.unsaved, id)
	s.summarise(id, all, false)
	if shrinks {
		s.countLoss()
	}
	return nil
}

// merge returns the union, and those of records that have changed it.
func merge(held, records []Record) (all, news []Record) {
	places := make(map[[32]byte]int, len(held))
	for i, r := range held {
		places[r.Hash] = i
	}
	for _, r := range records {
		switch i, known := places[r.Hash]; {
		case !known:
			places[r.Hash] = len(held)
			held = append(held, r)
		case r.GetReceived() < held[i].GetReceived():
			held[i] = r
		default:
			continue
		}
		news = append(news, r)
	}
	return held, news
}

// read renews the ticket's summary, and counts a loss if the file is no longer what was written.
// A file is appendable if it exists, all its lines are whole, and it lacks no record.
func (s *Store) read(id string) (_ []Record, appendable bool, _ error) {
	content, err := os.ReadFile(filepath.Join(s.dir, id))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	lines, damaged := decode(content, id)
	records, _ := merge(nil, append(lines, s.unsaved[id]...))
	before := s.Summary(id).Digest
	s.summarise(id, records, damaged || err != nil)
	if before != 0 && s.Summary(id).Digest != before {
		s.countLoss()
	}
	return records, !damaged && s.unsaved[id] == nil && bytes.HasSuffix(content, []byte("\n")), err
}

func (s *Store) countLoss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.losses++
}

func (s *Store) summarise(id string, records []Record, damaged bool) {
	t := Summary{Ticket: Fold(Ordered(records)), Damaged: damaged, customer: customerOf(records), earliest: math.MaxInt64}
	for _, r := range records {
		t.earliest = min(t.earliest, r.earliest())
		t.lastReceived = max(t.lastReceived, r.GetReceived())
		t.Digest += binary.BigEndian.Uint64(r.Hash[:]) ^ uint64(r.GetReceived())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(records) == 0 { // an erasure still has to find a file that cannot be read just now
		t.customer = s.index[id].customer
		t.earliest = s.index[id].earliest
	}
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

// encode writes a line for each record: its CRC-32 and its protobuf encoding, in base64.
func encode(records []Record) (out []byte) {
	for _, r := range records {
		raw, _ := proto.Marshal(r.TicketRecord) // it was decoded from this form
		raw = append(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(raw)), raw...)
		out = append(base64.StdEncoding.AppendEncode(out, raw), '\n')
	}
	return out
}

// decode skips the lines that it cannot read.
func decode(content []byte, id string) (records []Record, damaged bool) {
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
