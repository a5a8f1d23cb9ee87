package status

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/feature/snapshots/holder"
	"warren/mesh/identity"
	"warren/node/host/hosttest"
	"warren/node/peertls"
	"warren/node/problem"
)

// testMember is a member with a real Folder.
type testMember struct {
	trust.Device
	folder             *holder.Folder
	offline, old, full bool
}

// testMesh is a controller with its placer, and the network to its members.
type testMesh struct {
	*hosttest.World
	t        *testing.T
	placer   *copyPlacer
	members  map[identity.NodeID]*testMember
	revision string
}

func inMesh(t *testing.T, test func(*testMesh)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := &testMesh{World: hosttest.New(t), t: t, members: map[identity.NodeID]*testMember{}}
		m.placer = &copyPlacer{
			self: m.Self, peers: m, presenceAndFormat: m.describe,
			heldCopies: map[identity.NodeID]*snapshotv1.HeldCopy{}, schedules: map[identity.NodeID]*holderSchedule{},
			beforeRestore: map[identity.NodeID]string{},
		}
		test(m)
	})
}

func ofAcme(r *warrenv1.DeviceRecord) { r.Customer = "acme" }

func (m *testMesh) join(name string, edit ...func(*warrenv1.DeviceRecord)) *testMember {
	d := m.Device(name, name, edit...)
	dir := m.t.TempDir()
	m.members[d.ID] = &testMember{Device: d, folder: &holder.Folder{Dir: dir + "/held", IndexFile: dir + "/index", Self: d.ID, Trust: m.Log}}
	return m.members[d.ID]
}

func (m *testMesh) describe(id identity.NodeID) (fleetv1.Presence, uint32) {
	switch {
	case m.members[id].offline:
		return fleetv1.Presence_PRESENCE_OFFLINE, command.Newest
	case m.members[id].old:
		return fleetv1.Presence_PRESENCE_ONLINE, command.HoldersSince - 1
	}
	return fleetv1.Presence_PRESENCE_ONLINE, command.Newest
}

func (m *testMesh) Do(r *http.Request) (*http.Response, error) {
	id, _ := identity.ParseNodeID(r.URL.Host)
	answer := httptest.NewRecorder()
	if m.members[id].full {
		_ = json.NewEncoder(answer).Encode(holder.Listing{Room: 3})
		return answer.Result(), nil
	}

	mux := http.NewServeMux()
	for _, pattern := range holder.Routes() {
		mux.Handle(pattern, m.members[id].folder)
	}
	mux.ServeHTTP(answer, r.WithContext(peertls.WithPeer(r.Context(), peertls.Peer{ID: m.Self})))
	return answer.Result(), nil
}

// after lets time pass, runs one round, and checks which members have files. It returns the obstacles.
func (m *testMesh) after(pause time.Duration, want ...string) string {
	m.t.Helper()
	time.Sleep(pause)
	obstacles := m.placer.placeCopies(m.t.Context(), copyRound{log: m.Log(), revision: m.revision, began: time.Now(), backup: func() ([]byte, error) { return []byte("backup"), nil }})

	var got []string
	for _, member := range m.members {
		if member.folder.List().Newest != "" {
			got = append(got, member.Name)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		m.t.Fatalf("%v have a backup, want %v; obstacles: %v", got, want, obstacles)
	}
	return strings.Join(obstacles, "; ")
}

func TestTheBestThreeMembersGetTheBackup(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		if obstacles := m.after(0); obstacles != "" {
			t.Errorf("a mesh of one machine: %s", obstacles)
		}
		m.join("guest", func(r *warrenv1.DeviceRecord) { r.Final = true })
		if obstacles := m.after(time.Second); !strings.Contains(obstacles, "time-limited") {
			t.Errorf("with a guest only: %q", obstacles)
		}

		m.join("till", ofAcme)
		m.after(time.Second, "till")
		m.join("a")
		m.after(time.Second, "a")
		m.join("b")
		m.join("c")
		m.join("d")
		m.after(time.Second, "a", "b", "c")

		laptop := m.join("laptop")
		key, _, _ := ed25519.GenerateKey(nil)
		m.Add(&warrenv1.TechnicianRecord{Name: "anna", Admin: true, Key: key, Node: laptop.ID[:], NotBefore: time.Now().Unix()})
		m.after(time.Second, "a", "b", "laptop")
	})
}

func TestAHolderKeepsTheNewestTwoDailyBackups(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		folder := m.join("a").folder
		m.after(0, "a")
		first := folder.List().Newest
		m.after(time.Hour, "a")
		if folder.List().Newest != first {
			t.Error("an unchanged controller has sent another backup within a day")
		}

		m.after(copyInterval, "a")
		second := folder.List().Newest
		m.revision = "changed"
		m.after(time.Minute, "a")
		files, _ := filepath.Glob(filepath.Join(folder.Dir, "*.age"))
		if second == first || len(files) != 2 || filepath.Base(files[0]) != second {
			t.Errorf("after %s and %s: %v", first, second, files)
		}

		for _, held := range m.placer.heldCopies {
			held.RecoveryKey = []byte("replaced")
		}
		m.after(time.Minute, "a")
		if _, err := os.Stat(files[1]); err == nil {
			t.Error("a backup that the old recovery key opens is still there")
		}
	})
}

func TestADamagedBackupIsReplaced(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		folder := m.join("a").folder
		m.after(0, "a")
		sound := folder.List().Newest
		m.after(copyInterval, "a")
		damaged := folder.List().Newest
		if err := os.WriteFile(filepath.Join(folder.Dir, damaged), []byte("BACKUP"), 0o600); err != nil {
			t.Fatal(err)
		}

		m.after(checkInterval, "a")
		files, _ := filepath.Glob(folder.Dir + "/*.age")
		if len(files) != 2 || filepath.Base(files[0]) != sound || filepath.Base(files[1]) == damaged {
			t.Errorf("after %s was damaged: %v", damaged, files)
		}
	})
}

func TestTheLastBackupFromBeforeARestoreStays(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		folder := m.join("a").folder
		m.after(0, "a")
		var last []string
		var made time.Time
		for range 3 {
			last = append(last, filepath.Join(folder.Dir, holder.AsideFolder, folder.List().Newest))
			made = time.Now()
			clear(m.placer.heldCopies) // a restored controller knows no holder
			for _, revision := range []string{"restored", "admin appointed", "secret sealed"} {
				m.revision = revision
				m.after(time.Minute, "a")
			}
		}
		m.placer.releaseAllBut(m.t.Context(), m.Log(), func(trust.Device) bool { return false })
		if aside, _ := filepath.Glob(filepath.Join(folder.Dir, holder.AsideFolder, "*")); !slices.Equal(aside, []string{last[0], last[2]}) {
			t.Fatalf("%q are set aside, want the first and the last of %q", aside, last)
		}
		for restored, want := range map[time.Time]int{made: 0, made.Add(-2 * time.Minute): 1, {}: 0} {
			if got := m.placer.newerBackupProblems(m.Log(), restored); len(got) != want {
				t.Errorf("after the restore of a backup of %v: %v", restored, got)
			}
		}

		longAgo := time.Now().AddDate(0, 0, -31)
		if err := os.Chtimes(filepath.Join(folder.Dir, holder.AsideFolder), longAgo, longAgo); err != nil {
			t.Fatal(err)
		}
		m.after(copyInterval, "a")
		if folder.List().BeforeRestore != "" {
			t.Error("it is still there after a month")
		}
	})
}

func TestAnotherMeshLeavesTheBackupsOfTheEarlierOneAlone(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		folder := m.join("laptop").folder
		m.after(0, "laptop")
		earlier := folder.List().Newest
		if err := folder.ArchiveFormerMesh(); err != nil || folder.List().Newest != earlier {
			t.Fatalf("a restart has moved the mesh's own backup: %v", err)
		}

		if err := errors.Join(os.WriteFile(folder.IndexFile, []byte(`{"mesh":"earlier"}`), 0o600), folder.ArchiveFormerMesh()); err != nil {
			t.Fatal(err)
		}
		m.after(copyInterval, "laptop")
		m.placer.releaseAllBut(m.t.Context(), m.Log(), func(trust.Device) bool { return false })
		if files, _ := filepath.Glob(folder.Dir + "/left-*/" + earlier); len(files) != 1 || folder.List().Newest != "" {
			t.Errorf("of the earlier mesh, %v are left, and of this one %q", files, folder.List().Newest)
		}
	})
}

func TestAMachineThatMayNoLongerHoldABackupLosesIt(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		guest := m.join("guest", func(r *warrenv1.DeviceRecord) { r.Final = true })
		file := filepath.Join(guest.folder.Dir, "2000-01-01T000000Z-hub.age")
		if err := errors.Join(os.Mkdir(guest.folder.Dir, 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		m.placer.heldCopies[guest.ID] = &snapshotv1.HeldCopy{}
		m.after(time.Second)
	})
}

func TestABackupThatIsDatedAheadOrHeldAloneGrowsOld(t *testing.T) {
	now := time.Now()
	var previous *snapshotv1.ControllerCopy
	for days := range 4 {
		reported := &snapshotv1.ControllerCopy{File: "same", Time: now.AddDate(1, 0, 0).UnixMilli()}
		clampCopyTime(reported, previous, now.AddDate(0, 0, days))
		previous = reported
	}
	if previous.GetTime() != now.UnixMilli() {
		t.Errorf("the store's backup is dated %v", time.UnixMilli(previous.GetTime()))
	}

	own := now.UTC().Format("2006-01-02T150405Z") + "-hub.age"
	if recent, old := AssessHeldCopy(own, now), AssessHeldCopy(own, now.AddDate(0, 0, 3)); len(recent) != 0 || len(old) != 1 {
		t.Errorf("a holder's own backup gives %v, and after three days %v", recent, old)
	}
}

func TestAMemberThatCannotHoldTheBackupIsPassedOver(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		old, full := m.join("old"), m.join("full")
		off := m.join("off")
		old.old = true
		full.full = true
		off.offline = true
		m.join("till", ofAcme)

		obstacles := m.after(0)
		for _, want := range []string{"old runs a version", "full has not taken one: its disk has no room", "off is not online"} {
			if !strings.Contains(obstacles, want) {
				t.Errorf("%q lacks %q", obstacles, want)
			}
		}
		m.after(holderGracePeriod, "till")

		old.old = false
		m.after(time.Second, "old")
		full.full = false
		off.offline = false
		m.after(checkInterval*2, "full", "off", "old")
	})
}

func TestAHolderThatIsGoneIsReplaced(t *testing.T) {
	inMesh(t, func(m *testMesh) {
		a, b := m.join("a"), m.join("b")
		c := m.join("c")
		m.join("d")
		m.join("e")
		m.after(0, "a", "b", "c")

		if err := os.RemoveAll(c.folder.Dir); err != nil {
			t.Fatal(err)
		}
		m.after(checkInterval, "a", "b", "c")

		a.offline = true
		m.after(time.Hour, "a", "b", "c")
		m.after(copyInterval, "a", "b", "c", "d")
		a.offline = false
		m.after(time.Second, "a", "b", "c")

		m.RevokeNode(b.Device)
		m.after(time.Second, "a", "b", "c", "d")
		if m.placer.heldCopies[b.ID] != nil {
			t.Error("the backup of a revoked member still counts")
		}
	})
}

func TestOnlyARecentBackupOnAnotherMachineSuffices(t *testing.T) {
	now := time.Now()
	madeAgo := func(age time.Duration) []*snapshotv1.ControllerCopy {
		return []*snapshotv1.ControllerCopy{{StoreDevice: "web", Time: now.Add(-age).UnixMilli(), Offline: true}}
	}
	onItself := []*snapshotv1.ControllerCopy{{Store: "own", Time: now.UnixMilli(), OnOnlyController: true}}
	obstacles := []string{"web is not online"}

	for name, c := range map[string]struct {
		list     *snapshotv1.ListResponse
		code     problem.Code
		severity problem.Severity
	}{
		"recent":       {list: &snapshotv1.ListResponse{MemberCopies: madeAgo(time.Hour)}},
		"a new mesh":   {&snapshotv1.ListResponse{}, problem.NoControllerBackup, problem.Info},
		"none":         {&snapshotv1.ListResponse{CopyObstacles: obstacles}, problem.NoControllerBackup, problem.Warning},
		"on itself":    {&snapshotv1.ListResponse{ControllerCopies: onItself, CopyObstacles: obstacles}, problem.NoControllerBackup, problem.Warning},
		"old":          {&snapshotv1.ListResponse{ControllerCopies: onItself, MemberCopies: madeAgo(49 * time.Hour)}, problem.OldControllerBackup, problem.Warning},
		"an old store": {&snapshotv1.ListResponse{ControllerCopies: madeAgo(49 * time.Hour)}, problem.OldControllerBackup, problem.Warning},
	} {
		whereabouts, problems := AssessCopies(c.list, now)
		var got problem.Problem
		if len(problems) > 0 {
			got = problems[0]
		}
		namesHolder := strings.Contains(whereabouts, "web") && strings.Contains(whereabouts, "not online")
		if got.Code != c.code || got.Severity != c.severity || namesHolder == (c.code == problem.NoControllerBackup) {
			t.Errorf("%s: %q, %+v", name, whereabouts, problems)
		}
	}
}
