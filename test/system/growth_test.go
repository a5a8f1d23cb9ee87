//go:build linux

package system

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/store"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
	"warren/node/platform"
	"warren/node/statedir"
)

// addRoutineRecords stops hq, appends made-up renewals to its audit log, and starts it again.
func (s restoreScenario) addRoutineRecords(count int) {
	s.hq.stop()
	check := func(errs ...error) {
		if err := errors.Join(errs...); err != nil {
			s.t.Fatal(err)
		}
	}
	files := statedir.At(platform.Dir(s.hq.dir))
	key, keyErr := files.NodeKey()
	member, memberErr := files.Member()
	meshID, err := identity.ParseMeshID(member.Mesh)
	check(keyErr, memberErr, err)
	cfg := store.Config{Dir: files.Dir().Raft(), Self: key.ID(), Mesh: meshID, Log: slog.New(slog.DiscardHandler)}
	held, err := store.Recover(cfg)
	check(err)

	log := held.Snapshot().Audit()
	renewal := &warrenv1.AuditRecord{Act: warrenv1.AuditAct_AUDIT_ACT_MACHINE_RENEWED, Time: time.Now().UnixMilli(), Revision: held.Revision()}
	for range count {
		renewal.Sequence = log.Size()
		log = log.AppendRetaining(audit.Encode(renewal), time.Now())
	}

	var snapshot warrenv1.Snapshot
	raw, err := held.Marshal()
	check(err, proto.Unmarshal(raw, &snapshot))
	chains := snapshot.GetAudit().GetChains()
	snapshot.Audit = log.Snapshot()
	snapshot.Audit.Chains = chains
	raw, err = proto.Marshal(&snapshot)
	check(err, os.RemoveAll(cfg.Dir), store.Seed(cfg, raw))
	s.hq.up()
}

type verifiedLog struct {
	Size       int
	HashesOnly int `json:"hashes_only"`
	Outdated   int `json:"outdated_checkpoints"`
}

func TestTheAuditLogIsShortened(t *testing.T) {
	s := newRestoreScenario(t)
	s.at("older").exe = meshOf(t, releasetest.Previous).exe
	older := s.join(s.hq, "older", "--role", "technician", "--admin")
	drawer := s.join(s.hq, "drawer")
	s.hq.succeeds("shell", "drawer", "--reason", "long ago", "--", "true")
	s.hq.prints("session ended", "audit")
	until(t, timeout, "the drawer remembers a checkpoint", func() bool { return vouched(t, drawer) > 0 })
	drawer.stop()
	verify := func() verifiedLog { return read[verifiedLog](s.hq, "audit", "verify") }

	// The controller itself displaces the founding, and retains it.
	s.addRoutineRecords(audit.KeepRecords - verify().Size)
	drawer.exe = s.travel(2, s.hq)
	older.restartAs(s.shiftedProgram(older.exe, 2*oneDay))
	s.applyPolicy("the newest records are full", older)
	s.hq.prints("mesh founded", "audit", "--person", "owner")

	s.addRoutineRecords(audit.KeepHashes)
	s.applyPolicy("the hashes are full", older)
	until(t, timeout, "old hashes are dropped", func() bool { return verify().Outdated > 0 })
	drawer.up()
	awaitProblem(drawer, "audit-gap")
	awaitNoProblem(drawer, "critical", "audit-unsettled")

	s.backUp()
	s.restore()
	s.hq.up()
	older.succeeds("audit", "verify")
	older.prints("long ago", "audit", "--machine", "drawer")
	v := verify()
	export := older.run("audit", "export")
	if strings.Count(export.Stdout, "\n") != v.Size-v.HashesOnly || !strings.Contains(export.Stdout, "long ago") || !strings.Contains(export.Stderr, fmt.Sprint("--from ", v.Size)) {
		t.Errorf("the export has %d lines for %+v: %s", strings.Count(export.Stdout, "\n"), v, export.Stderr)
	}
	older.refused(5, "without --from", "audit", "export", "--from", "999999")
	older.says("was restored", "audit", "export", "--from", fmt.Sprint(v.Size))
	drawer.refused(3, "technician", "audit", "export")
}

func TestEndedGrantsLeaveAFullPolicy(t *testing.T) {
	s := newRestoreScenario(t)
	const grant = `{"src": ["owner"], "dst": ["*"], "verbs": ["ping"], "until": "%d-01-01"},` + "\n"
	text := "// kept\n" + `{"grants": [` + "\n" + fmt.Sprintf(grant, 2999) + strings.Repeat(fmt.Sprintf(grant, 2020), 999) + "]}"
	s.hq.must("policy", "apply", s.file("full", text), "--yes")
	awaitProblem(s.hq, "near-limit")
	anna := s.join(s.hq, "anna", "--role", "technician", "--admin")
	awaitProblem(anna, "near-limit")

	anna.says("removes a grant that has ended", "technicians", "grant", "anna", "--on", "hq", "--dry-run")
	s.hq.prints("2020", "policy", "show")
	anna.must("technicians", "grant", "anna", "--on", "hq", "--yes")
	awaitNoProblem(s.hq, "near-limit")
	if shown := s.hq.run("policy", "show").Stdout; strings.Contains(shown, "2020") || !strings.Contains(shown, "2999") || !strings.Contains(shown, "// kept") {
		t.Error(shown)
	}

	s.hq.refused(5, "anna changed the policy", "policy", "apply", s.file("full", text), "--yes")
	s.hq.must("policy", "apply", s.file("full", text), "--if-revision", "3", "--yes")
	changed := s.file("changed", "// changed\n"+text)
	s.hq.says("removes a grant that has ended", "policy", "apply", changed, "--yes")
	s.hq.says("only by grants that have ended", "policy", "apply", changed, "--yes")
}

func TestARetiredMachinesBackupsAreDeleted(t *testing.T) {
	s := newRestoreScenario(t)
	s.join(s.hq, "nas")
	bob := s.join(s.hq, "bob", "--role", "technician")
	s.join(s.hq, "pc")
	folder := filepath.Join(s.dir, "store")
	s.hq.succeeds("snapshots", "stores", "add", "main", "--on", "nas", "--dir", folder)
	s.hq.succeeds("snapshots", "plans", "add", "files", "pc", "hq", "--store", "main", "--path", s.file("letter", "dear"), "--every", leapDays)
	s.hq.succeeds("snapshots", "take", "pc", "hq")
	repository := filepath.Join(folder, read[struct{ ID string }](s.hq, "device", "pc").ID)

	s.hq.refused(5, "still in the mesh", "snapshots", "delete", "pc", "--yes")
	s.hq.must("revoke", "pc", "--reason", "retired", "--yes")
	bob.refused(3, "admin", "snapshots", "delete", "pc", "--yes")
	s.hq.says("Would delete", "snapshots", "delete", "pc", "--dry-run")
	s.hq.refused(2, "--yes", "snapshots", "delete", "pc")
	if _, err := os.Stat(repository); err != nil {
		t.Fatal(err)
	}

	s.hq.succeeds("snapshots", "delete", "pc", "--yes")
	if _, err := os.Stat(repository); err == nil {
		t.Error("the repository is still there")
	}
	s.hq.prints("delete the backups of pc", "audit")
	s.hq.refused(4, "no store has reported", "snapshots", "delete", "pc", "--yes")
	s.hq.succeeds("snapshots", "verify", "hq")
}

func TestRevokingFreesAnAddressOfAFullRange(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.at("hq")
	hq.must("init", "--name", "small", "--node", "hq", "--range", "100.99.0.0/24")
	hq.up()
	link := read[struct{ Link string }](hq, "invite", "--no-approval", "--uses", "300").Link
	newcomer := m.at("newcomer")
	for i := range 253 {
		newcomer.succeeds("join", link, "--name", fmt.Sprint("pc-", i), "--yes")
		if err := os.RemoveAll(newcomer.dir); err != nil {
			t.Fatal(err)
		}
	}

	hq.prints("limit on IPv4 addresses", "status", "--json")
	newcomer.refused(5, "revoke", "join", link, "--name", "last", "--yes")
	hq.must("revoke", "pc-0", "--reason", "scrapped", "--yes")
	newcomer.succeeds("join", link, "--name", "last", "--yes")
}
