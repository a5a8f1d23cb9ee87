package results_test

import (
	"bytes"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/results"
	"warren/mesh/identity"
)

var (
	web, db  = identity.NodeID{1}, identity.NodeID{2}
	standing = job.ID{0xff} // the one job that is in force
)

type bench struct {
	*results.Store
	t        testing.TB
	file     string
	sequence uint64
}

func open(t testing.TB) *bench {
	b := &bench{t: t, file: filepath.Join(t.TempDir(), "jobs", "results")}
	b.reopen()
	return b
}

func (b *bench) reopen() {
	b.Store = results.New(results.Config{
		File: b.file, MaxBytes: 1 << 20, Log: slog.New(slog.DiscardHandler),
		InForce: func() func(job.ID, uint32) bool { return func(id job.ID, _ uint32) bool { return id == standing } },
	})
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// deliver gives the receipt.
func (b *bench) deliver(from identity.NodeID, all ...*jobv1.Result) uint64 {
	b.t.Helper()
	batch := &fleetv1.Batch{Node: from.String(), Stream: 1}
	for _, r := range all {
		body, err := proto.Marshal(r)
		b.must(err)
		b.sequence++
		batch.Entries = append(batch.Entries, &fleetv1.Entry{Sequence: b.sequence, Body: body})
	}
	r, err := b.Deliver(b.t.Context(), batch)
	b.must(err)
	return r.GetSequence()
}

func (b *bench) runs(id job.ID, node identity.NodeID) []*results.Entry {
	return b.Of(results.Job{ID: id})[node]
}

// newest is nil where there is none.
func (b *bench) newest(id job.ID, node identity.NodeID) *jobv1.Result {
	b.t.Helper()
	runs := b.runs(id, node)
	if len(runs) == 0 {
		return nil
	}
	r, err := b.Read(runs[0])
	b.must(err)
	return r
}

func result(id job.ID, run uint64, state jobv1.State, output int) *jobv1.Result {
	return &jobv1.Result{Job: id.String(), Version: 1, Run: run, State: state, Stdout: bytes.Repeat([]byte("x"), output)}
}

const running, done = jobv1.State_STATE_RUNNING, jobv1.State_STATE_DONE

func TestAMachineSpeaksForItself(t *testing.T) {
	b := open(t)
	r := result(standing, 0, done, 200<<10)
	r.Node, r.Device = db.String(), "db"
	b.deliver(web, r, &jobv1.Result{Job: "no id"})
	b.reopen()
	got := b.newest(standing, web)
	if b.newest(standing, db) != nil || got.GetNode() != web.String() || got.GetDevice() != "" {
		t.Errorf("stored as that of %s %q", got.GetNode(), got.GetDevice())
	}
	if len(got.GetStdout()) != 64<<10 || got.GetStdoutSize() != 200<<10 || b.deliver(web) != 2 {
		t.Errorf("kept %d of %d bytes; the lane is at %d", len(got.GetStdout()), got.GetStdoutSize(), b.deliver(web))
	}
}

func TestNotesGiveWayToTheMachine(t *testing.T) {
	b := open(t)
	note := func(seen *results.Entry, state, want jobv1.State) {
		t.Helper()
		b.must(b.Note([]results.Note{{Key: results.Key{Job: standing, Node: web, Version: 1}, Seen: seen, Result: &jobv1.Result{State: state}}}))
		if got := b.newest(standing, web).GetState(); got != want {
			t.Fatalf("after the note %v it is %v", state, got)
		}
	}
	b.deliver(web, result(standing, 0, running, 0))
	note(nil, jobv1.State_STATE_OFFLINE, running)
	seen := b.runs(standing, web)[0]
	note(seen, jobv1.State_STATE_FAILED, jobv1.State_STATE_FAILED)
	b.deliver(web, result(standing, 0, done, 0))
	note(seen, jobv1.State_STATE_FAILED, done)
}

func TestWhatIsDamagedIsAskedForAgain(t *testing.T) {
	b := open(t)
	b.deliver(web, result(standing, 0, running, 0))
	b.deliver(web, result(standing, 0, done, 100))
	raw, err := os.ReadFile(b.file)
	b.must(err)
	raw[len(raw)-60]++
	b.must(os.WriteFile(b.file, raw, 0o600))
	b.reopen()
	if b.deliver(web) != 1 || b.newest(standing, web).GetState() != running {
		t.Fatalf("the lane is at %d", b.deliver(web))
	}
	b.deliver(web, result(standing, 0, done, 0))
	b.reopen()
	if b.newest(standing, web).GetState() != done {
		t.Error("what came after the damage is lost")
	}
}

func TestNothingIsAcknowledgedThatIsNotStored(t *testing.T) {
	b := open(t)
	b.must(os.WriteFile(filepath.Dir(b.file), nil, 0o600))
	body, _ := proto.Marshal(result(standing, 0, done, 0))
	_, err := b.Deliver(t.Context(), &fleetv1.Batch{Node: web.String(), Stream: 1, Entries: []*fleetv1.Entry{{Sequence: 1, Body: body}}})
	if err == nil || b.Err() == nil || b.deliver(web) != 0 || b.newest(standing, web) != nil {
		t.Errorf("delivered with %v", err)
	}
}

func TestRunsAreBounded(t *testing.T) {
	b := open(t)
	var all []*jobv1.Result
	for run := range uint64(50) {
		all = append(all, result(standing, run, done, 0))
	}
	b.deliver(web, all...)
	b.reopen()
	if runs := b.runs(standing, web); len(runs) != results.MaxRuns || runs[0].Run != 49 || runs[len(runs)-1].Run != 0 {
		t.Errorf("%d runs are kept", len(runs))
	}
}

// A job that patches every night leaves evidence for as long as results are kept.
func TestRunsThatChangedSomethingAreKeptLonger(t *testing.T) {
	b := open(t)
	nights := func(from, to uint64) (changed int) {
		var all []*jobv1.Result
		for run := from; run < to; run++ {
			r := result(standing, run, done, 0)
			if run%3 == 1 {
				r.Changes = []*jobv1.Change{{Subject: "nginx"}}
			}
			all = append(all, r)
		}
		b.deliver(web, all...)
		b.reopen()
		for _, e := range b.runs(standing, web) {
			if e.Run%3 == 1 {
				changed++
			}
		}
		return changed
	}
	if changed, all := nights(0, 90), len(b.runs(standing, web)); changed != 30 || all-changed > results.MaxRuns {
		t.Errorf("of 90 runs %d are kept, and %d of the 30 with changes", all, changed)
	}
	nights(90, 400)
	if runs := b.runs(standing, web); len(runs) != results.MaxEvidence || runs[0].Run != 399 || runs[len(runs)-1].Run != 0 {
		t.Errorf("of 400 runs %d are kept", len(runs))
	}
}

func TestATalkativeMachineLosesItsOwnResults(t *testing.T) {
	b := open(t)
	b.deliver(db, result(job.ID{1}, 0, done, 1000))
	b.deliver(web, result(standing, 0, done, 1000))
	var last job.ID
	for range 20 {
		var all []*jobv1.Result
		for range 200 {
			rand.Read(last[:])
			all = append(all, result(last, 0, done, 1000))
		}
		b.deliver(web, all...)
		if info, err := os.Stat(b.file); err != nil || info.Size() > 1<<20 {
			t.Fatalf("the file has %d bytes, %v", info.Size(), err)
		}
	}
	for range 2 {
		if len(b.newest(job.ID{1}, db).GetStdout()) != 1000 || len(b.newest(last, web).GetStdout()) != 1000 || b.deliver(web) != b.sequence {
			t.Error("the quiet machine's output, the newest output or the cursor is gone")
		}
		if r := b.newest(standing, web); r.GetState() != done || len(r.GetStdout()) > 0 {
			t.Errorf("of the job in force there is %v", r)
		}
		b.reopen()
	}
}

func FuzzDeliver(f *testing.F) {
	body, _ := proto.Marshal(result(standing, 0, done, 3))
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		b := open(t)
		_, err := b.Deliver(t.Context(), &fleetv1.Batch{Node: web.String(), Stream: 1, Entries: []*fleetv1.Entry{{Sequence: 1, AgeMs: uint64(time.Hour), Body: body}}})
		b.must(err)
		b.reopen()
		if b.deliver(web) != 1 {
			t.Error("the entry has damaged the file")
		}
	})
}

func TestEachLaneHasItsOwnCursor(t *testing.T) {
	b := open(t)
	device := &jobv1.Polled{Device: fleet.DeviceID("0123456789abcdef", "door"), Name: "door.plant", Poller: db[:]}
	own := &jobv1.Result{Job: standing.String(), Version: 1, State: jobv1.State_STATE_DONE}
	polled := proto.CloneOf(own)
	polled.Polled = device
	body, err := proto.Marshal(&jobv1.Results{Results: []*jobv1.Result{own, polled}})
	b.must(err)
	_, err = b.DeliverPolled(t.Context(), &fleetv1.Batch{Node: web.String(), Stream: 1, Entries: []*fleetv1.Entry{{Sequence: 7, Body: body}}})
	b.must(err)
	b.reopen()
	receipt, err := b.DeliverPolled(t.Context(), &fleetv1.Batch{Node: web.String(), Stream: 1})
	b.must(err)
	if receipt.GetSequence() != 7 || b.deliver(web) != 0 {
		t.Errorf("the cursors are %d and %d", receipt.GetSequence(), b.deliver(web))
	}
	device.Poller = web[:] // nobody reports for another poller
	if all := b.Of(results.Job{ID: standing}); len(all) != 1 || len(all[job.TargetOf(device)]) != 1 {
		t.Errorf("it holds %v", all)
	}
}
