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
	// noFollow is not FILE_FLAG_OPEN_REPARSE_POINT, which also passes by the driver that
	// has the contents of a placeholder or a deduplicated file. openRegular notices a link.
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

// Holes and the times of links are not kept, and a FileInfo tells no owner: see isPrivate.

func isSparse(fs.FileInfo) bool               { return false }
func isOwn(fs.FileInfo) bool                  { return true }
func hasOneName(fs.FileInfo) bool             { return true }
func nextData(_ *os.File, offset int64) int64 { return offset }
func setLinkTime(folder, string, time.Time)   {}
func flush(*os.File) error                    { return nil }
func modeOf(info fs.FileInfo) fs.FileMode     { return winfs.Mode(info.Mode()) }
func patiently(f func() error) error          { return winfs.Patiently(f) }

// linkedTo does not look, since a link may lead to another machine. Windows itself
// refuses to replace a link to a folder with a file.
func linkedTo(folder, string, fs.FileInfo) fs.FileInfo { return nil }

// sourcePath refuses backslashes: the receiver expects what follows the last slash.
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
	if strings.HasPrefix(target, `\\`) || strings.HasPrefix(target, `\??\`) { // to look at it is to log in there
		return "", errRemoteLink
	}
	return target, nil
}

func portable(err error) error {
	if bad, ok := errors.AsType[winfs.NameError](err); ok {
		return causeError{Invalid, bad.Error()}
	}
	return winfs.Portable(err)
}

// spellings are the names that have arrived in a folder, by their upper case.
type spellings map[string]string

// admit refuses a name that would be something else than a file of its own in dir.
func (s *spellings) admit(dir folder, name string) error {
	if err := winfs.CheckName(name); err != nil {
		return err
	}
	upper := strings.ToUpper(name)
	if earlier, ok := (*s)[upper]; ok && earlier != name {
		return errOtherCase
	}
	if strings.Contains(name, "~") {
		var found windows.Win32finddata
		if h, err := windows.FindFirstFile(windows.StringToUTF16Ptr(pathOf(dir, name)), &found); err == nil {
			_ = windows.FindClose(h)
			if !strings.EqualFold(windows.UTF16ToString(found.FileName[:]), name) {
				return errShortName
			}
		}
	}
	if *s == nil {
		*s = spellings{}
	}
	(*s)[upper] = name
	return nil
}

// isPrivate reports whether f has one name, and the owner that this process gives new files.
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
	for _, class := range []uint32{windows.TokenUser, windows.TokenOwner} {
		var own struct {
			sid *windows.SID
			_   [128]byte
		}
		var n uint32
		err := windows.GetTokenInformation(windows.GetCurrentProcessToken(), class, (*byte)(unsafe.Pointer(&own)), uint32(unsafe.Sizeof(own)), &n)
		if err == nil && owner.Equals(own.sid) {
			return true
		}
	}
	return false
}

// inherit gives p the access list of the file it replaces.
func (p *partial) inherit(name string, _ fs.FileInfo) {
	if old, err := winfs.Open(pathOf(p.dir, name), windows.READ_CONTROL); err == nil {
		winfs.KeepAccess(p.file, old)
		old.Close()
	}
}

func setTime(dir folder, name string, f *os.File, modified time.Time) error {
	if winfs.SetTimes(f, time.Time{}, modified) == nil {
		return nil
	}
	return dir.Chtimes(name, time.Time{}, modified) // f is open for reading
}

// rename replaces a read-only file as well, as other systems do.
func (p *partial) rename(final string) error {
	root, shared := p.dir.(*os.Root)
	if !shared {
		p.file.Close() // only an os.Root opens files so that they can be renamed
	}
	old, err := p.dir.Lstat(final)
	readOnly := shared && err == nil && old.Mode().IsRegular() && old.Mode()&0o200 == 0 && root.Chmod(final, 0o600) == nil
	err = winfs.Replace(func() error { return p.dir.Rename(p.name, final) }, func() error { return winfs.MayDelete(pathOf(p.dir, final)) })
	if err != nil && readOnly {
		_ = root.Chmod(final, 0o400) // err says more
	}
	return err
}
