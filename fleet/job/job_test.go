package job

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func seed(n int) []byte { return bytes.Repeat([]byte{byte(n)}, ed25519.SeedSize) }

func public(key ed25519.PrivateKey) ed25519.PublicKey { return key.Public().(ed25519.PublicKey) }

// anna and adam are admins, tom is not, and eve is no technician.
var (
	anna, adam = ed25519.NewKeyFromSeed(seed(201)), ed25519.NewKeyFromSeed(seed(202))
	tom, eve   = ed25519.NewKeyFromSeed(seed(203)), ed25519.NewKeyFromSeed(seed(204))
	testMesh   = identity.MeshID{7}
)

// testFleet is so many machines, of which the first twelve have the tag "web".
type testFleet []identity.NodeKey

func newFleet(size int) (f testFleet) {
	for i := range size {
		f = append(f, must(identity.NodeKeyFromSeed(seed(i))))
	}
	return f
}

func (f testFleet) plan(self int) Plan {
	machines := make([]Machine, len(f))
	for i, key := range f {
		machines[i].ID = key.ID()
		if i < 12 {
			machines[i].Tags = []string{"web"}
		}
	}
	return Plan{
		Members: Members{Mesh: testMesh, Machines: slices.Values(machines), Technicians: []Technician{
			{Key: public(anna), Admin: true}, {Key: public(adam), Admin: true}, {Key: public(tom)},
		}},
		Self: machines[self], Authorise: func(ed25519.PublicKey, string) error { return nil },
	}
}

func (f testFleet) draft(targets int) Draft {
	d := Draft{
		Manifest: &jobv1.Manifest{Mesh: testMesh[:], Nonce: make([]byte, 16), Version: 1, Expires: 1, User: "root"},
		Work:     &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"true"}}}},
	}
	for _, key := range f[:targets] {
		d.Targets = append(d.Targets, key.Public())
	}
	return d
}

func (f testFleet) accept(j *Job, self int) (Accepted, error) {
	a, _ := j.Assign(f[self].ID())
	return f.plan(self).Accept(a)
}

func countersigned(j *Job, key ed25519.PrivateKey) *Job {
	s := proto.CloneOf(j.Signed)
	s.Manifest = identity.Countersign(s.GetManifest(), key)
	return must(Open(s))
}

func TestTargetsAcceptAndOthersDoNot(t *testing.T) {
	f := newFleet(11)
	for n := 1; n < len(f); n++ {
		j := must(f.draft(n).Sign(tom))
		for i := range n {
			if _, err := f.accept(j, i); err != nil {
				t.Errorf("target %d of %d: %v", i, n, err)
			}
		}
		theirs, _ := j.Assign(f[0].ID())
		if _, listed := j.Assign(f[n].ID()); listed {
			t.Errorf("machine %d is listed", n)
		}
		if _, err := f.plan(n).Accept(theirs); !errors.Is(err, ErrNotTarget) {
			t.Errorf("with another's proof: %v", err)
		}
	}
}

func TestS11OneSignerAboveTheLimit(t *testing.T) {
	f := newFleet(40)
	scoped := f.draft(0)
	scoped.Manifest.Scope = &jobv1.Scope{Tags: []string{"web"}, Filter: "false"}
	for name, d := range map[string]Draft{"listed": f.draft(11), "standing": scoped} {
		j := must(d.Sign(anna))
		for _, signed := range []*Job{j, countersigned(j, tom), countersigned(j, eve)} {
			for i := range 11 {
				if _, err := f.accept(signed, i); !errors.Is(err, ErrNeedsSecond) {
					t.Errorf("%s, machine %d: %v", name, i, err)
				}
			}
		}
		if _, err := f.accept(countersigned(j, adam), 0); err != nil {
			t.Errorf("%s, approved: %v", name, err)
		}
		if _, err := newFleet(48).accept(j, 0); err != nil {
			t.Errorf("%s, for a quarter of the fleet: %v", name, err)
		}
		alone := f.plan(0)
		alone.Technicians = alone.Technicians[:1]
		if _, err := alone.Author(j.Header); err != nil {
			t.Errorf("%s, by the only admin: %v", name, err)
		}
	}
}

// The author signs the tree of a large job with a count that needs no second
// signature, and tries each leaf's proof, and each end of it, at each index.
func TestS11CountThatLies(t *testing.T) {
	f := newFleet(20)
	honest := must(f.draft(len(f)).Sign(anna))
	for _, count := range []uint32{1, 4, 10} {
		m := proto.CloneOf(honest.Manifest)
		m.TargetCount = count
		lie := must(identity.Sign(identity.TypeJob, m, anna))
		if _, err := Open(&jobv1.SignedJob{Manifest: lie, Work: honest.Signed.GetWork(), Targets: honest.Signed.GetTargets()}); !errors.Is(err, ErrInvalid) {
			t.Errorf("a controller takes the count %d: %v", count, err)
		}
		accepting := map[int]bool{}
		for i, key := range f {
			id := key.ID()
			a, _ := honest.Assign(id)
			a.Manifest = lie
			if _, err := f.plan(i).Accept(a); !errors.Is(err, ErrNotTarget) {
				t.Errorf("machine %d, with the count %d: %v", i, count, err)
			}
			for proof := a.GetProof(); len(proof) > 0; proof = proof[1:] {
				for index := range uint32(len(f)) {
					a.Index = index
					a.Proof = proof
					if provesTarget(m, a, id[:]) {
						accepting[i] = true
					}
				}
			}
		}
		if len(accepting) > int(count) {
			t.Errorf("%d machines accept a job for %d", len(accepting), count)
		}
	}
}

func TestWhatIsNotSignedIsRefused(t *testing.T) {
	f := newFleet(3)
	d := f.draft(2)
	d.Secrets = map[string]string{"TOKEN": "hunter2"}
	j := must(d.Sign(tom))
	other, _ := j.Assign(f[1].ID())
	resigned := func(change func(*jobv1.Manifest), key ed25519.PrivateKey) func(*jobv1.Assignment) {
		return func(a *jobv1.Assignment) {
			m := proto.CloneOf(j.Manifest)
			change(m)
			a.Manifest = must(identity.Sign(identity.TypeJob, m, key))
		}
	}
	later := append(slices.Clone(j.Signed.GetWork()), 0xf8, 0x07, 1) // field 127
	for name, tt := range map[string]struct {
		change func(*jobv1.Assignment)
		want   error
	}{
		"other work":        {func(a *jobv1.Assignment) { a.Work[5] ^= 1 }, ErrInvalid},
		"altered manifest":  {func(a *jobv1.Assignment) { a.Manifest.Payload[40] ^= 1 }, ErrInvalid},
		"another's secrets": {func(a *jobv1.Assignment) { a.Sealed = other.GetSealed() }, ErrNotTarget},
		"a short hash":      {func(a *jobv1.Assignment) { a.Proof[0] = a.Proof[0][:3] }, ErrNotTarget},
		"a cancellation":    {func(a *jobv1.Assignment) { a.Manifest = must(j.Cancel(tom)) }, ErrInvalid},
		"in another's name": {resigned(func(*jobv1.Manifest) {}, anna), ErrInvalid},
		"by a stranger":     {resigned(func(m *jobv1.Manifest) { m.Author = public(eve); m.Id = deriveID(m) }, eve), ErrStranger},
		"with another's id": {resigned(func(m *jobv1.Manifest) { m.Author = public(anna) }, anna), ErrInvalid},
		"of another mesh":   {resigned(func(m *jobv1.Manifest) { m.Mesh[0]++ }, tom), ErrStranger},
		"a later version's work": {func(a *jobv1.Assignment) {
			hash := sha256.Sum256(later)
			a.Work = later
			resigned(func(m *jobv1.Manifest) { m.WorkHash = hash[:] }, tom)(a)
		}, ErrInvalid},
	} {
		a, _ := j.Assign(f[0].ID())
		a = proto.CloneOf(a)
		tt.change(a)
		if _, err := f.plan(0).Accept(a); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v", name, err)
		}
	}

	accepted := must(f.accept(j, 0))
	if secrets, err := accepted.Secrets(f[0]); err != nil || secrets["TOKEN"] != "hunter2" {
		t.Errorf("secrets %v: %v", secrets, err)
	}
	if _, err := accepted.Secrets(f[1]); err == nil || bytes.Contains(must(proto.Marshal(j.Signed)), []byte("hunter2")) {
		t.Error("others can read the secret")
	}
	if proof := must(j.FollowProof(tom, f[0].ID())); !j.MayFollow(proof, f[0].ID()) || j.MayFollow(proof, f[1].ID()) {
		t.Error("a proof is not for exactly its machine")
	}
}

func TestDraftsBeyondALimit(t *testing.T) {
	for words, change := range map[string]func(*Draft){
		"nothing to run":      func(d *Draft) { d.Work = &jobv1.Work{} },
		"at most 256 KiB":     func(d *Draft) { d.Work.GetCommand().Argv[0] = strings.Repeat("x", MaxWork) },
		"not UTF-8":           func(d *Draft) { d.Work.GetCommand().Argv[0] = "\xff" },
		"cannot contain NUL":  func(d *Draft) { d.Work.Parameters = map[string]string{"A": "\x00"} },
		"contains a NUL byte": func(d *Draft) { d.Secrets = map[string]string{"A": "\x00"} },
		"name of a variable":  func(d *Draft) { d.Work.Parameters = map[string]string{"A=B": ""} },
		"has to expire":       func(d *Draft) { d.Manifest.Expires = 0 },
		"listed targets or":   func(d *Draft) { d.Targets = nil },
		"not those that were": func(d *Draft) { d.Targets[1] = d.Targets[0] },
		"that match later": func(d *Draft) {
			d.Targets = nil
			d.Manifest.Scope = &jobv1.Scope{All: true}
			d.Secrets = map[string]string{"A": "b"}
		},
		"cannot have a schedule": func(d *Draft) {
			d.Manifest.Direct, d.Manifest.Terms = true, &jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}}
		},
		"an alert and a limit": func(d *Draft) { d.Manifest.Terms = &jobv1.Terms{Trigger: &jobv1.Trigger{Alert: "DiskFull"}} },
		"at most every":        func(d *Draft) { d.Manifest.Terms = &jobv1.Terms{Name: "a", Check: &jobv1.Check{EverySeconds: 1}} },
	} {
		d := newFleet(2).draft(2)
		change(&d)
		if _, err := d.Sign(anna); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), words) {
			t.Errorf("want %q: %v", words, err)
		}
	}
}

// The fuzzer's manifest and work are signed, so that it gets behind the signature.
func FuzzAccept(f *testing.F) {
	machines := newFleet(2)
	plan := machines.plan(0)
	f.Fuzz(func(t *testing.T, manifest, work, assignment []byte) {
		m, a := &jobv1.Manifest{}, &jobv1.Assignment{}
		if proto.Unmarshal(manifest, m) != nil || proto.Unmarshal(assignment, a) != nil {
			return
		}
		if _, err := plan.Accept(a); err == nil {
			t.Error("accepted without a signature")
		}
		hash := sha256.Sum256(work)
		m.Mesh = testMesh[:]
		m.Id = make([]byte, 16)
		m.Author = public(tom)
		m.WorkHash = hash[:]
		a.Manifest, _ = identity.Sign(identity.TypeJob, m, tom)
		a.Work = work
		j, err := plan.Accept(a)
		if err != nil {
			return
		}
		if line := Summary(j.Work); j.GetScope() == nil || len(line) > 200 || !utf8.ValidString(line) || strings.ContainsAny(line, "\n\x1b") {
			t.Errorf("accepted %v: %q", m, line)
		}
	})
}

func TestSecretsAreSealedToTheirAuthor(t *testing.T) {
	f := newFleet(1)
	d := f.draft(1)
	d.Secrets = map[string]string{"TOKEN": "hunter2"}
	j := must(f.accept(must(d.Sign(tom)), 0))
	if got := must(j.Secrets(f[0])); got["TOKEN"] != "hunter2" {
		t.Errorf("the author's job gets %v", got)
	}
	j.Manifest.Author = public(anna)
	if got, err := j.Secrets(f[0]); err == nil {
		t.Errorf("another author's job with that ID gets %v", got)
	}
}

func TestAMachineThatHasLeftTheCustomerRefusesTheJob(t *testing.T) {
	f := newFleet(2)
	d := f.draft(2)
	d.Customers = map[identity.NodeID]string{f[0].ID(): "north"}
	j := must(d.Sign(tom))
	for _, c := range []struct {
		self     int
		customer string
		want     error
	}{{0, "North", nil}, {0, "south", ErrLeftCustomer}, {0, "", ErrLeftCustomer}, {1, "south", nil}} {
		assignment, _ := j.Assign(f[c.self].ID())
		plan := f.plan(c.self)
		plan.Self.Customer = c.customer
		if _, err := plan.Accept(assignment); !errors.Is(err, c.want) {
			t.Errorf("machine %d of %q: got %v, want %v", c.self, c.customer, err, c.want)
		}
	}
}

func TestAMalformedAuthorMayNotFollow(t *testing.T) {
	h := Header{Manifest: &jobv1.Manifest{Direct: true, Author: []byte("short")}}
	if h.MayFollow(make([]byte, ed25519.SignatureSize), identity.NodeID{}) {
		t.Error("the proof is accepted")
	}
}
