package files

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pkg/sftp"

	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/files/filecopy"
	"warren/session/sessiontest"
)

func TestMain(m *testing.M) {
	if code, ours := RunHelper(os.Args); ours {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

func ownRequest(t *testing.T, payload []byte) (*Kind, session.Request) {
	me, err := user.Current()
	self, selfErr := os.Executable()
	check(t, err, selfErr)
	return New(Config{Helper: []string{self, "warren"}}), session.Request{Verb: Verb, OSUser: me.Username, Payload: payload}
}

func TestContract(t *testing.T) {
	k, request := ownRequest(t, SFTPRequest())
	sessiontest.Run(t, sessiontest.Factory{
		Kind: func() session.Kind { return k }, TCP: true, Request: request, Lasting: request, Senseless: [][]byte{nil, []byte("copy1")},
		Exchange: statOverSFTP,
	})
}

// open gives the connection that a session's protocol runs on, and what ends the
// session and gives its summary.
func open(t *testing.T, payload []byte) (io.ReadWriteCloser, func() string) {
	k, r := ownRequest(t, payload)
	ctx := waittest.Context(t)
	technician, device, _ := sessiontest.Pipe()
	connect, accept := sessiontest.Connections()
	var summary string
	r.Accept, r.Summary = accept, func(s string) { summary = s }
	var served sync.WaitGroup
	served.Go(func() {
		defer device.Close()
		if err := k.Serve(ctx, device, r); err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	end := func() string {
		technician.Close()
		served.Wait()
		return summary
	}
	t.Cleanup(func() { end() })
	if string(payload) == protocolSFTP {
		return session.Bytes(ctx, technician), end
	}
	side, err := connect(ctx, nil)
	check(t, err)
	return side, end
}

func TestCopyThereAndBack(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir())
	deep := strings.Repeat("/a folder with Umläute and a long name", 9)
	data := []byte(strings.Repeat("line\r\n\x1a\x00", 500_000))
	modified := time.Unix(1_700_000_000, 0)
	check(t, os.MkdirAll(dir+"/src"+deep, 0o755), os.WriteFile(dir+"/src"+deep+"/f", data, 0o644), os.Chtimes(dir+"/src"+deep+"/f", modified, modified))
	up := filecopy.Copy{Job: filecopy.Job{Sources: []string{dir + "/src"}, Target: filepath.FromSlash(dir + "/there"), Recursive: true}}
	side, end := open(t, CopyRequest(session.NewID()))
	result, err := up.Run(t.Context(), nil, side)
	if summary := end(); err != nil || result.Failed > 0 || summary != "copy ended; files received: 1, bytes: 4000000" {
		t.Fatalf("%+v, %v, %q", result, err, summary)
	}
	down := filecopy.Copy{Job: filecopy.Job{Sources: []string{"/" + dir + "/the*"}, Target: dir + "/back", Recursive: true}}
	side, end = open(t, CopyRequest(session.NewID()))
	result, err = down.Run(t.Context(), side, nil)
	if summary := end(); err != nil || result.Failed > 0 || !strings.Contains(summary, "sent: 1") {
		t.Fatalf("%+v, %v, %q", result, err, summary)
	}
	got, err := os.ReadFile(dir + "/back" + deep + "/f")
	info, statErr := os.Stat(dir + "/back" + deep + "/f")
	check(t, err, statErr)
	if !slices.Equal(got, data) || !info.ModTime().Equal(modified) {
		t.Errorf("%d bytes of %v", len(got), info.ModTime())
	}
}

func TestSFTPOnDrives(t *testing.T) {
	conn, _ := open(t, SFTPRequest())
	c, err := sftp.NewClientPipe(conn, conn)
	check(t, err)
	defer c.Close()
	put := func(name, text string) error {
		f, err := c.Create(name)
		if err != nil {
			return err
		}
		_, err = f.Write([]byte(text))
		return errors.Join(err, f.Close())
	}
	dir := "/" + filepath.ToSlash(t.TempDir())
	home, err := c.Getwd()
	drives, listErr := c.ReadDir("/")
	above, realErr := c.RealPath(dir[:3] + "/..")
	check(t, err, listErr, realErr)
	if home[0] != '/' || home[2] != ':' || above != "/" || !slices.ContainsFunc(drives, func(d fs.FileInfo) bool { return d.IsDir() && d.Name() == dir[1:3] }) {
		t.Errorf("home %q, above a drive %q, drives %v", home, above, drives)
	}
	if _, err := c.ReadDir(dir[:3]); err != nil {
		t.Error(err)
	}

	deep := dir + strings.Repeat("/a folder with Umläute and a long name", 9)
	check(t, c.MkdirAll(deep), put(deep+"/a", "new"), put(deep[1:]+"/b", "old"), c.PosixRename(deep+"/a", deep+"/b"), c.Rename(deep+"/b", deep+"/c"))
	if got, err := os.ReadFile(deep[1:] + "/c"); string(got) != "new" {
		t.Errorf("%q, %v", got, err)
	}
	for _, name := range []string{`..\escaped`, "c:stream", "c.", "NUL", "C:/escaped"} {
		if err := put(deep+"/"+name, "x"); err == nil || !strings.Contains(err.Error(), "rename it") {
			t.Errorf("%q: %v", name, err)
		}
	}
	for _, folder := range []string{deep, path.Dir(deep)} {
		if all, err := c.ReadDir(folder); len(all) != 1 || all[0].Mode()&0o022 != 0 {
			t.Errorf("%v, %v", all, err)
		}
	}
	if put(deep+"/c/", "x") == nil || put(deep+"/new/", "x") == nil {
		t.Error("a path that ends in a slash was taken for a file")
	}
	log, err := c.OpenFile(deep+"/c", os.O_WRONLY|os.O_APPEND)
	check(t, err)
	_, err = log.WriteAt([]byte("er"), 0)
	check(t, err, log.Sync(), log.Close())
	if got, err := os.ReadFile(deep[1:] + "/c"); string(got) != "newer" {
		t.Errorf("appending gave %q, %v", got, err)
	}
	if _, err := c.Stat(dir + "/no/such"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing folder: %v", err)
	}
	if err := c.Chown(deep+"/c", 0, 0); !errors.Is(err, fs.ErrPermission) { // so the console's editor writes in place
		t.Errorf("chown: %v", err)
	}
	if space, err := c.StatVFS(dir); err != nil || space.TotalSpace() == 0 {
		t.Errorf("%+v, %v", space, err)
	}
	check(t, c.Remove(deep+"/c"), c.RemoveDirectory(deep))
}
