package filecopy

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/files/winfs"
)

const (
	// hasModes is false, because a mode only tells whether a file is read-only.
	hasModes = false
	// noFollow is not FILE_FLAG_OPEN_REPARSE_POINT, which would also bypass the driver that
	// supplies the contents of a cloud placeholder or a deduplicated file. openRegular detects
	// links instead.
	noFollow = 0
	noBlock  = 0
)

var (
	errBackslash  = causeError{Invalid, "write a path without a drive letter with / between its folders"}
	errWholeDrive = causeError{Invalid, "a drive has no name to arrive under; for its contents end the path with /."}
	errOtherCase  = causeError{InTheWay, "differs only in case from a name before it, and Windows would overwrite that; rename it"}
	errShortName  = causeError{InTheWay, "is Windows' short name for another file there; rename it"}
	errRemoteLink = causeError{Invalid, "is a link to another machine or to a device"}
)

// On Windows a copy preserves neither holes nor the times of links. A FileInfo has no owner here,
// so isPrivate checks the open file instead.

func isSparse(fs.FileInfo) bool               { return false }
func isOwnedByUser(fs.FileInfo) bool          { return true }
func hasOneLink(fs.FileInfo) bool             { return true }
func nextData(_ *os.File, offset int64) int64 { return offset }
func setLinkTime(folder, string, time.Time)   {}
func checkWriteErrors(*os.File) error         { return nil }
func modeOf(info fs.FileInfo) fs.FileMode     { return winfs.Mode(info.Mode()) }
func retryWhileInUse(f func() error) error    { return winfs.Patiently(f) }

// linkedTo never resolves a link, because it may lead to another machine. Windows itself refuses to
// replace a link to a folder with a file.
func linkedTo(folder, string, fs.FileInfo) fs.FileInfo { return nil }

func classesShutOut(entry, *os.File) fs.FileMode { return 0 }

// sourcePath converts a source path to its Windows form. It refuses backslashes, because the
// receiver expects the name after the last forward slash.
func sourcePath(path string) (string, error) {
	if strings.Contains(path, `\`) {
		return "", errBackslash
	}

	path, err := winfs.Path(path)
	if len(path) == len("C:/") && winfs.HasDrive(path) {
		err = errWholeDrive
	}
	return path, err
}

func targetPath(path string) (string, error) { return winfs.Path(filepath.ToSlash(path)) }

func linkTarget(target string) (string, error) {
	target = filepath.FromSlash(target)
	if strings.HasPrefix(target, `\\`) || strings.HasPrefix(target, `\??\`) { // merely reading such a link logs in there
		return "", errRemoteLink
	}
	return target, nil
}

func portableError(err error) error {
	if bad, ok := errors.AsType[winfs.NameError](err); ok {
		return causeError{Invalid, bad.Error()}
	}
	return winfs.Portable(err)
}

// seenNames holds the names that have been copied into a folder, keyed by their upper-case form.
type seenNames map[string]string

// checkAndAdd records a name. It refuses a name that Windows does not allow, or would take for
// another file in dir, by case or as a short name.
func (s *seenNames) checkAndAdd(dir folder, name string) error {
	if err := winfs.CheckName(name); err != nil {
		return err
	}

	upper := strings.ToUpper(name)
	if earlier, ok := (*s)[upper]; ok && earlier != name {
		return errOtherCase
	}

	if strings.Contains(name, "~") {
		var found windows.Win32finddata
		if h, err := windows.FindFirstFile(windows.StringToUTF16Ptr(displayPath(dir, name)), &found); err == nil {
			_ = windows.FindClose(h)
			if !strings.EqualFold(windows.UTF16ToString(found.FileName[:]), name) {
				return errShortName
			}
		}
	}

	if *s == nil {
		*s = seenNames{}
	}
	(*s)[upper] = name
	return nil
}

// isPrivate reports whether f has only one hard link, and has the owner that this process gives to
// new files.
func isPrivate(f *os.File, _ fs.FileInfo) bool {
	h := windows.Handle(f.Fd())
	var info windows.ByHandleFileInformation
	if windows.GetFileInformationByHandle(h, &info) != nil || info.NumberOfLinks > 1 {
		return false
	}

	descriptor, err := windows.GetSecurityInfo(h, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return false
	}
	owner, _, _ := descriptor.Owner()
	if owner == nil || owner.IsWellKnown(windows.WinWorldSid) { // FAT has no owners
		return true
	}

	// Both TOKEN_USER and TOKEN_OWNER begin with a pointer to the SID, which follows.
	// Compare with this process's user, and with its default owner.
	for _, class := range []uint32{windows.TokenUser, windows.TokenOwner} {
		var tokenInfo struct {
			sid *windows.SID
			_   [128]byte
		}
		var n uint32
		err := windows.GetTokenInformation(windows.GetCurrentProcessToken(), class, (*byte)(unsafe.Pointer(&tokenInfo)), uint32(unsafe.Sizeof(tokenInfo)), &n)
		if err == nil && owner.Equals(tokenInfo.sid) {
			return true
		}
	}
	return false
}

func setTime(dir folder, name string, f *os.File, modified time.Time) error {
	if winfs.SetTimes(f, time.Time{}, modified) == nil {
		return nil
	}
	return dir.Chtimes(name, time.Time{}, modified) // f is open for reading
}

func (p *partialFile) renameTo(final string) error {
	if _, isRoot := p.dir.(*os.Root); !isRoot {
		p.file.Close() // only an os.Root opens files so that they can be renamed
	}
	return winfs.Replace(func() error { return p.dir.Rename(p.name, final) }, func() error { return winfs.MayDelete(displayPath(p.dir, final)) })
}
