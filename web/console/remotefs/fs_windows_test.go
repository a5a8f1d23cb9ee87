package remotefs

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"warren/session/files/sftpserver"
)

func TestPanelOnWindows(t *testing.T) {
	home := t.TempDir()
	near, far := net.Pipe()
	var served sync.WaitGroup
	served.Go(func() { _, _ = sftpserver.Serve(far, home) })
	defer served.Wait()
	f, err := New(near)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	upload := func(p Path, text string) error {
		temp, err := f.Create(p, true)
		if err != nil {
			return err
		}
		return errors.Join(f.Write(temp, 0, []byte(text)), f.Commit(temp, int64(len(text))))
	}
	dir := f.Home().child("Übung 1")
	if err := errors.Join(
		f.Mkdir(dir, false), upload(dir.child("a"), "first"), upload(dir.child("a"), "second"),
		f.Rename(dir.child("a"), dir.child("b")), f.Save(dir.child("b"), []byte("3\r\n"), ""),
	); err != nil {
		t.Fatal(err)
	}
	if err := upload(dir.child(`..\escaped`), "x"); err == nil {
		t.Error("a name with a backslash was taken")
	}
	got, _ := os.ReadFile(filepath.Join(home, "Übung 1", "b"))
	if all, err := f.List(t.Context(), dir); len(all) != 1 || string(got) != "3\r\n" {
		t.Errorf("%q among %v, %v", got, all, err)
	}
	if drives, err := f.List(t.Context(), "/"); len(drives) == 0 || drives[0].Kind != "folder" {
		t.Errorf("%v, %v", drives, err)
	}
	err = f.Remove(t.Context(), []Path{dir})
	if left, _ := os.ReadDir(home); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}
