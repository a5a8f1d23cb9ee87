package view_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/consensus/trust/trusttest"
	"warren/mesh/identity"
	"warren/node/platform"
	"warren/node/statedir"
	"warren/node/view"
)

// A mesh of 450 machines with a year of renewals has a log of three parts.
var (
	history = trusttest.History{}
	longLog = sync.OnceValues(func() (*trust.Log, error) {
		history = trusttest.New("firm", 450, defaultPolicy, noon)
		history.Owner, history.Renewals = person("owner"), 12
		return history.Log()
	})
)

func long(t testing.TB) *mesh {
	t.Helper()
	log, err := longLog()
	if err != nil {
		t.Fatal(err)
	}
	return &mesh{Log: log, t: t, policy: defaultPolicy}
}

// folder is a state folder that counts what is stored in it.
type folder struct {
	statedir.ViewFile
	dir           platform.Dir
	writes, bytes int
	fail          error
}

func newFolder(t testing.TB) *folder {
	dir := platform.Dir(t.TempDir())
	return &folder{ViewFile: statedir.At(dir).View(), dir: dir}
}

func (f *folder) StoreTail(data []byte) error {
	if f.fail != nil {
		return f.fail
	}
	f.writes++
	f.bytes += len(data)
	return f.ViewFile.StoreTail(data)
}

func (f *folder) open(t testing.TB, m *mesh) *view.Cache {
	t.Helper()
	c, err := view.Open(m.Mesh(), f)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (f *folder) files(t testing.TB, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(f.LogDir(), pattern))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// holding is a cache that has the mesh in memory, as a controller has.
func holding(t testing.TB, m *mesh) *view.Cache {
	t.Helper()
	c := openOn(t, m, &disk{})
	if err := c.Adopt(m.Log, m.policy, m.Len(), view.Standing{Self: history.Controller.ID()}); err != nil {
		t.Fatal(err)
	}
	return c
}

// filled is a folder with the mesh packed in it, without a second verification.
func filled(t testing.TB, m *mesh) *folder {
	t.Helper()
	f := newFolder(t)
	if err := f.open(t, m).Adopt(m.Log, m.policy, m.Len(), view.Standing{}); err != nil {
		t.Fatal(err)
	}
	return f
}

func partsOf(c *view.Cache, from uint64) (parts []*warrenv1.View) {
	for more := true; more; {
		v := c.Newer(view.Held{Entries: from})
		parts = append(parts, v)
		from = v.GetFromSequence() + uint64(len(v.GetEntries()))
		more = v.GetMore()
	}
	return parts
}

func same(t testing.TB, what string, c *view.Cache, m *mesh) {
	t.Helper()
	now := c.Now()
	if now.Log == nil || now.Log.Head() != m.Head() || now.Log.Size() != m.Size() || string(now.PolicyText) != string(m.policy) {
		t.Fatalf("%s does not hold the mesh", what)
	}
	for want := range m.Devices() {
		if got, _ := now.Log.DeviceByName(want.Name); got.ID != want.ID || got.Revoked != want.Revoked || !got.NotAfter.Equal(want.NotAfter) {
			t.Fatalf("%s has %+v, want %+v", what, got, want)
		}
	}
}

// cost gives the bytes that work allocates, and those that stay in use.
func cost(work func()) (allocated, kept int64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	work()
	runtime.GC()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

func TestLongLogComesInPartsAndStaysOnDisk(t *testing.T) {
	m := long(t)
	m.device("kiosk", "device")
	m.device("till", "device")
	m.revoke("kiosk")
	m.replace([]byte(`{"grants": []}`)) // the last part folds the revocation
	m.revoke("till")
	source := holding(t, m)
	parts, f := partsOf(source, 0), newFolder(t)
	c := f.open(t, m)
	_, kept := cost(func() {
		for i, v := range parts {
			if size := proto.Size(v); size > 1100<<10 || len(parts) != 3 || c.Now().Log != nil {
				t.Fatalf("part %d of %d has %d bytes; in force before it: %v", i, len(parts), size, c.Now().Log != nil)
			}
			if held, _ := c.Verified(); held != v.GetFromSequence() {
				t.Errorf("%d entries are verified before part %d", held, i)
			}
			merge(t, c, proto.CloneOf(v))
		}
	})
	same(t, "the follower", c, m)
	runtime.KeepAlive(parts)
	var again *view.Cache
	allocated, _ := cost(func() { again = f.open(t, m) })
	same(t, "the next start", again, m)
	t.Logf("a log of %d kB: %d kB stay in memory, a start allocates %d kB", m.Size()>>10, kept>>10, allocated>>10)
	if kept > 256<<10 || allocated > 1<<20 { // verifying one entry of the 5,850 allocates 8 kB
		t.Error("the log is kept in memory, or verified again")
	}
	if _, _, err := platform.ReadFile(f.dir.View()); !errors.Is(err, fs.ErrNotExist) || len(f.files(t, "*")) != 2 {
		t.Errorf("an older version finds a view (%v), or files are left over: %v", err, f.files(t, "*"))
	}
	if peer := partsOf(again, m.Len()-3000); len(peer) != 2 || !proto.Equal(peer[0].GetEntries()[0], m.Entries(m.Len() - 3000)[0]) {
		t.Errorf("a peer gets %d parts from the files", len(peer))
	}
	if err := statedir.At(f.dir).Leave(); err != nil {
		t.Fatal(err)
	}
	if left, _ := os.ReadDir(string(f.dir)); len(left) != 0 {
		t.Errorf("after leaving there is %v", left)
	}
}

// behind is the mesh as it was so many entries after its founding.
func behind(t testing.TB, m *mesh, entries int) *view.Cache {
	t.Helper()
	c := newFolder(t).open(t, m)
	merge(t, c, &warrenv1.View{Entries: m.Entries(0)[:entries], Policy: defaultPolicy})
	return c
}

func TestRevocationsDoNotWaitForTheLastPart(t *testing.T) {
	m := long(t)
	revoke := func(i int) *warrenv1.Statement {
		id := history.Machines[i].ID()
		s, err := trust.SignRevocation(m.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, id[:], "", noon, person("owner"))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	var err error
	if m.Log, err = m.Revoke(revoke(0)); err != nil {
		t.Fatal(err)
	}
	c, parts := behind(t, m, 20), partsOf(holding(t, m), 20)
	merge(t, c, parts[0])
	if d, _ := c.Now().Log.DeviceByName("m-0"); !d.Revoked || c.Now().Log.Len() != 20 {
		t.Errorf("after the first part: revoked %v, %d entries in force", d.Revoked, c.Now().Log.Len())
	}
	// The renewals of m-0 in the later parts came before its revocation, and count.
	for _, v := range parts[1:] {
		merge(t, c, v)
	}
	same(t, "the follower", c, m)

	c = behind(t, m, 20)
	merge(t, c, parts[0])
	if _, err := c.Revoke(revoke(1)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Merge(parts[1]); !errors.Is(err, view.ErrGap) {
		t.Errorf("parts go on past a revocation from elsewhere: %v", err)
	}
}

func TestOneJoinCostsLittle(t *testing.T) {
	m := long(t)
	f := filled(t, m)
	c := f.open(t, m)
	first, entries := c.Now().Log, f.files(t, "*.entries")
	const joins = 300
	var views []*warrenv1.View
	for i := range joins {
		m.device(fmt.Sprint("new-", i), "device")
		views = append(views, m.whole(m.Len()-1))
	}
	f.bytes = 0
	allocated, _ := cost(func() {
		for _, v := range views {
			merge(t, c, v)
		}
	})
	t.Logf("each join stores %d kB and allocates %d kB, in a log of %d kB", f.bytes/joins>>10, allocated/joins>>10, m.Size()>>10)
	if f.bytes/joins > 24<<10 || allocated/joins > 400<<10 {
		t.Error("a join costs as if the whole log were written")
	}
	if now := f.files(t, "*.entries"); len(now) != 1 || now[0] != entries[0] || len(f.files(t, "*.tables")) != 1 {
		t.Errorf("the entries were not appended, or old tables stay: %v", f.files(t, "*"))
	}
	same(t, "the next start", f.open(t, m), m)
	if _, ok := first.DeviceByName("m-77"); !ok || first.Err() != nil {
		t.Errorf("a log whose files were replaced: %v", first.Err())
	}
}

func TestJoinsAreStoredTogetherAndRevocationsAtOnce(t *testing.T) {
	m := long(t)
	f := filled(t, m)
	synctest.Test(t, func(t *testing.T) {
		c := f.open(t, m)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = c.Run(ctx, time.Second) }()
		f.writes = 0
		for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"} {
			time.Sleep(900 * time.Millisecond)
			synctest.Wait()
			m.device(name, "device")
			merge(t, c, m.whole(m.Len()-1))
		}
		if f.writes != 1 {
			t.Errorf("%d writes for 12 joins in 10 s", f.writes)
		}
		m.revoke("a")
		merge(t, c, m.whole(m.Len()))
		same(t, "a start right after the revocation", f.open(t, m), m)
	})
}

func TestSingleFileIsMigrated(t *testing.T) {
	m, f := long(t), newFolder(t)
	// This is what older versions store, also after a rollback.
	if err := platform.WriteFile(f.dir.View(), encoded(t, m.whole(0)), 0o600); err != nil {
		t.Fatal(err)
	}
	c := f.open(t, m)
	same(t, "the first start", c, m)
	f.fail = errors.New("power cut")
	if err := c.Save(); err == nil || len(f.files(t, "*")) != 2 {
		t.Fatalf("%v, with files %v", err, f.files(t, "*"))
	}
	if data, _ := f.Load(); !proto.Equal(decoded(t, data).GetEntries()[m.Len()-1], m.Entries(m.Len() - 1)[0]) {
		t.Error("the old file is gone before the new ones are named")
	}
	f.fail = nil
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	same(t, "the second start", f.open(t, m), m)
	if left, _ := filepath.Glob(f.dir.View() + "*"); len(left) != 1 || filepath.Base(left[0]) != "view-tail" {
		t.Errorf("the folder has %v", left)
	}
}

func decoded(t testing.TB, data []byte) *warrenv1.View {
	t.Helper()
	v, err := view.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestShortLogsAndControllersKeepTheSingleFile(t *testing.T) {
	large := long(t)
	for self, m := range map[identity.NodeID]*mesh{{}: founded(t, "one"), history.Controller.ID(): large} {
		f := newFolder(t)
		c, err := view.OpenFor(self, m.Mesh(), f)
		if err == nil {
			err = c.Adopt(m.Log, m.policy, 1, view.Standing{})
		}
		data, _, errRead := platform.ReadFile(f.dir.View())
		if err != nil || errRead != nil || uint64(len(decoded(t, data).GetEntries())) != m.Len() || len(f.files(t, "*")) != 0 {
			t.Errorf("a log of %d entries: %v, %v, files %v", m.Len(), err, errRead, f.files(t, "*"))
		}
	}
}

func TestDamagedLogIsFetchedAnew(t *testing.T) {
	m := long(t)
	for what, damage := range map[string]func(f *folder) error{
		"entries cut":   func(f *folder) error { return os.Truncate(f.files(t, "*.entries")[0], 1<<20) },
		"tables cut":    func(f *folder) error { return os.Truncate(f.files(t, "*.tables")[0], 100) },
		"folder gone":   func(f *folder) error { return os.RemoveAll(f.LogDir()) },
		"tail is noise": func(f *folder) error { return os.WriteFile(f.dir.Path("view-tail"), []byte("noise"), 0o600) },
		"header cut":    func(f *folder) error { return f.StoreTail([]byte{0, 1, 2}) },
	} {
		f := filled(t, m)
		if err := damage(f); err != nil {
			t.Fatal(err)
		}
		c := f.open(t, m)
		if c.Now().Log != nil {
			t.Fatalf("%s: the log is believed", what)
		}
		if err := c.Adopt(m.Log, m.policy, 1, view.Standing{}); err != nil || len(f.files(t, "*")) != 2 {
			t.Fatalf("%s: %v, with files %v", what, err, f.files(t, "*"))
		}
		same(t, what, f.open(t, m), m)
	}
}

func TestDamageWhileRunningIsTold(t *testing.T) {
	m := long(t)
	f := filled(t, m)
	c := f.open(t, m)
	watch := c.Watch()
	if err := os.Truncate(f.files(t, "*.tables")[0], 0); err != nil {
		t.Fatal(err)
	}
	if _, ok := c.Now().Log.DeviceByName("m-7"); ok || !errors.Is(c.Save(), trust.ErrDamaged) {
		t.Errorf("found %v, stored %v", ok, c.Save())
	}
	select {
	case <-watch:
	default:
		t.Error("nobody was woken")
	}
}

func TestFullDiskLeavesTheLogInForce(t *testing.T) {
	m := long(t)
	f := filled(t, m)
	c, was := f.open(t, m), m.fork()
	f.fail = errors.Join(view.ErrLater, syscall.ENOSPC)
	for i := range 250 { // enough to be packed anew
		m.device(fmt.Sprint("new-", i), "device")
	}
	merge(t, c, m.whole(was.Len()))
	same(t, "the running node", c, m)
	same(t, "a start meanwhile", f.open(t, m), was)
	f.fail = nil
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	same(t, "a start afterwards", f.open(t, m), m)
}

func TestLongHistoryIsResumed(t *testing.T) {
	m := long(t)
	m.device("kiosk", "device")
	restored := m.fork()
	m.device("lost", "device")
	m.revoke("kiosk")
	restored.device("late", "device")
	f := filled(t, m)
	c := f.open(t, m)
	for i, v := range partsOf(holding(t, restored), 0) {
		_, err := c.Merge(v)
		if errors.Is(err, view.ErrFork) {
			err = c.Resume(v, noon)
		}
		if err != nil {
			t.Fatalf("part %d: %v", i, err)
		}
	}
	restored.revoke("kiosk")
	same(t, "the follower", c, restored)
	same(t, "the next start", f.open(t, m), restored)
}
