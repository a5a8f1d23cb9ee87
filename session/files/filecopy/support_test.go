package filecopy

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/internal/testing/waittest"
	"warren/session"
)

func check(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// create makes "folder/", "link->target" and files that contain their own path.
func create(t testing.TB, entries ...string) {
	t.Helper()
	for _, e := range entries {
		name, target, isLink := strings.Cut(e, "->")
		check(t, os.MkdirAll(filepath.Dir(name), 0o755))
		if isLink {
			check(t, os.Symlink(target, name))
		} else if !strings.HasSuffix(e, "/") {
			check(t, os.WriteFile(e, []byte(e), 0o644))
		}
	}
}

// snapshot describes everything below root: mode, time, and checksum or link target.
func snapshot(t testing.TB, root string) map[string]string {
	t.Helper()
	all := map[string]string{}
	check(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		check(t, err)
		what, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			b, err := os.ReadFile(path)
			check(t, err)
			what = fmt.Sprintf("%x", sha256.Sum256(b))
		}
		all[strings.TrimPrefix(path, root)] = fmt.Sprint(info.Mode(), " ", info.ModTime().UnixNano(), " ", what)
		return nil
	}))
	return all
}

func sameTrees(t *testing.T, want, got string) {
	t.Helper()
	if diff := cmp.Diff(snapshot(t, want), snapshot(t, got)); diff != "" {
		t.Errorf("-%s +%s\n%s", want, got, diff)
	}
}

// listing names what is below root, with a slash after folders and @ after links.
func listing(t testing.TB, root string) string {
	t.Helper()
	var names []string
	check(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && path != root {
			names = append(names, strings.TrimPrefix(path, root+"/")+map[fs.FileMode]string{fs.ModeDir: "/", fs.ModeSymlink: "@"}[e.Type()])
		}
		return err
	}))
	return strings.Join(names, " ")
}

// route says which ends are served over a connection.
type route struct{ from, to bool }

var (
	upload = route{to: true}
	routes = map[string]route{"upload": upload, "download": {from: true}, "relay": {true, true}}
)

// tap sees, and may change or refuse, what the sender writes.
type tap func(b []byte) error

type tapped struct {
	io.ReadWriteCloser
	tap tap
}

func (c tapped) Write(b []byte) (int, error) {
	if c.tap != nil {
		if err := c.tap(b); err != nil {
			return 0, err
		}
	}
	return c.ReadWriteCloser.Write(b)
}

// once calls f for the write that passes n bytes.
func once(n int, f tap) tap {
	return func(b []byte) error {
		if n -= len(b); n < 0 && n+len(b) >= 0 {
			return f(b)
		}
		return nil
	}
}

// attempt runs c and waits for its devices.
func (r route) attempt(t *testing.T, c *Copy, sent tap) (Result, error) {
	ctx := waittest.Context(t)
	var devices sync.WaitGroup
	defer devices.Wait()
	device := func(sent tap) io.ReadWriteCloser {
		near, far, err := session.ConnPair(ctx)
		check(t, err)
		devices.Go(func() { _, _ = Serve(ctx, tapped{far, sent}) })
		return near
	}
	switch {
	case !r.from:
		return c.Run(ctx, nil, tapped{device(nil), sent})
	case !r.to:
		return c.Run(ctx, device(sent), nil)
	}
	return c.Run(ctx, device(sent), device(nil))
}

// copies runs c to its end, and expects failures with exactly these causes.
func (r route) copies(t *testing.T, c *Copy, sent tap, want ...Cause) Result {
	t.Helper()
	result, err := r.attempt(t, c, sent)
	var got []Cause
	for _, f := range result.Failures {
		got = append(got, f.Cause)
	}
	if err != nil || !cmp.Equal(got, want) {
		t.Errorf("error %v, failures %+v; want causes %v", err, result.Failures, want)
	}
	return result
}

func recursive(source, target string) *Copy {
	return &Copy{Job: Job{Sources: []string{source}, Target: target, Recursive: true}}
}

func onEachRoute(t *testing.T, test func(*testing.T, route)) {
	for name, r := range routes {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			test(t, r)
		})
	}
}
