package audit

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

const day = 24 * time.Hour

func founded() time.Time { return time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC) }

// with appends so many records like r, with the same time.
func (l Log) with(count int, r *warrenv1.AuditRecord, now time.Time) Log {
	for range count {
		r.Sequence = l.Size()
		r.Time = now.UnixMilli()
		l = l.AppendRetaining(Encode(r), now)
	}
	return l
}

func renewal() *warrenv1.AuditRecord {
	return &warrenv1.AuditRecord{Act: warrenv1.AuditAct_AUDIT_ACT_MACHINE_RENEWED}
}

func invitation() *warrenv1.AuditRecord {
	return &warrenv1.AuditRecord{Act: warrenv1.AuditAct_AUDIT_ACT_INVITE_MADE}
}

// sessionOn is a record of a session on the machine "pc", whose note has no signature.
func sessionOn(verb, from string, id [sessionSize]byte) *warrenv1.AuditRecord {
	payload, _ := proto.Marshal(&warrenv1.Note{Verb: verb, From: []byte(from), Session: id[:]})
	return &warrenv1.AuditRecord{
		Act: warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED, Target: &warrenv1.AuditParty{Id: []byte("pc")}, Note: &warrenv1.Statement{Payload: payload},
	}
}

func wantRetained(t *testing.T, l Log, want ...uint64) {
	t.Helper()
	var got []uint64
	for sequence := range l.Before(l.First()) {
		got = slices.Insert(got, 0, sequence)
	}
	if !slices.Equal(got, want) {
		t.Errorf("retained are %v, want %v", got, want)
	}
}

func TestAShortenedLogGivesTheSameProofs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var whole, short Log
	for range 40 {
		more := 1 + random.IntN(40)
		whole = whole.with(more, renewal(), founded())
		short = short.with(more, renewal(), founded())
		kept := short.Size() - 1
		short.retained = append(short.retained, retainedRecord{sequence: kept})
		short = short.shortenTo(short.base + random.Int64N(short.size-short.base+1))

		received := treeByPages(t, short, 1+random.IntN(9))
		for from := uint64(1); from <= whole.Size(); from++ {
			proof, err := received.Consistency(from, whole.Size())
			if from < short.Base() && errors.Is(err, ErrDropped) {
				continue
			}
			root, _ := short.RootAt(from)
			if err := errors.Join(err, CheckConsistency(from, root, whole.Size(), whole.Root(), proof)); err != nil {
				t.Fatalf("from %d to %d with base %d: %v", from, whole.Size(), short.base, err)
			}
		}
		for _, r := range short.retained {
			if _, err := received.decodeVerified(whole.Record(r.sequence)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func treeByPages(t *testing.T, l Log, limit int) Log {
	t.Helper()
	var hashes, levels []byte
	for from := uint64(0); from < l.Size(); {
		moreHashes, moreLevels, next, err := l.Hashes(from, l.Size(), limit)
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, moreHashes...)
		levels = append(levels, moreLevels...)
		from = next
	}

	tree, err := treeOf(hashes, levels)
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func FuzzSubtrees(f *testing.F) {
	for _, levels := range [][]byte{{}, {3, 1, 0, 0}, {0, 1}, {47, 47, 47}, {255}} {
		f.Add(levels, uint8(3))
	}
	f.Fuzz(func(t *testing.T, levels []byte, leaves uint8) {
		tree, err := treeOf(make([]byte, (len(levels)+int(leaves))*hashSize), levels)
		if err == nil && treeByPages(t, tree, 2).Root() != tree.Root() {
			t.Error("the tree has changed on its way")
		}
	})
}

func TestWhatPeopleDidOutlastsRoutineForAYear(t *testing.T) {
	var plain [sessionSize]byte
	marked := MarkSession(plain, "run", true)
	var l Log
	for _, r := range []*warrenv1.AuditRecord{
		invitation(), renewal(), sessionOn("run", "pc", marked), sessionOn("shell", "laptop", marked),
		sessionOn("run", "laptop", MarkSession(marked, "run", false)),
	} {
		l = l.with(1, r, founded())
	}
	l = l.with(1, invitation(), founded().AddDate(30, 0, 0)) // by a wrong clock
	l = l.with(1, invitation(), founded().Add(2*day))

	l = l.with(KeepRecords+expireEvery, renewal(), founded().Add(RetainFor))
	l = l.with(expireEvery, renewal(), founded().AddDate(30, 0, 0))
	wantRetained(t, l, 0, 3, 4, 5, 6)
	l = l.with(KeepRecords+expireEvery, renewal(), founded().Add(RetainFor+day))
	wantRetained(t, l, 5, 6)
	l = l.with(KeepRecords+expireEvery, renewal(), founded().Add(RetainFor+3*day))
	wantRetained(t, l, 5)
}

func TestUnmarkedRunsDisplaceNoOtherRetainedRecord(t *testing.T) {
	var id [sessionSize]byte
	l := Log{}.with(1, invitation(), founded()).with(1, sessionOn("run", "laptop", id), founded())
	long := sessionOn("run", "pc", id)
	long.Reason = strings.Repeat("x", 15<<10)
	l = l.with((KeepBytes+MaxRetained)/(15<<10), long, founded())

	if l.retainedBytes > MaxRetained || l.retained[1].sequence != 1 || l.retained[2].sequence == 2 || l.RetainedOfPeople() > 1000 {
		t.Errorf("%d bytes are retained, and the second and third are %d and %d", l.retainedBytes, l.retained[1].sequence, l.retained[2].sequence)
	}
}

func TestAShortenedLogStaysVerifiable(t *testing.T) {
	key, _ := identity.NodeKeyFromSeed(make([]byte, 32))
	sign := func(l Log, after time.Duration) Checkpoint {
		c, _ := SignCheckpoint(l, identity.MeshID{}, key, founded().Add(after))
		return c
	}
	young := Log{}.with(5, renewal(), founded()).with(1, invitation(), founded())
	long := young.with(KeepHashes+shortenStep, renewal(), founded())
	short, err := FromSnapshot(long.Shorten().Snapshot())
	if err != nil || short.Root() != long.Root() || short.Weight() > long.Weight()-shortenStep*hashSize*9/10 {
		t.Fatalf("%d bytes of %d: %v", short.Weight(), long.Weight(), err)
	}

	verify := func(l Log, retained []byte) Report {
		c := Copy{Retained: [][]byte{retained}, Checkpoint: sign(l, time.Hour)}
		c.Leaves, c.Levels, c.First, _ = l.Hashes(0, l.Size(), 2*KeepHashes)
		return Verify(c, Held{Checkpoints: []Checkpoint{sign(young, 0)}, Name: identity.NodeID.Short})
	}
	if r := verify(short, young.Record(5)); len(r.Findings) > 0 || r.Outdated != 1 || r.Checkpoints != 1 {
		t.Errorf("an honest log: %+v", r)
	}
	if r := verify(short, Log{}.with(6, invitation(), founded().Add(day)).Record(5)); len(r.Findings) != 1 {
		t.Errorf("an altered retained record: %+v", r)
	}
	if r := verify(short.shortenTo(short.base+1), young.Record(5)); len(r.Findings) != 1 {
		t.Errorf("hashes that were dropped too early: %+v", r)
	}

	waives := func(told Log, absence time.Duration) bool {
		w := NewWitness(identity.MeshID{}, func(identity.NodeID) bool { return true })
		_, _ = w.Vouch(young, key, founded())
		if _, err := w.Vouch(told, key, founded().Add(absence)); err != nil {
			t.Fatal(err)
		}
		return w.Waive(w.Due()[0], founded().Add(absence)) && len(w.Due()) == 0
	}
	if !waives(short, 90*day) || waives(short, time.Hour) || waives(young.with(1, renewal(), founded()), 90*day) {
		t.Error("a witness has to do without a proof after a long absence, and only then")
	}
}
