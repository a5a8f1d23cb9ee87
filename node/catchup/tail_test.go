package catchup

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/state"
	"warren/consensus/state/statetest"
	"warren/consensus/trust"
	"warren/node/view"
)

const day = 24 * time.Hour

// backup is a restored controller's state. It has the admins founder and eve, and a gateway.
type backup struct {
	*statetest.Mesh
	state *state.State
}

func newBackup(t *testing.T) backup {
	b := backup{statetest.New(t, "acme"), state.New()}
	b.apply(b.Founding())
	gateway := b.Record(b.log(), &warrenv1.InviteMade{}, 1, func(r *warrenv1.DeviceRecord) {
		r.Roles = []string{trust.RoleGateway}
		r.Ownership = warrenv1.Ownership_OWNERSHIP_MANAGED
		r.NotAfter = statetest.Epoch.Add(trust.GatewayLifetime).Unix()
	})
	b.apply(b.Append(b.log(), gateway, b.admin("eve", 2)))
	return b
}

func (b backup) log() *trust.Log { return b.state.Log() }

func (b backup) must(err error) {
	b.TB.Helper()
	if err != nil {
		b.TB.Fatal(err)
	}
}

func (b backup) apply(body proto.Message) {
	b.must(b.state.Apply(b.state.Revision()+1, b.Command(body, 0)).Err)
}

func (b backup) publicKey(name string) []byte { return b.Key(name)[ed25519.SeedSize:] }

func (b backup) admin(name string, machine int) *warrenv1.TechnicianRecord {
	node := b.Machine(machine).ID()
	return &warrenv1.TechnicianRecord{Name: name, Key: b.publicKey(name), Admin: true, Node: node[:], NotBefore: statetest.Epoch.Unix()}
}

func (b backup) appendEntry(log *trust.Log, by ed25519.PrivateKey, at time.Duration, body any) *trust.Log {
	entry, err := trust.SignEntry(log.Draft(statetest.Epoch.Add(at), body), by)
	b.must(err)
	log, err = log.Append(entry)
	b.must(err)
	return log
}

func (b backup) revoke(log *trust.Log, by, whom string) *trust.Log {
	s, err := trust.SignRevocation(log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, b.publicKey(whom), "", statetest.Epoch, b.Key(by))
	b.must(err)
	log, err = log.Revoke(s)
	b.must(err)
	return log
}

func (b backup) tagGateway(log *trust.Log, by, tag string) *trust.Log {
	node := b.Machine(1).ID()
	draft := log.DraftChange(statetest.Epoch, &warrenv1.MemberChange{Node: node[:], Tags: &warrenv1.TextList{Values: []string{tag}}})
	s, err := trust.SignChange(draft, b.Key(by))
	b.must(err)
	log, err = log.Amend(nil, s)
	b.must(err)
	return log
}

func (b backup) renewGateway(log *trust.Log, at time.Duration) *trust.Log {
	gateway, _ := log.Device(b.Machine(1).ID())
	here, err := gateway.SignStillHere(log.Mesh(), statetest.Epoch.Add(at), b.Machine(1))
	b.must(err)
	return b.appendEntry(log, b.Node.Signer(), at, &warrenv1.Renewal{Statement: here})
}

// fakeDisk keeps a View in memory.
type fakeDisk struct{ data []byte }

func (d *fakeDisk) Load() ([]byte, error) { return d.data, nil }

func (d *fakeDisk) Store(data []byte) error {
	d.data = data
	return nil
}

func wholeView(log *trust.Log, policy string) *warrenv1.View {
	return &warrenv1.View{Entries: log.Entries(0), Revocations: log.Revocations(), Changes: log.Changes(0), Policy: []byte(policy)}
}

func (b backup) memberWith(log *trust.Log, policy string, disk *fakeDisk) *view.Cache {
	member, err := view.Open(log.Mesh(), disk)
	b.must(err)
	_, err = member.Merge(wholeView(log, policy))
	b.must(err)
	return member
}

// fetchFrom fetches the tail of a member that holds log, and that may alter its answers.
func (b backup) fetchFrom(log *trust.Log, policy string, alter ...func(*warrenv1.View)) (tail, error) {
	member := b.memberWith(log, policy, &fakeDisk{})
	return fetchTail(b.state.Snapshot(), b.Machine(1).ID(), func(req *warrenv1.NewerRequest) (*warrenv1.View, error) {
		v := proto.CloneOf(member.Answer(req))
		for _, f := range alter {
			f(v)
		}
		return v, nil
	})
}

func (b backup) catchUpWith(log *trust.Log, policy string, at time.Duration) error {
	fetched, err := b.fetchFrom(log, policy)
	b.must(err)
	snapshot, err := b.state.Snapshot().CaughtUp(fetched.log, fetched.policy, b.state.Revision()+1, statetest.Epoch.Add(at))
	if err != nil {
		return err
	}
	return b.state.Unmarshal(snapshot)
}

func TestAMonthOldBackupGetsRenewalsAndThePolicyBack(t *testing.T) {
	t.Parallel()
	b := newBackup(t)
	log := b.renewGateway(b.renewGateway(b.log(), 11*day), 35*day)
	var text string
	for revision := uint64(2); revision <= 3; revision++ { // nobody has the text of revision 2
		text = fmt.Sprintf("// revision %d\n%s", revision, statetest.Policy)
		hash := sha256.Sum256([]byte(text))
		log = b.appendEntry(log, b.Founder, 36*day, &warrenv1.PolicyRecord{Hash: hash[:], Revision: revision})
	}
	records := b.state.Snapshot().Audit().Size()

	if err := b.catchUpWith(log, text, 20*day); err == nil || !strings.Contains(err.Error(), "clock") {
		t.Errorf("a renewal from the future: %v", err)
	}
	if _, err := b.fetchFrom(log, text, func(v *warrenv1.View) { v.Policy = []byte("{}") }); err == nil {
		t.Error("a policy that nobody has signed was taken")
	}
	b.must(b.catchUpWith(log, text, 40*day))

	if gained := b.state.Snapshot().Audit().Size() - records; gained != 4 || string(b.state.Policy()) != text {
		t.Errorf("the audit log gained %d records, and the policy is %q", gained, b.state.Policy())
	}
	b.renewGateway(b.log(), 46*day) // by the backup alone it has expired for good
}

func TestATailOfSeveralPartsIsFetchedWhole(t *testing.T) {
	t.Parallel()
	b := newBackup(t)
	log := b.renewGateway(b.renewGateway(b.renewGateway(b.log(), 11*day), 22*day), 33*day)
	fetched, err := b.fetchFrom(log, statetest.Policy, func(v *warrenv1.View) {
		v.More = len(v.GetEntries()) > 1
		v.Entries = v.GetEntries()[:1]
	})
	if err != nil || fetched.log.Head() != log.Head() {
		t.Errorf("the tail is not the member's: %v", err)
	}
}

func TestAForgedTailIsRefused(t *testing.T) {
	t.Parallel()
	b := newBackup(t)
	for name, key := range map[string]ed25519.PrivateKey{"a stranger": b.Key("stranger"), "the member": b.Machine(1).Signer(), "the controller": b.Node.Signer()} {
		entry, err := trust.SignEntry(b.log().Draft(statetest.Epoch, b.admin("puppet", 3)), key)
		b.must(err)
		_, err = b.fetchFrom(b.log(), statetest.Policy, func(v *warrenv1.View) { v.Entries = []*warrenv1.Statement{entry} })
		if !errors.Is(err, trust.ErrUnauthorised) {
			t.Errorf("an admin whom %s has appointed: %v", name, err)
		}
	}
}

// The backup knows eve as an admin, so all that she signs on top of it verifies.
func TestARevokedAdminsTailDisagreesWithAnHonestOne(t *testing.T) {
	t.Parallel()
	b := newBackup(t)
	shared := b.renewGateway(b.log(), 11*day)
	honest := b.revoke(shared, "founder", "eve")
	for name, hers := range map[string]*trust.Log{
		"a fork":           b.appendEntry(b.log(), b.Key("eve"), 0, b.admin("puppet", 3)),
		"a further entry":  b.appendEntry(shared, b.Key("eve"), 0, b.admin("puppet", 3)),
		"a further change": b.tagGateway(shared, "eve", "hers"),
		"a revocation":     b.revoke(shared, "eve", "founder"),
	} {
		for _, tails := range [][]tail{{{log: honest}, {log: hers}}, {{log: hers}, {log: honest}}} {
			if _, disagreement := mergeTails(tails); disagreement == nil {
				t.Errorf("%s was taken", name)
			}
		}
	}

	merged, disagreement := mergeTails([]tail{{log: b.log()}, {log: b.renewGateway(shared, 22*day)}, {log: honest}})
	if disagreement != nil {
		t.Fatalf("members that only lag behind each other: %v", disagreement)
	}
	if eve, _ := merged.log.TechnicianByName("eve"); !eve.Revoked || merged.log.Len() != shared.Len()+1 {
		t.Errorf("the merged log has %d entries, and %+v", merged.log.Len(), eve)
	}
}

// A controller that was recovered alone may lack a change by an admin who was revoked since, and
// one that another admin signed on top of it.
func TestChangesByTheRevokedAreEnteredToo(t *testing.T) {
	t.Parallel()
	b := newBackup(t)
	hers := b.tagGateway(b.log(), "eve", "a")
	vouched := b.tagGateway(b.tagGateway(hers, "founder", "b"), "founder", "c")
	b.apply(b.Revoke(b.log(), warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, b.publicKey("eve")))

	b.must(b.catchUpWith(hers, statetest.Policy, 0))
	if b.log().Changed() != 0 {
		t.Error("a change was entered that nobody else has signed on top of")
	}
	b.must(b.catchUpWith(vouched, statetest.Policy, 0))
	if d, _ := b.log().Device(b.Machine(1).ID()); b.log().Changed() != 3 || d.Tags[0] != "c" {
		t.Errorf("%d changes were entered; the machine is %+v", b.log().Changed(), d)
	}
}

func TestAKeptRevocationOutlivesARestartAndJudgesNoEntry(t *testing.T) {
	t.Parallel()
	b, disk := newBackup(t), &fakeDisk{}
	lost := b.revoke(b.appendEntry(b.log(), b.Founder, 0, b.admin("anna", 3)), "anna", "eve")
	b.must(b.memberWith(lost, statetest.Policy, disk).Resume(wholeView(b.log(), statetest.Policy), statetest.Epoch.Add(day)))

	later := b.tagGateway(b.appendEntry(b.log(), b.Key("eve"), 2*day, b.admin("carl", 4)), "eve", "hers")
	member := b.memberWith(later, statetest.Policy, disk)
	if eve, _ := member.Now().Log.TechnicianByName("eve"); !eve.Revoked || !member.Now().Log.Descends(later) {
		t.Errorf("the member holds %d of %d entries, and %+v", member.Now().Log.Len(), later.Len(), eve)
	}

	claimed := []*warrenv1.KeptRevocation{{Kind: warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, Target: b.publicKey("founder")}}
	_, err := member.Merge(&warrenv1.View{Kept: claimed, KeptElsewhere: claimed, Revocations: b.revoke(later, "founder", "eve").Revocations()})
	if kept := member.Now().Log.Kept(); err != nil || len(kept) != 0 {
		t.Errorf("it keeps what was signed again, or what it has only been told: %v, %v", kept, err)
	}
}

func TestAnOldRestoreExcusesNoLaterChange(t *testing.T) {
	t.Parallel()
	b := newBackup(t)
	member := b.memberWith(b.tagGateway(b.log(), "founder", "later"), statetest.Policy, &fakeDisk{})
	if err := member.Resume(wholeView(b.log(), statetest.Policy), statetest.Epoch.Add(-day)); !errors.Is(err, view.ErrFork) {
		t.Errorf("going back behind a later change: %v", err)
	}
}
