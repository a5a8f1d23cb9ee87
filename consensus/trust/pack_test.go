package trust_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/consensus/trust/trusttest"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

type file struct{ data []byte }

func (f *file) ReadAt(p []byte, at int64) (int, error) { return bytes.NewReader(f.data).ReadAt(p, at) }

func (f *file) WriteAt(p []byte, at int64) (int, error) {
	f.data = append(f.data, make([]byte, max(0, int(at)+len(p)-len(f.data)))...)
	return copy(f.data[at:], p), nil
}

// shelf packs one log again and again.
type shelf struct {
	entries, tables *file
	seal            []byte
	last            *trust.Log
}

func (s *shelf) files() trust.Files {
	return trust.Files{Entries: s.entries, EntriesEnd: int64(len(s.entries.data)), Tables: s.tables}
}

func (s *shelf) pack(t testing.TB, l *trust.Log) *trust.Log {
	t.Helper()
	s.tables = new(file)
	if s.entries == nil {
		s.entries = &file{}
	}
	var err error
	if s.last, s.seal, err = l.Pack(s.files(), s.last); err != nil {
		t.Fatal(err)
	}
	return s.last
}

// answers is what a log says to every kind of question.
func answers(l *trust.Log) string {
	var b strings.Builder
	say := func(all ...any) {
		for _, v := range all {
			if d, ok := v.(trust.Device); ok && d.Client != nil {
				fmt.Fprintf(&b, "%+v ", *d.Client)
				d.Client = nil
				v = d
			}
			fmt.Fprintf(&b, "%+v ", v)
		}
		b.WriteByte('\n')
	}
	say(l.Mesh(), l.Name(), l.Head(), l.Len(), l.Size(), l.Signed(), l.IPv4Range(), l.RecoveryKey(), l.HasNewerRecords())
	say(l.Changed(), l.LastChange(), l.ChangedBeforeSites(), l.Technicians(), l.Controllers(), l.Names(), l.InviteUses(inviteID[:]))
	say(l.Policy())
	for d := range l.DevicesByID() {
		say(d)
	}
	for d := range l.Devices() {
		say(d, d.RenewAt(), l.Mistaken(d.ID), l.FreeName(d.Name, true), l.FreeName(d.Name, false))
		say(l.DeviceByName(d.Name))
		say(l.FormerlyNamed(d.Name))
		say(l.DeviceByAddress(d.IPv4))
		say(l.DeviceByAddress(l.Mesh().Address(d.ID)))
		say(l.FreeIPv4(d.ID))
		say(l.TechnicianOfNode(d.ID))
	}
	for _, s := range l.Sites() {
		say(s.Name, s.Label, s.Routes, s.Hosts, s.Exit, len(l.Gateways(s.Label)))
	}
	for i, s := range l.Entries(0) {
		say(l.Contains(identity.HashOf(s), uint64(i)), l.Contains(identity.HashOf(s), uint64(i+1)))
	}
	for _, s := range slices.Concat(l.Entries(l.Len()/2), l.Revocations(), l.Changes(0), l.Changes(l.Changed()/2)) {
		say(identity.HashOf(s), s.GetSignatures()[0].GetSignature()[:8])
	}
	return b.String()
}

// anyStep is a step that depends on nothing but the log and seed.
func anyStep(t *testing.T, l *trust.Log, seed uint64) (*trust.Log, error) {
	rnd := rand.New(rand.NewPCG(seed, 4))
	someone := func() byte { return byte(1 + rnd.IntN(8)/5) } // mostly ann
	machine := func() byte { return byte(21 + rnd.IntN(60)) }
	n := machine()
	switch rnd.IntN(10) {
	case 0, 1:
		return l.Amend(l, signChange(t, l.DraftChange(noon, member(n, []func(*warrenv1.MemberChange){
			named(fmt.Sprint("m", rnd.IntN(30))), named(fmt.Sprint("d", n)), tagged(), tagged("a", "b"), gateway(false), gateway(true, "10.1.0.0/16"), clientOf(box, n, noon.Unix()),
		}[rnd.IntN(7)])), someone()))
	case 2:
		own := fmt.Sprintf("192.168.%d.0/24", rnd.IntN(3))
		return l.Amend(l, signChange(t, siteChange(t, l, []string{
			routeText(own, fmt.Sprintf("198.18.%d.0/24", rnd.IntN(6))), fmt.Sprintf("remove_routes: %q", own),
			fmt.Sprintf(`hosts {name: "m%d" address: "192.168.1.%d" tags: "x" mac: "abcdef"}`, rnd.IntN(30), n),
		}[rnd.IntN(3)]), ann))
	case 3, 4, 5:
		return try(t, l, admit(open(t, l, 25, ann), claim(t, l, n, fmt.Sprint("d", n))), hub)
	default:
		next, err := step(t, l, rnd, someone, machine)
		if err == nil && next.Revoked(technicianKind, public(ann)) {
			return nil, errors.New("the history would end here")
		}
		return next, err
	}
}

// A packed log takes, refuses and answers exactly as the one in memory, whenever it is packed,
// and so does every earlier value of it that somebody still holds.
func TestPackedLogAnswersAlike(t *testing.T) {
	for seed := range waittest.Rounds[uint64](2, 4) {
		rnd := rand.New(rand.NewPCG(seed, 5))
		var s shelf
		want := branches(t)
		got := s.pack(t, want)
		held, taken := map[*trust.Log]*trust.Log{}, 0
		for i := range 250 {
			step := rnd.Uint64()
			nextWant, errWant := anyStep(t, want, step)
			nextGot, errGot := anyStep(t, got, step)
			if fmt.Sprint(errGot) != fmt.Sprint(errWant) {
				t.Fatalf("seed %d, step %d: %v, want %v", seed, i, errGot, errWant)
			}
			if errWant != nil {
				continue
			}
			want = nextWant
			got = nextGot
			taken++
			if rnd.IntN(8) != 0 {
				continue
			}
			held[got], got = want, s.pack(t, got)
			files := s.files()
			files.Resident = rnd.IntN(3) == 0
			opened, err := trust.Unpack(files, s.seal)
			if err == nil {
				opened, _, err = opened.Extend(nil, want.RevocationsSince(opened))
			}
			if err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, i, err)
			}
			held[got], held[opened] = want, want
		}
		if taken < 50 || len(held) < 10 {
			t.Errorf("seed %d: %d steps taken, %d logs held: the test shows little", seed, taken, len(held))
		}
		for got, want := range held {
			if got, want := answers(got), answers(want); got != want {
				t.Fatalf("seed %d: packed\n%s\nin memory\n%s", seed, got, want)
			}
		}
	}
}

// Whoever adds a field has to add it to the layout in coder.go, and to raise packFormat unless the
// files of a log that does not use the field stay as they are.
func TestPackedLayoutHasEveryField(t *testing.T) {
	for typ, fields := range map[reflect.Type]int{
		reflect.TypeFor[trust.Log](): 39, reflect.TypeFor[trust.Device](): 24, reflect.TypeFor[trust.Technician](): 11, reflect.TypeFor[trust.Client](): 3,
		reflect.TypeFor[trust.Site](): 5, reflect.TypeFor[trust.Route](): 5, reflect.TypeFor[trust.Host](): 7, reflect.TypeFor[trust.Exit](): 2,
		reflect.TypeFor[trust.Mandate](): 7,
	} {
		if typ.NumField() != fields {
			t.Errorf("%s has %d fields, and the layout was made for %d", typ, typ.NumField(), fields)
		}
	}
}

func renewed(t testing.TB, machines, renewals int) *trust.Log {
	t.Helper()
	h := trusttest.New("firm", machines, []byte("{}"), noon)
	h.Renewals = renewals
	l, err := h.Log()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Tables of many blocks, with records in memory between those in the file.
func TestPackedLogOfManyBlocks(t *testing.T) {
	want := renewed(t, 150, 2)
	entries := want.Entries(0)
	got, err := trust.Open(want.Mesh(), entries[:100], nil)
	var s shelf
	for part := range slices.Chunk(entries[100:], 90) {
		if err != nil {
			t.Fatal(err)
		}
		got, err = s.pack(t, got).Append(part...)
	}
	if err != nil || answers(got) != answers(want) {
		t.Errorf("the packed log differs: %v", err)
	}
	if size := len(s.entries.data); size > want.Size()*9/8 {
		t.Errorf("the file of entries has %d bytes for a log of %d: some were written twice", size, want.Size())
	}
}

func TestDamagedFilesAreNotBelieved(t *testing.T) {
	var s shelf
	s.pack(t, add(t, revokeNode(t, branches(t), cam, ann), policy(2), ann))
	for _, f := range []*file{s.entries, s.tables} {
		for i := 0; i < len(f.data); i += 7 {
			f.data[i] ^= 1
			if _, err := trust.Unpack(s.files(), s.seal); !errors.Is(err, trust.ErrDamaged) {
				t.Fatalf("with byte %d of %d flipped: %v", i, len(f.data), err)
			}
			f.data[i] ^= 1
		}
	}

	// A file that fails later must not bring a revoked machine back.
	files, failed := s.files(), 0
	files.Failed = func() { failed++ }
	l, err := trust.Unpack(files, s.seal)
	if d, ok := l.Device(nodeID(box)); err != nil || !ok || d.Revoked { // the block of records is read now
		t.Fatal(d, err)
	}
	s.tables.data = nil
	id := nodeID(cam)
	if _, ok := l.Device(id); !l.Revoked(nodeKind, id[:]) || l.Err() == nil && !ok {
		t.Error("the revoked machine is back")
	}
	l.DeviceByAddress(netip.MustParseAddr("100.97.0.21"))
	_, err = try(t, l, device(lab, "lab"), ann)
	if _, ok := l.Device(nodeID(box)); ok || l.IsController(nodeID(hub)) || !errors.Is(err, trust.ErrDamaged) || !errors.Is(l.Err(), io.EOF) || failed != 1 {
		t.Errorf("after %v, told %d times, the log goes on: %v", l.Err(), failed, err)
	}
}

// Cat signs an entry, and is revoked. A machine hears of the revocation first.
func TestPartsRefuseWhatOneCallWould(t *testing.T) {
	l := crew(t)
	heard := revokeTechnician(t, l, cat, ann)
	byCat := add(t, l, device(lab, "lab"), cat)
	folded := add(t, revokeTechnician(t, byCat, cat, ann), policy(2), ann)
	part, err := heard.ExtendPart(byCat.Entries(l.Len()), nil)
	if err != nil {
		t.Fatal(err)
	}
	part = new(shelf).pack(t, part)
	if got, _, err := part.Extend(folded.Entries(part.Len()), nil); err != nil || tell(got) != tell(folded) {
		t.Errorf("the last part folds the revocation: %v", err)
	}
	got, _, err := part.Extend(add(t, byCat, policy(2), ann).Entries(part.Len()), nil)
	refused(t, "no part folds it", got, err, trust.ErrRevoked)
	got, _, err = part.Extend(nil, nil)
	refused(t, "the last part is empty", got, err, trust.ErrRevoked)
}

// Verifying allocates, so the allocations tell.
func TestKnownRevocationsAreNotVerifiedAgain(t *testing.T) {
	l := running(t)
	for n := byte(30); n < 130; n++ {
		l = revokeNode(t, l, n, ann)
	}
	l = add(t, l, policy(2), ann)
	all := l.Revocations()
	count := func(l *trust.Log) float64 {
		return testing.AllocsPerRun(1, func() { _, _, _ = l.Extend(nil, all) })
	}
	if known, unknown := count(l), count(running(t)); known > 5*100 || unknown < 20*100 {
		t.Errorf("%.0f allocations for 100 known revocations, %.0f for new ones", known, unknown)
	}
}

// FuzzPacked overwrites the files and replaces the seal. What opens has to be the log that was packed.
func FuzzPacked(f *testing.F) {
	var s shelf
	want := answers(s.pack(f, add(f, revokeNode(f, branches(f), cam, ann), policy(2), ann)))
	f.Add(s.seal, uint16(0), []byte{}, false)
	f.Add(s.seal, uint16(40), []byte{0xff, 0xff, 0xff}, true)
	f.Add(s.seal[:9], uint16(900), []byte{0}, false)
	f.Fuzz(func(t *testing.T, seal []byte, at uint16, patch []byte, inEntries bool) {
		entries, tables := &file{bytes.Clone(s.entries.data)}, &file{bytes.Clone(s.tables.data)}
		target := tables
		if inEntries {
			target = entries
		}
		copy(target.data[int(at)%len(target.data):], patch)
		l, err := trust.Unpack(trust.Files{Entries: entries, Tables: tables}, seal)
		if err != nil && !errors.Is(err, trust.ErrDamaged) || err == nil && answers(l) != want {
			t.Errorf("opened as another log, or failed with %v", err)
		}
	})
}

func TestReopenChecksTheSignaturesThatDiffer(t *testing.T) {
	known, err := trusttest.New("acme", 600, nil, time.Unix(1.8e9, 0)).Log()
	if err != nil {
		t.Fatal(err)
	}
	entries := known.Entries(0)
	if got, err := trust.Reopen(known, known.Mesh(), entries, nil); err != nil || tell(got) != tell(known) {
		t.Errorf("the same entries: %v", err)
	}

	for _, at := range []int{1, 300, len(entries) - 1} {
		forged := slices.Clone(entries)
		forged[at] = proto.CloneOf(entries[at])
		forged[at].GetSignatures()[0].Signature[0] ^= 1
		got, err := trust.Reopen(known, known.Mesh(), forged, nil)
		refused(t, "a changed signature", got, err, trust.ErrInvalid)
	}
}
