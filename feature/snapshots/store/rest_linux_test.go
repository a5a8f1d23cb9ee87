package store

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

// openIn is a session on the repository of that name in a folder.
func openIn(dir, name string, r rights, quota int64) *session {
	s := New(nil)
	st := &store{Store: signed.Store{Store: &snapshotv1.Store{Name: "nas", Dir: dir, Quota: quota}}, backend: backend.Folder(dir), repositories: map[string]*repositoryState{}}
	return &session{repository: s.repository(st, name), rights: r, uploadSlots: make(semaphore, resticConnections)}
}

func ask(t testing.TB, s *session, method, path string, body []byte) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(t.Context(), method, "/", bytes.NewReader(body))
	r.URL.Path = path
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

func TestAMachineOnlyAppendsToItsOwnRepository(t *testing.T) {
	dir := t.TempDir()
	old := []byte("old")
	fresh := []byte("fresh")
	own, other := openIn(dir, "own", maintainRights, 0), openIn(dir, "other", maintainRights, 0)
	for _, kind := range []string{"data", "index", "keys", "snapshots"} {
		ask(t, own, http.MethodPost, "/"+kind+"/"+backend.Sum(old), old)
	}
	ask(t, own, http.MethodPost, "/config", old)
	ask(t, other, http.MethodPost, "/data/"+backend.Sum(fresh), fresh)
	if err := backend.Write(t.Context(), backend.Folder(dir), "own/"+ledgerFile, old); err != nil {
		t.Fatal(err)
	}
	machine := openIn(dir, "own", appendRights, 0)
	for _, c := range []struct {
		method, path string
		want         int
	}{
		{http.MethodDelete, "/snapshots/" + backend.Sum(old), 403},
		{http.MethodDelete, "/data/" + backend.Sum(old), 403},
		{http.MethodDelete, "/config", 403},
		{http.MethodPost, "/config", 403},
		{http.MethodPost, "/keys/" + backend.Sum(fresh), 403},
		{http.MethodPut, "/index/" + backend.Sum(old), 403},
		{http.MethodPost, "/index/" + backend.Sum(old), 200}, // taken for a repetition, and dropped
		{http.MethodPost, "/index/" + backend.Sum(nil), 400},
		{http.MethodGet, "/data/" + backend.Sum(fresh), 404},
		{http.MethodGet, "/../other/data/" + backend.Sum(fresh), 404},
		{http.MethodGet, "/data/../../other/config", 404},
		{http.MethodGet, "/" + ledgerFile, 404},
		{http.MethodPost, "/" + ledgerFile, 404},
		{http.MethodPost, "/snapshots/" + backend.Sum(fresh), 200},
	} {
		if w := ask(t, machine, c.method, c.path, fresh); w.Code != c.want {
			t.Errorf("%s %s: %d, want %d", c.method, c.path, w.Code, c.want)
		}
	}
	for _, path := range []string{"/config", "/data/" + backend.Sum(old), "/index/" + backend.Sum(old), "/snapshots/" + backend.Sum(old)} {
		if got := ask(t, machine, http.MethodGet, path, nil).Body.String(); got != "old" {
			t.Errorf("%s has become %q", path, got)
		}
	}
	if _, ok := machine.createdSnapshots.Load(backend.Sum(old)); ok {
		t.Error("an older snapshot counts as made in this session")
	}
	if w := ask(t, openIn(dir, "own", readRights, 0), http.MethodPost, "/data/"+backend.Sum(fresh), fresh); w.Code != 403 {
		t.Errorf("the target of a restore could write: %d", w.Code)
	}
}

// smallDisk is a fake disk that has little room left.
type smallDisk struct {
	backend.Folder
	size int64
}

func (d smallDisk) Free() int64 {
	files, _ := d.Files(context.Background(), "")
	return d.size - int64(len(files))*blockSize
}

func TestAMachineCannotFillTheStore(t *testing.T) {
	for _, c := range []struct {
		quota       int64
		files, said string
	}{
		{3 * blockSize, "3", "used up its quota"},
		{0, "10", "more there than is left free"},
		{1 << 30, "20", "is full"},
	} {
		dir := t.TempDir()
		s := openIn(dir, "own", appendRights, c.quota)
		s.store.backend = smallDisk{backend.Folder(dir), 20 * blockSize}
		for i := 0; ; i++ {
			tiny := fmt.Append(nil, i)
			if err := restic.Refusal(ask(t, s, http.MethodPost, "/data/"+backend.Sum(tiny), tiny).Header()); err != nil || i > 100 {
				if fmt.Sprint(i) != c.files || !strings.Contains(fmt.Sprint(err), c.said) {
					t.Errorf("with a quota of %d, file %d was refused with %v; want %s and %q", c.quota, i, err, c.files, c.said)
				}
				break
			}
		}
	}
}

// restic is killed when it first deletes, with its lock held and its index half replaced.
func TestAPruneThatWasKilledIsCompletedByTheNext(t *testing.T) {
	waittest.Long(t)
	ctx := t.Context()
	dir := t.TempDir()
	data := t.TempDir()
	s := openIn(dir, "own", maintainRights, 0)
	r := restic.Repository{Program: restictest.Program(t), Password: "secret", Handler: s}
	if err := r.Init(ctx); err != nil {
		t.Fatal(err)
	}
	var runs []*snapshotv1.Run
	content := make([]byte, 1<<20)
	for range 2 {
		_, _ = rand.Read(content)
		if err := os.WriteFile(filepath.Join(data, "file"), content, 0o600); err != nil {
			t.Fatal(err)
		}
		made, err := r.Backup(ctx, restic.Label{Host: "web", Plan: "files"}, []string{data}, nil, func(restic.Result) {})
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, &snapshotv1.Run{Snapshots: []*snapshotv1.Snapshot{{Id: made.Snapshot}}})
	}
	doomed, kill := context.WithCancel(ctx)
	defer kill()
	killed := r
	killed.Handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		s.ServeHTTP(w, req)
		if req.Method == http.MethodDelete && !strings.HasPrefix(req.URL.Path, "/locks") {
			kill()
		}
	})
	if err := s.removeRuns(doomed, killed, runs[:1]); !errors.Is(err, context.Canceled) {
		t.Fatalf("the prune was not killed: %v", err)
	}
	before, _ := s.usedBytes(ctx)
	if err := r.Check(ctx); err != nil {
		t.Fatal(err)
	}
	if err := s.removeRuns(ctx, r, runs[:1]); err != nil {
		t.Fatal(err)
	}
	if after, _ := s.usedBytes(ctx); before-after < 1<<20 {
		t.Errorf("the repository went from %d to %d bytes", before, after)
	}
	if err := s.checkSnapshotsExist(ctx, runs); !errors.Is(err, errMissing) {
		t.Errorf("a snapshot that is gone: %v", err)
	}
	sum := sha256.Sum256(content[:100])
	sample := &snapshotv1.Sample{Path: filepath.Join(data, "file"), Length: 100, Sha256: sum[:]}
	runs[1].Snapshots[0].Samples = []*snapshotv1.Sample{sample}
	if compareSamples(ctx, r, runs[1], false) != nil {
		t.Error("the backup that was kept does not restore")
	}
	sample.Length++
	if !errors.Is(compareSamples(ctx, r, runs[1], false), restic.ErrSampleDiffers) {
		t.Error("a sample with another hash has passed")
	}
	sample.Path += ".tmp"
	if !errors.Is(compareSamples(ctx, r, runs[1], true), errNoSample) {
		t.Error("a backup has passed without any sample")
	}
}

func TestAnUploadEndsWithItsSession(t *testing.T) {
	s := openIn(t.TempDir(), "own", appendRights, 0)
	s.access = &snapshotv1.Access{}
	if err := s.stores.admitSession(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(s.stores.ServeRepository))
	defer server.Close()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	name := backend.Sum([]byte("late"))
	fmt.Fprintf(conn, "POST %sdata/%s HTTP/1.1\r\nHost: nas\r\n%s: %s\r\nContent-Length: 4\r\n\r\nla", member.RepositoryPath, name, member.TokenHeader, s.access.GetToken())
	await := func(requests int) {
		for {
			s.stores.mu.Lock()
			now := s.activeRequests
			s.stores.mu.Unlock()
			if now == requests {
				return
			}
			time.Sleep(time.Millisecond)
		}
	}
	await(1)
	s.stores.endSession(s)
	await(0)
	fmt.Fprint(conn, "te")
	if _, err := s.store.backend.Size(t.Context(), "own/data/"+name[:2]+"/"+name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file has arrived after its session: %v", err)
	}
}

func FuzzRequest(f *testing.F) {
	f.Fuzz(func(t *testing.T, path, byteRange string) {
		if o, ok := parseObject(path); ok && !filepath.IsLocal(o.path()) {
			t.Errorf("%q leads to %q", path, o.path())
		}
		if offset, length, ok := parseRange(byteRange); ok && (offset < 0 || length < 0) {
			t.Errorf("%q is %d bytes from %d", byteRange, length, offset)
		}
	})
}
