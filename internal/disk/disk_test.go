package disk

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantOnly checks a file, and that nothing else lies in its folder.
func wantOnly(t *testing.T, path, text string, mode fs.FileMode) {
	t.Helper()
	got, err := os.ReadFile(path)
	must(t, err)
	info, err := os.Stat(path)
	must(t, err)
	all, err := os.ReadDir(filepath.Dir(path))
	must(t, err)
	if string(got) != text || len(all) != 1 || runtime.GOOS != "windows" && info.Mode() != mode {
		t.Errorf("%q with mode %v among %v, want only %q with mode %v", got, info.Mode(), all, text, mode)
	}
}

func TestReplaceIsAllOrNothing(t *testing.T) {
	for _, sync := range []Sync{NoSync, SyncFile, SyncFileAndDir} {
		path := filepath.Join(t.TempDir(), "state")
		must(t, os.WriteFile(path+TempSuffix, []byte("left by a crash"), 0o600))
		must(t, Replace(path, []byte("old"), 0o600, sync))
		wantOnly(t, path, "old", 0o600)

		broken := errors.New("broken")
		err := ReplaceFunc(path, 0o600, sync, func(f *os.File) error {
			_, err := f.WriteString("half")
			return errors.Join(err, broken)
		})
		if !errors.Is(err, broken) {
			t.Errorf("the error of fill became %v", err)
		}
		wantOnly(t, path, "old", 0o600)

		must(t, Replace(path, []byte("new"), 0o600, sync))
		wantOnly(t, path, "new", 0o600)
	}
}

func TestOnlySaveCreatesTheFolder(t *testing.T) {
	path := filepath.Join(t.TempDir(), "folder", "state")
	for _, err := range []error{Replace(path, nil, 0o600, SyncFile), Append(path, nil)} {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("without a folder: %v", err)
		}
	}
	must(t, Save(path, []byte("one")))
	must(t, Append(path, []byte(" two")))
	wantOnly(t, path, "one two", 0o600)
}

func TestPublishSetsTheModeAndLeavesNoTemporaryFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config")
	must(t, Publish(path, []byte("first"), 0o666, os.Link))
	if err := Publish(path, []byte("second"), 0o600, os.Link); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a link over a file: %v", err)
	}
	wantOnly(t, path, "first", 0o666)
	must(t, Publish(path, []byte("third"), 0o640, Rename))
	wantOnly(t, path, "third", 0o640)
}

func TestReplaceProgramKeepsTheOldOneAside(t *testing.T) {
	program, fresh := filepath.Join(t.TempDir(), "warren.exe"), filepath.Join(t.TempDir(), "fresh")
	for _, text := range []string{"first", "second"} {
		must(t, Save(fresh, []byte(text)))
		must(t, ReplaceProgram(fresh, program))
	}
	if err := ReplaceProgram(fresh, program); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a new program: %v", err)
	}
	if aside, _ := filepath.Glob(program + ".*.old"); len(aside) != 1 {
		t.Errorf("aside are %v, want the first program", aside)
	}
	RemoveAside(program)
	wantOnly(t, program, "second", 0o600)
}

func TestLockKeepsOthersOutUntilUnlock(t *testing.T) {
	for _, at := range []LockByte{FirstByte, FarByte} {
		path := filepath.Join(t.TempDir(), "lock")
		must(t, Save(path, []byte("42")))
		first, err := os.Open(path)
		must(t, err)
		second, err := os.Open(path)
		must(t, err)
		must(t, Lock(first, at))
		if err := Lock(second, at); !errors.Is(err, ErrLocked) || TryLock(second, at) {
			t.Errorf("a second lock at %d: %v", at, err)
		}
		if at == FarByte {
			wantOnly(t, path, "42", 0o600)
		}
		Unlock(first)
		if !TryLock(second, at) {
			t.Errorf("the lock at %d outlived Unlock", at)
		}
		Unlock(second)
	}
}

func TestSpaceIsUnlimitedWhereUnknown(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if free, size := Space(dir); free <= 0 || free > size {
		t.Errorf("%d of %d bytes are free", free, size)
	}
	if free, size := Space(filepath.Join(dir, "not", "there")); free != math.MaxInt64 || size != 0 {
		t.Errorf("a folder that is not there has %d of %d bytes free", free, size)
	}
}
