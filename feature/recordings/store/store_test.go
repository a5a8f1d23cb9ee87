package store_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	recordingv1 "warren/api/warren/recording/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/feature/recordings/recordingstest"
	"warren/feature/recordings/store"
)

const (
	ended = warrenv1.NoteKind_NOTE_KIND_ENDED
	day   = 24 * time.Hour
)

// controller is a Store with its audit log.
type controller struct {
	*store.Store
	t   *testing.T
	cfg store.Config
	log audit.Log
}

func newController(t *testing.T, maxBytes int64) *controller {
	c := &controller{t: t, cfg: store.Config{Dir: t.TempDir(), MaxBytes: maxBytes}}
	c.restart()
	return c
}

func (c *controller) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *controller) restart() {
	var err error
	c.Store, err = store.Open(c.cfg)
	c.check(err)
}

func (c *controller) take(b *fleetv1.Batch) uint64 {
	c.t.Helper()
	receipt, err := c.Receive(b, time.Now())
	c.check(err)
	return receipt.GetSequence()
}

func (c *controller) find(req *recordingv1.FindRequest) []*recordingv1.Stored {
	c.t.Helper()
	c.check(c.ReadAudit(c.log, time.Now()))
	found, err := c.Find(req)
	c.check(err)
	return found.GetRecordings()
}

// has compares the customer, the chunks and the fate of all recordings, the newest first.
func (c *controller) has(want ...string) {
	c.t.Helper()
	var got []string
	for _, s := range c.find(nil) {
		got = append(got, fmt.Sprint(s.GetCustomer(), ":", s.GetChunks(), s.GetDropped()))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the store has %q, want %q", got, want)
	}
}

// record records a second later than before, so that the order is known.
func (c *controller) record(d *recordingstest.Device, customer string, outputs ...string) {
	time.Sleep(time.Second)
	d.Note(ended, d.Record(customer, outputs...))
	c.take(d.Lane)
}

func TestPiecesCountOnceThroughRestartsAndCrashes(t *testing.T) {
	c := newController(t, 0)
	d := recordingstest.NewDevice(t, &c.log)
	mark := d.Record("acme", "one", "two", "three")
	c.has("acme:0") // only the audit log knows it
	part := proto.CloneOf(d.Lane)
	part.Entries = part.GetEntries()[:2]
	c.take(part)
	c.restart()
	if got := c.take(&fleetv1.Batch{Node: part.GetNode(), Stream: 1}); got != 2 {
		t.Errorf("after a restart the receipt is %d", got)
	}

	// A power cut has lost the cursor, and has left half a chunk behind the ones that count.
	folder := filepath.Join(c.cfg.Dir, part.GetNode())
	c.check(os.Truncate(filepath.Join(folder, "cursor"), 0))
	c.check(os.Truncate(filepath.Join(folder, mark.ID+".chunks"), c.find(nil)[0].GetBytes()+30))
	c.restart()
	d.Lane.Entries = append(d.Lane.Entries, &fleetv1.Entry{Sequence: 9, Body: []byte("no piece")})
	if got := c.take(d.Lane); got != 9 {
		t.Errorf("the receipt is %d", got)
	}
	index, err := c.Index(&recordingv1.IndexRequest{Node: part.GetNode(), Id: mark.ID})
	c.check(err)
	if stored := c.find(nil)[0]; stored.GetChunks() != 3 || !slices.Equal(stored.GetHead(), mark.Head[:]) || len(index.GetDescriptors()) != 3*53 {
		t.Errorf("it has %d chunks with the hash %x, want %q", stored.GetChunks(), stored.GetHead(), mark)
	}
}

func TestADeviceChangesNeitherAnothersRecordingNorAnEndedOne(t *testing.T) {
	c := newController(t, 0)
	d, other := recordingstest.NewDevice(t, &c.log), recordingstest.NewDevice(t, &c.log)
	mark := d.Record("acme", "one")
	d.Note(ended, mark)
	c.take(d.Lane)
	before := c.find(nil)[0]

	mark.Head[0]++
	d.Note(ended, mark)
	other.Note(ended, mark)
	other.Lane.Entries = d.Lane.GetEntries()
	c.take(other.Lane)
	if after := c.find(nil); len(after) != 1 || !proto.Equal(after[0], before) {
		t.Errorf("the store has %v, want only %v", after, before)
	}
	if _, err := c.Fetch(&recordingv1.FetchRequest{Node: other.Lane.GetNode(), Id: "../" + d.Lane.GetNode() + "/" + mark.ID}); err == nil {
		t.Error("a path passes for an ID")
	}
}

func TestTheDeviceThatHoldsMostMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, 600_000)
		quiet, busy := recordingstest.NewDevice(t, &c.log), recordingstest.NewDevice(t, &c.log)
		noise := make([]byte, 60_000)
		rand.Read(noise)
		c.record(quiet, "quiet", "one")
		for range 3 {
			c.record(busy, "busy", string(noise), string(noise), string(noise))
		}
		c.has("busy:3", "busy:3", "busy:3no-room", "quiet:1")

		for range 30 { // entries without chunks count too
			c.record(busy, "busy", "x")
		}
		all := c.find(nil)
		if oldest := all[len(all)-1]; len(all) > 18 || oldest.GetCustomer() != "quiet" || oldest.GetDropped() != "" || all[0].GetDropped() != "" {
			t.Errorf("of %d recordings the newest is %q, and the oldest %q of %s", len(all), all[0].GetDropped(), oldest.GetDropped(), oldest.GetCustomer())
		}
	})
}

func TestRecordingsExpireAndAreThenForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, 0)
		d := recordingstest.NewDevice(t, &c.log)
		c.record(d, "old", "one")
		time.Sleep(2 * day)
		c.record(d, "new", "one")
		time.Sleep(29 * day)
		c.check(c.Expire(time.Now(), 30*day, c.log))
		c.restart()
		c.has("new:1", "old:1expired")
		if files, _ := filepath.Glob(filepath.Join(c.cfg.Dir, "*", "*.chunks")); len(files) != 1 {
			t.Errorf("the chunks are in %q", files)
		}
		time.Sleep(60 * day)
		c.check(c.Expire(time.Now(), 30*day, c.log))
		c.restart()
		c.has("new:1expired")
	})
}

func TestRecordingsLastAsLongAsTheirAuditRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, 0)
		expire := func(log audit.Log) { c.check(c.Expire(time.Now(), store.RetainWithAudit, log)) }
		d := recordingstest.NewDevice(t, &c.log)
		c.record(d, "old", "one")
		c.has("old:1")
		time.Sleep(3 * audit.RetainFor)
		expire(c.log)
		expire(audit.Log{}) // as while a controller reads its log again
		c.has("old:1")

		c.record(d, "new", "one")
		c.has("new:1", "old:1")
		for range audit.KeepRecords {
			c.log = c.log.Append([]byte("other"))
		}
		time.Sleep(audit.RetainFor - day)
		expire(c.log)
		c.restart()
		c.has("new:1")
	})
}

func TestErasedRecordingsDoNotComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(t, 0)
		d := recordingstest.NewDevice(t, &c.log)
		c.record(d, "acme", "one")
		c.record(d, "globex", "one")
		c.has("globex:1", "acme:1")
		erased := map[string]int64{"acme": time.Now().UnixMilli()}
		c.check(c.Erase(erased))
		c.has("globex:1")

		c.restart()
		c.check(c.Erase(erased))
		d.Lane.Stream++ // the device sends all again
		c.record(d, "acme", "one", "two")
		c.has("acme:2", "globex:1")
	})
}
