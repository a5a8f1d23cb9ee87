package update

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect/v2"

	jobv1 "warren/api/warren/job/v1"
)

func newStore(t *testing.T) *Store {
	t.Helper()
	return &Store{dir: filepath.Join(t.TempDir(), "updates"), freeSpace: func(string) int64 { return math.MaxInt64 }}
}

func describe(data []byte) Package {
	return Package{Sum: fmt.Sprintf("%x", sha256.Sum256(data)), Size: int64(len(data))}
}

func upload(t *testing.T, to *line, data []byte) error {
	t.Helper()
	return Upload(t.Context(), to, "", describe(data), bytes.NewReader(data), func(int64) {})
}

// line is the way to a store. It counts bytes, and breaks where it is told to.
type line struct {
	*Store
	moved   int
	down    func(offset int64) bool
	damages func(skip uint32) bool
}

var errDown = connect.NewError(connect.CodeUnavailable, "no controller answers")

func (l *line) Write(ctx context.Context, req *jobv1.WritePackageRequest) (*jobv1.WritePackageResponse, error) {
	if l.down != nil && l.down(req.GetOffset()) {
		return nil, errDown
	}
	l.moved += len(req.GetData())
	return l.Store.Write(ctx, req)
}

func (l *line) Read(ctx context.Context, req *jobv1.ReadPackageRequest) (*jobv1.ReadPackageResponse, error) {
	if l.down != nil && l.down(req.GetOffset()) {
		return nil, errDown
	}
	r, err := l.Store.Read(ctx, req)
	l.moved += len(r.GetData())
	if err == nil && l.damages != nil && l.damages(req.GetSkip()) {
		r.Data[0]++
	}
	return r, err
}

func TestTransfersResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, to := bytes.Repeat([]byte("warren"), PartSize/2+1), filepath.Join(t.TempDir(), "download")
		l := &line{Store: newStore(t)}
		for _, transfer := range []func() error{
			func() error { return upload(t, l, data) },
			func() error { return downloadPackage(t.Context(), l, describe(data), to) },
		} {
			l.moved, l.down = 0, func(offset int64) bool { return offset > PartSize }
			if err := transfer(); !errors.Is(err, errDown) {
				t.Fatalf("over a broken line: %v", err)
			}
			back := time.Now().Add(time.Second)
			l.down = func(int64) bool { return time.Now().Before(back) }
			must(t, errors.Join(transfer(), transfer()))
			if l.moved != len(data) {
				t.Errorf("%d bytes were moved for %d", l.moved, len(data))
			}
		}
		if got, _ := os.ReadFile(to); !bytes.Equal(got, data) {
			t.Error("the download differs")
		}
	})
}

func TestWrongHashes(t *testing.T) {
	data := []byte("a package")
	to := filepath.Join(t.TempDir(), "download")
	l := &line{Store: newStore(t)}
	p := describe(data)
	if err := Upload(t.Context(), l, "", p, strings.NewReader("a changed one"), func(int64) {}); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("an upload of other bytes: %v", err)
	}
	if err := downloadPackage(t.Context(), l, p, to); err == nil || !strings.Contains(err.Error(), "no controller has the package") {
		t.Errorf("a download after that: %v", err)
	}

	must(t, os.WriteFile(filepath.Join(l.dir, p.Sum), []byte("a forgery"), 0o600))
	if err := downloadPackage(t.Context(), l, p, to); err == nil || !strings.Contains(err.Error(), "SHA-256 that was signed") || fileExists(to) {
		t.Errorf("a download of other bytes: %v; kept: %t", err, fileExists(to))
	}
	must(t, upload(t, l, data)) // which mends the copy
	l.damages = func(skip uint32) bool { return skip == 0 }
	must(t, downloadPackage(t.Context(), l, p, to))
}

func TestStoreIsBounded(t *testing.T) {
	l := &line{Store: newStore(t)}
	path := func(i int) string { return filepath.Join(l.dir, describe(fmt.Append(nil, i)).Sum) }
	for i := range maxFiles + 2 {
		must(t, upload(t, l, fmt.Append(nil, i)))
		must(t, os.Chtimes(path(i), time.Time{}, time.Unix(int64(1000+i), 0)))
		must(t, upload(t, l, []byte("0"))) // which is thereby still in use
	}
	if all, _ := os.ReadDir(l.dir); len(all) != maxFiles || !fileExists(path(0)) || fileExists(path(2)) || !fileExists(path(3)) {
		t.Errorf("%d files are left, or not the newest", len(all))
	}
	l.freeSpace = func(string) int64 { return reservedSpace }
	if err := upload(t, l, []byte("more")); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("on a full disk: %v", err)
	}
	sum := describe(nil).Sum
	for _, req := range []*jobv1.WritePackageRequest{
		{Sha256: "../node.key", Size: 1}, {Sha256: sum}, {Sha256: sum, Size: maxPackageSize + 1}, {Sha256: sum, Size: 1, Data: []byte("ab")},
	} {
		if _, err := l.Write(t.Context(), req); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("%v: %v", req, err)
		}
	}
	if _, err := l.Read(t.Context(), &jobv1.ReadPackageRequest{Sha256: "../node.key"}); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("a path for a hash: %v", err)
	}
}
