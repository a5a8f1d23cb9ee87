package filecopy

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"testing"

	"golang.org/x/sys/windows"

	"warren/internal/testing/waittest"
)

func holds(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s has %.20q, %v; want %.20q", path, got, err, want)
	}
}

func TestNamesFromLinuxFailOneByOne(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "out/d/kept", "out/victim")
	s := script{}.enter("d").file("Makefile")
	for _, name := range []string{`..\victim`, `C:\victim`, "kept:stream", "kept::$DATA", "kept.", "kept ", ".. ", "NUL", "con.txt", "a?", "\xff", "makefile"} {
		s = s.offer(name).bare(frameDrop).link(name, "x").enter(name).offer("victim").bare(frameDrop).bare(frameLeave)
	}
	status, refused := s.link("share", `\\nas\share`).file("last").bare(frameLeave).bare(frameDone).play(t, Job{Sources: []string{"d"}, Target: "out", Recursive: true})
	entries, err := os.ReadDir("out/d")
	if refused || status.Files != 2 || status.Links != 0 || len(entries) != 3 {
		t.Errorf("refused %v, %+v, %v, %v", refused, status, entries, err)
	}
	holds(t, "out/victim", "out/victim")
	holds(t, "out/d/kept", "out/d/kept")
}

func TestOddPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "a/f")
	upload.copies(t, recursive("a/f", "NUL"), nil, Invalid)
	upload.copies(t, recursive("a/f", "g:stream"), nil, Invalid)
	upload.copies(t, recursive("a/f", `\\.\pipe\x`), nil, Invalid)
	upload.copies(t, recursive(`a\f`, "g"), nil, Invalid)
	upload.copies(t, recursive("a/none", "g"), nil, Missing)
	upload.copies(t, recursive("a/f", "none/g"), nil, Missing)
}

// keptOpen opens a file as a virus scanner may: nobody can replace it.
func keptOpen(t *testing.T, path string, share uint32) *os.File {
	h, err := windows.CreateFile(windows.StringToUTF16Ptr(path), windows.GENERIC_READ, share, nil, windows.OPEN_EXISTING, 0, 0)
	check(t, err)
	f := os.NewFile(uintptr(h), path)
	t.Cleanup(func() { f.Close() })
	return f
}

func TestFileThatAnotherProgramKeeps(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "new", "out/old")
	scanner := keptOpen(t, "out/old", windows.FILE_SHARE_READ)
	if got := upload.copies(t, recursive("new", "out/old"), nil, Other); got.Failed == 1 && got.Failures[0].Message[:9] != "is in use" {
		t.Errorf("%+v", got.Failures)
	}
	holds(t, "out/old", "out/old")

	done := make(chan struct{})
	go func() {
		defer close(done)
		upload.copies(t, recursive("new", "out/old"), nil)
	}()
	waittest.Until(t, "the copy waits", func() bool {
		_, err := os.Stat("out/" + hiddenName("old", "old"))
		return err == nil
	})
	scanner.Close()
	<-done
	holds(t, "out/old", "new")
}

func TestReadOnlyFileIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "first", "second")
	check(t, os.Chmod("first", 0o444))
	upload.copies(t, recursive("first", "copy"), nil)
	upload.copies(t, recursive("first", "copy"), nil)
	if f, err := os.OpenFile("copy", os.O_WRONLY, 0); err == nil {
		f.Close()
		t.Skip("Wine lets root write a read-only file")
	}
	upload.copies(t, recursive("second", "copy"), nil, Denied)
	holds(t, "copy", "first")
}

func fileIndex(t *testing.T, name string) uint32 {
	f, err := os.Open(name)
	check(t, err)
	defer f.Close()
	var info windows.ByHandleFileInformation
	check(t, windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info))
	return info.FileIndexLow
}

func TestReplacedFileKeepsItsAccessList(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "new", "private", "linked")
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	check(t, err)
	private, err := windows.SecurityDescriptorFromString("D:P(A;;FA;;;" + user.User.Sid.String() + ")")
	check(t, err)
	list, _, err := private.DACL()
	check(t, err, windows.SetNamedSecurityInfo("private", windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION|windows.PROTECTED_DACL_SECURITY_INFORMATION, nil, nil, list, nil))
	check(t, windows.SetFileAttributes(windows.StringToUTF16Ptr("private"), windows.FILE_ATTRIBUTE_HIDDEN), os.Link("linked", "other"))

	describe := func(name string) string {
		security, err := windows.GetNamedSecurityInfo(name, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
		check(t, err)
		attributes, err := windows.GetFileAttributes(windows.StringToUTF16Ptr(name))
		check(t, err)
		return fmt.Sprint(security, attributes&windows.FILE_ATTRIBUTE_HIDDEN)
	}
	for _, name := range []string{"private", "linked"} {
		before, id := describe(name), fileIndex(t, name)
		upload.copies(t, recursive("new", name), nil)
		if inPlace := fileIndex(t, name) == id; inPlace != (name == "linked") {
			t.Errorf("%s: written in place: %v", name, inPlace)
		}
		holds(t, name, "new")
		if after := describe(name); after != before {
			t.Errorf("%s had %s, and has %s", name, before, after)
		}
	}
	holds(t, "other", "new")
	if got, want := describe("private"), describe("new"); got == want {
		t.Errorf("the private file is like any other: %s", got)
	}
}

func TestResumes(t *testing.T) {
	onEachRoute(t, func(t *testing.T, r route) {
		create(t, "src/")
		check(t, os.WriteFile("src/big", noise(4*blockSize), 0o644))
		cut := once(3*blockSize, func([]byte) error {
			waittest.Until(t, "the data has arrived", func() bool {
				info, err := os.Stat("dst/" + hiddenName("big", "big"))
				return err == nil && info.Size() >= 2*blockSize
			})
			return io.ErrClosedPipe
		})
		if _, err := r.attempt(t, recursive("src", "dst"), cut); err == nil {
			t.Fatal("the cut went unnoticed")
		}
		if got := r.copies(t, recursive("src", "dst"), nil); got.Reused != 2*blockSize {
			t.Errorf("reused %d bytes", got.Reused)
		}
		sameTrees(t, "src/big", "dst/big")
		if got := listing(t, "dst"); got != `dst\big` {
			t.Errorf("dst has %q", got)
		}
	})
}

func TestPlantedPartialIsNotWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	check(t, os.WriteFile("src", noise(2*blockSize), 0o644), os.WriteFile("victim", noise(blockSize), 0o644), os.Link("victim", hiddenName("dst", "dst")))
	upload.copies(t, recursive("src", "dst"), nil)
	sameTrees(t, "src", "dst")
	holds(t, "victim", string(noise(blockSize)))
}

func TestNothingArrivesWritableForAll(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "d/f")
	for path, want := range map[string]fs.FileMode{"d": 0o755, "d/f": 0o644} {
		info, err := os.Lstat(path)
		check(t, err)
		if got := attributesOf(info).mode; got != want {
			t.Errorf("%s is sent as %v", path, got)
		}
	}
}

func TestFullDiskEndsTheAttempt(t *testing.T) {
	if f := failureOf("f", &fs.PathError{Op: "write", Path: "f", Err: windows.ERROR_DISK_FULL}); f.Cause != Full || f.Message != "no space left on device" {
		t.Errorf("%+v", f)
	}
}

// A placeholder needs a sync engine, so this asks Windows how it would show one.
func TestPlaceholdersLookOrdinary(t *testing.T) {
	set := windows.NewLazySystemDLL("ntdll.dll").NewProc("RtlSetProcessPlaceholderCompatibilityMode")
	if err := set.Find(); err != nil {
		t.Skip("this Windows has no placeholders")
	}
	const disguised, exposed = 1, 2
	_, _, _ = set.Call(exposed)
	t.Chdir(t.TempDir())
	create(t, "f")
	upload.copies(t, recursive("f", "g"), nil)
	if was, _, _ := set.Call(disguised); int8(was) != disguised {
		t.Errorf("the copy ran in mode %d", int8(was))
	}
}

func TestLinkToItselfIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "out/app.conf")
	status, _ := script{}.link("app.conf", "APP.conf").bare(frameDone).play(t, Job{Sources: []string{"app.conf"}, Target: "out"})
	holds(t, "out/app.conf", "out/app.conf")
	if status.Links != 0 {
		t.Errorf("%+v", status)
	}
}
