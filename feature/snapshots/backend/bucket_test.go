package backend

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/internal/testing/buckettest"
)

func TestFolderIsABackend(t *testing.T) {
	t.Parallel()
	folder := Folder(t.TempDir())
	testBackend(t, folder)
	if err := folder.Put(t.Context(), "wrong", strings.NewReader("a"), 1, Sum(nil)); !errors.Is(err, ErrHash) {
		t.Errorf("a wrong hash gives %v", err)
	}
}

func TestBucketIsABackend(t *testing.T) {
	t.Parallel()
	const key = buckettest.ID + ":" + buckettest.Secret
	address := buckettest.Bucket(t)
	open := func(address, credentials string) *Bucket {
		b, err := NewBucket(address, "", credentials)
		if err != nil {
			t.Fatal(err)
		}
		b.entriesPerPage = 2
		t.Cleanup(b.client.CloseIdleConnections)
		return b
	}
	t.Run("at the top", func(t *testing.T) { testBackend(t, open(address, key)) })
	// The files that the top has by now must not show here.
	t.Run("in a folder", func(t *testing.T) { testBackend(t, open(address+"/firm/site-1", key)) })

	for said, b := range map[string]*Bucket{
		"SignatureDoesNotMatch": open(address, key+"x"),
		"InvalidAccessKeyId":    open(address, "x"+key),
		"NoSuchBucket":          open(address+"-other", key),
	} {
		_, _, get := b.Get(t.Context(), "digits", 0, 0)
		_, files := b.Files(t.Context(), "repository")
		_, folders := b.Folders(t.Context())
		for i, err := range []error{get, files, folders, Write(t.Context(), b, "digits", []byte("forged")), b.Delete(t.Context(), "digits")} {
			if err == nil || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), said) || strings.Contains(err.Error(), buckettest.Secret) {
				t.Errorf("call %d gives %v, want %s", i, err, said)
			}
		}
	}
	// A file that seemed to be missing would make a store begin a new repository.
	if _, err := open(address, key+"x").Size(t.Context(), "digits"); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the size with a wrong key gives %v", err)
	}
	wantContent(t, open(address, key), "digits", digits)
}

const digits = "0123456789"

// testBackend holds an empty backend to the contract, and leaves the file digits in it.
func testBackend(t *testing.T, s Backend) {
	ctx := t.Context()
	write := func(name, content string) {
		t.Helper()
		if err := Write(ctx, s, name, []byte(content)); err != nil {
			t.Fatalf("write %s: %v", name, err)
		}
		wantContent(t, s, name, content)
	}
	wantMissing := func(name string) {
		t.Helper()
		_, _, get := s.Get(ctx, name, 0, 0)
		if _, size := s.Size(ctx, name); !errors.Is(get, fs.ErrNotExist) || !errors.Is(size, fs.ErrNotExist) {
			t.Errorf("%s should be missing: %v, %v", name, get, size)
		}
	}
	wantMissing("digits")
	if files, err := s.Files(ctx, "repository"); err != nil || len(files) > 0 {
		t.Errorf("a missing folder has %v, %v", files, err)
	}
	write("digits", "to be replaced")
	write("digits", digits)
	write("empty", "")
	write("pack", strings.Repeat(digits, 500_000))

	for _, c := range []struct {
		offset, length int64
		want           string
	}{{0, 1, "0"}, {3, 4, "3456"}, {7, 0, "789"}, {9, 1, "9"}, {8, 100, "89"}} {
		r, size, err := s.Get(ctx, "digits", c.offset, c.length)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		r.Close()
		if err != nil || string(got) != c.want || size != int64(len(c.want)) {
			t.Errorf("%d bytes from %d are %q of size %d, %v; want %q", c.length, c.offset, got, size, err, c.want)
		}
	}

	for _, name := range []string{"digits", "new"} {
		if err := s.Put(ctx, name, strings.NewReader("forged"), 6, Sum([]byte("honest"))); err == nil {
			t.Errorf("%s was written with a wrong hash", name)
		}
		if err := s.Put(ctx, name, io.LimitReader(strings.NewReader("honest"), 3), 6, Sum([]byte("honest"))); err == nil {
			t.Errorf("%s was written from half of its content", name)
		}
	}
	wantContent(t, s, "digits", digits)
	wantMissing("new")

	// Both listings are longer than two pages of a bucket.
	var wantFiles, gotFiles []string
	wantFolders := []string{"repository"}
	for n := range 5 {
		write(fmt.Sprintf("repository/data/%d/file-%d", n%2, n), digits[:n])
		write(fmt.Sprintf("repository-%d/config", n), digits)
		wantFiles = append(wantFiles, fmt.Sprintf("file-%d of %[1]d", n))
		wantFolders = append(wantFolders, fmt.Sprint("repository-", n))
	}
	files, err := s.Files(ctx, "repository")
	for _, f := range files {
		gotFiles = append(gotFiles, fmt.Sprintf("%s of %d", f.Name, f.Size))
		if time.Since(f.Modified).Abs() > time.Hour {
			t.Errorf("%s is of %s", f.Name, f.Modified)
		}
	}
	if diff := cmp.Diff(wantFiles, slices.Sorted(slices.Values(gotFiles))); err != nil || diff != "" {
		t.Errorf("files: %v\n%s", err, diff)
	}
	folders, err := s.Folders(ctx)
	folders = slices.DeleteFunc(folders, func(name string) bool { return name == IncomingFolder })
	if diff := cmp.Diff(wantFolders, slices.Sorted(slices.Values(folders))); err != nil || diff != "" {
		t.Errorf("folders: %v\n%s", err, diff)
	}

	for range 2 {
		if err := s.Delete(ctx, "pack"); err != nil {
			t.Errorf("delete: %v", err)
		}
		wantMissing("pack")
	}

	retired := []string{"retired/config", "retired/data/00/a", "retired/data/01/b"}
	for _, name := range append(retired, "retired-acme/config") {
		if err := Write(ctx, s, name, []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(s.DeleteFolder(ctx, "retired"), s.DeleteFolder(ctx, "retired")); err != nil {
		t.Errorf("delete a folder: %v", err)
	}
	for _, name := range retired {
		wantMissing(name)
	}
	wantContent(t, s, "retired-acme/config", "x")
}

func wantContent(t *testing.T, s Backend, name, want string) {
	t.Helper()
	got, err := Read(t.Context(), s, name, int64(len(want)))
	size, sizeErr := s.Size(t.Context(), name)
	if err = errors.Join(err, sizeErr); err != nil || !bytes.Equal(got, []byte(want)) || size != int64(len(want)) {
		t.Errorf("%s has %.20q and size %d, %v; want %.20q", name, got, size, err, want)
	}
}
