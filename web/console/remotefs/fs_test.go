//go:build linux

package remotefs

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"warren/internal/testing/needtest"
	"warren/node/fault"
	"warren/session/files/sftpserver"
)

func send(f *FS, p Path, content string, replace bool) error {
	temp, err := f.Create(p, replace)
	if err != nil {
		return err
	}
	if err := f.Write(temp, 0, []byte(content)); err != nil {
		f.Abort(temp)
		return err
	}
	return f.Commit(temp, int64(len(content)))
}

func stat(t *testing.T, p Path) (st syscall.Stat_t) {
	t.Helper()
	must(t, syscall.Lstat(string(p), &st))
	return st
}

func TestOddNames(t *testing.T) {
	f, home := device(t, nil)
	for _, name := range []string{"a\nb", "caf\xe9", `"'<b>`, "-rf", "100%41", `a\b`, "\u202etxt.exe", strings.Repeat("x", 255)} {
		must(t, send(f, home.child(name), "abc", false))
		entries, err := f.List(t.Context(), home)
		if err != nil || len(entries) != 1 || entries[0].Name != Path(name) || entries[0].Size != 3 {
			t.Fatalf("%q: %+v, %v", name, entries, err)
		}
		must(t, f.Remove(t.Context(), []Path{home.child(name)}))
	}
}

func TestUploadAppearsOnlyWhenComplete(t *testing.T) {
	f, home := device(t, nil)
	begin := func(name string) Path {
		temp, err := f.Create(home.child(name), false)
		must(t, err)
		must(t, f.Write(temp, 2, []byte("cd")))
		return temp
	}
	whole := begin("whole")
	must(t, f.Write(whole, 0, []byte("ab")))
	wantFolder(t, home, map[string]string{whole.base(): "abcd"})
	must(t, f.Commit(whole, 4))
	if f.Commit(begin("with a hole"), 4) == nil {
		t.Error("committed half a file")
	}
	f.Abort(begin("cancelled"))
	late := begin("late")
	must(t, f.Write(late, 0, []byte("ab")))
	put(t, home+"/late", "theirs")
	wantCode(t, f.Commit(late, 4), fault.FileExists)
	for range maxUploads {
		begin("abandoned")
	}
	wantCode(t, send(f, home+"/more", "", false), fault.TooManyRequests)
	must(t, f.Close())
	wantFolder(t, home, map[string]string{"whole": "abcd", "late": "theirs"})
}

func TestReplacementIsNeverMoreReadable(t *testing.T) {
	f, home := device(t, nil)
	p := put(t, home+"/key", "old")
	must(t, syscall.Chmod(string(p), 0o750))
	wantCode(t, send(f, p, "new", false), fault.FileExists)
	temp, err := f.Create(p, true)
	must(t, err)
	if mode := stat(t, temp).Mode & 0o7777; mode != 0o600 {
		t.Errorf("created with mode %o", mode)
	}
	must(t, f.Commit(temp, 0))
	if st := stat(t, p); st.Mode&0o7777 != 0o750 || st.Size != 0 {
		t.Errorf("replaced with mode %o, size %d", st.Mode, st.Size)
	}
}

func TestLinksAreNotFollowed(t *testing.T) {
	f, home := device(t, nil)
	put(t, home+"/outside/kept", "kept")
	must(t, f.Mkdir(home+"/in", false))
	must(t, os.Symlink("../outside/kept", string(home+"/in/file")))
	must(t, os.Symlink("../outside", string(home+"/in/dir")))
	entries, err := f.List(t.Context(), home+"/in")
	if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Name == "dir" && e.Kind == "folder" && e.Link == "../outside" }) {
		t.Errorf("listed %+v, %v", entries, err)
	}
	must(t, send(f, home+"/in/file", "new", true))
	wantCode(t, send(f, home+"/in/dir", "new", true), fault.NotAFile)
	wantCode(t, f.Mkdir(home+"/in/dir", true), fault.FileExists)
	if f.Remove(t.Context(), []Path{home + "/in/dir/"}) == nil {
		t.Error("removed a path that ends in a slash")
	}
	must(t, f.Remove(t.Context(), []Path{home + "/in"}))
	wantFolder(t, home, map[string]string{"outside": ""})
	wantFolder(t, home+"/outside", map[string]string{"kept": "kept"})
}

func TestRefusals(t *testing.T) {
	f, home := device(t, nil)
	a, b := put(t, home+"/a", "a"), put(t, home+"/b", strings.Repeat("b", MaxEdit+1))
	must(t, syscall.Mkfifo(string(home+"/fifo"), 0o600))
	wantCode(t, f.Rename(a, b), fault.FileExists)
	wantCode(t, f.Rename(home+"/none", home+"/c"), fault.FileMissing)
	wantCode(t, f.Mkdir(home, false), fault.FileExists)
	must(t, f.Mkdir(home, true))
	if err := send(f, home+"/typo/a", "", false); err == nil || !strings.Contains(err.Error(), `"typo" does not exist`) {
		t.Errorf("into a missing folder: %v", err)
	}
	wantCode(t, send(f, home+"/fifo", "", true), fault.NotAFile)
	wantCode(t, send(f, home.child(strings.Repeat("x", 256)), "", true), fault.FileFailed)
	wantCode(t, f.Save(a, make([]byte, MaxEdit+1), ""), fault.FileTooLarge)
	for p, code := range map[Path]fault.Code{b: fault.FileTooLarge, home + "/fifo": fault.NotAFile, home + "/none": fault.FileMissing} {
		_, err := f.Load(p)
		wantCode(t, err, code)
	}
}

func TestEdit(t *testing.T) {
	for name, answer := range map[string]fake{
		"by rename": nil,
		"in place": func(kind byte, request []byte) []byte {
			if kind == packetOpen && strings.Contains(string(request), sftpserver.PrivateSuffix) {
				return status(3, "permission denied")
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, home := device(t, answer)
			p, link := put(t, home+"/conf", "one"), home+"/link"
			must(t, os.Symlink("conf", string(link)))
			must(t, os.Chmod(string(p), 0o640))
			if os.Getuid() == 0 {
				must(t, os.Chown(string(p), 4711, 4712))
			}
			loaded, err := f.Load(link)
			must(t, err)
			put(t, p, "two")
			wantCode(t, f.Save(link, []byte("mine"), loaded.Version), fault.FileChanged)
			for _, text := range []string{strings.Repeat("x", MaxEdit), "short", ""} {
				old := stat(t, p)
				loaded, err := f.Load(link)
				must(t, err)
				must(t, f.Save(link, []byte(text), loaded.Version))
				wantFolder(t, home, map[string]string{"conf": text, "link": text})
				if st := stat(t, p); st.Mode != old.Mode || st.Uid != old.Uid || st.Gid != old.Gid || (st.Ino == old.Ino) != (answer != nil) {
					t.Errorf("was %+v, is %+v", old, st)
				}
			}
		})
	}
}

// clerkACL is user::rw-, user:4003:rw-, group::---, mask::rw-, other::---.
const clerkACL = "\x02\x00\x00\x00\x01\x00\x06\x00\xff\xff\xff\xff\x02\x00\x06\x00\xa3\x0f\x00\x00\x04\x00\x00\x00\xff\xff\xff\xff" +
	"\x10\x00\x06\x00\xff\xff\xff\xff\x20\x00\x00\x00\xff\xff\xff\xff"

func TestReplacedFileKeepsItsAttributes(t *testing.T) {
	attribute := func(p Path, name string) string {
		value := make([]byte, 100)
		n, _ := syscall.Getxattr(string(p), name, value)
		return string(value[:max(n, 0)])
	}
	for _, canReplace := range []bool{true, false} {
		f, home := device(t, nil)
		f.conn.canReplace.Store(canReplace)
		listed := put(t, home+"/listed", "old")
		plain := put(t, home+"/plain", "old")
		linked := put(t, home+"/linked", "old")
		must(t, syscall.Setxattr(string(listed), "system.posix_acl_access", []byte(clerkACL), 0))
		must(t, syscall.Setxattr(string(listed), "user.origin", []byte("here"), 0))
		must(t, syscall.Setxattr(string(home), "system.posix_acl_default", []byte(clerkACL), 0))
		must(t, os.Link(string(linked), string(home+"/other")))

		for text, replace := range map[string]func(Path, string) error{
			"uploaded": func(p Path, text string) error { return send(f, p, text, true) },
			"ed":       func(p Path, text string) error { return f.Save(p, []byte(text), "") },
		} {
			for _, p := range []Path{listed, plain, linked} {
				must(t, replace(p, text))
			}
			wantFolder(t, home, map[string]string{"listed": text, "plain": text, "linked": text, "other": text})
			if attribute(listed, "system.posix_acl_access") != clerkACL || attribute(listed, "user.origin") != "here" {
				t.Errorf("%s: the file has lost its ACL or its attribute", text)
			}
			if attribute(plain, "system.posix_acl_access") != "" || stat(t, plain).Mode&0o777 != 0o644 {
				t.Errorf("%s: the file has inherited its folder's ACL", text)
			}
		}
	}
}

func TestUploadOverALink(t *testing.T) {
	f, home := device(t, nil)
	must(t, os.Chmod(string(put(t, home+"/real.conf", "old")), 0o600))
	must(t, os.Symlink("real.conf", string(home+"/link.conf")))
	if said := fault.Of(send(f, home+"/link.conf", "new", false)).Said; said.Code != fault.FileExists || !slices.Contains(said.Args, "real.conf") {
		t.Errorf("the refusal does not name the link's target: %+v", said)
	}

	must(t, send(f, home+"/link.conf", "new", true))
	wantFolder(t, home, map[string]string{"link.conf": "new", "real.conf": "old"})
	if mode := stat(t, home+"/link.conf").Mode & 0o777; mode != 0o600 {
		t.Errorf("the file has the mode %o", mode)
	}
}

func TestEditOfAFileThatWasMovedAway(t *testing.T) {
	f, home := device(t, nil)
	p := put(t, home+"/conf", "old")
	must(t, os.Chmod(string(p), 0o640))
	must(t, os.Symlink("conf", string(home+"/link")))
	if os.Getuid() == 0 {
		must(t, os.Chown(string(p), 4711, 4712))
	}
	loaded, err := f.Load(home + "/link")
	must(t, err)
	must(t, f.Rename(p, home+"/moved"))

	wantCode(t, f.Save(home+"/link", []byte("mine"), loaded.Version), fault.FileMissing)
	must(t, f.Recreate(home+"/link", []byte("mine"), loaded.Access))
	wantCode(t, f.Recreate(p, []byte("again"), loaded.Access), fault.FileExists)
	wantFolder(t, home, map[string]string{"conf": "mine", "link": "mine", "moved": "old"})
	if got, want := stat(t, p), stat(t, home+"/moved"); got.Mode != want.Mode || got.Uid != want.Uid || got.Gid != want.Gid {
		t.Errorf("was %+v, is %+v", want, got)
	}
}

func TestFullDiskKeepsTheOldFile(t *testing.T) {
	full := status(4, `write /a: "b": no space left on device`)
	for _, answers := range []map[byte][]byte{{packetWrite: full}, {packetWrite: full, packetFsetstat: status(3, "")}} {
		f, home := device(t, always(answers))
		p := put(t, home+"/a", "old")
		wantCode(t, send(f, p, "longer", true), fault.DiskFull)
		wantCode(t, f.Save(p, []byte("longer"), ""), fault.DiskFull)
		wantFolder(t, home, map[string]string{"a": "old"})
	}
}

func TestEndlessFolder(t *testing.T) {
	for _, batch := range [][]string{slices.Repeat([]string{"a"}, 10_000), {strings.Repeat("a", 250_000)}} {
		f, home := device(t, always(map[byte][]byte{packetReaddir: names(syscall.S_IFREG, batch...)}))
		_, err := f.List(t.Context(), home)
		wantCode(t, err, fault.TooManyFiles)
		must(t, f.Mkdir(home+"/still connected", false))
	}
}

func TestOKInPlaceOfAnAnswer(t *testing.T) {
	for _, kind := range []byte{packetOpen, packetLstat} {
		f, home := device(t, always(map[byte][]byte{kind: status(0, "")}))
		p := put(t, home+"/a", "a")
		wantCode(t, send(f, p, "b", true), fault.FileFailed)
		wantCode(t, f.Save(p, nil, ""), fault.FileFailed)
		_, _, err := fetch(t, f, p)
		wantCode(t, err, fault.FileFailed)
	}
}

func TestUploadOverAnUnwritableFile(t *testing.T) {
	needtest.Root(t)
	f, home := device(t, func(kind byte, request []byte) []byte {
		if kind == packetOpen && strings.Contains(string(request), "locked") {
			return status(3, "permission denied")
		}
		return nil
	})
	p := put(t, home.child("locked"), "old")
	must(t, send(f, p, "own", true))
	must(t, os.Chmod(string(p), 0o444))
	wantCode(t, send(f, p, "new", true), fault.FileDenied)
	wantCode(t, f.Save(p, []byte("new"), ""), fault.FileDenied)
	must(t, os.Chmod(string(p), 0o644))
	must(t, os.Chown(string(p), 54321, 54321))
	wantCode(t, send(f, p, "new", true), fault.FileDenied)
	wantFolder(t, home, map[string]string{"locked": "own"})
}
