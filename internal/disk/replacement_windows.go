package disk

import (
	"encoding/binary"
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	// noFollow adds no flag on Windows. FILE_FLAG_OPEN_REPARSE_POINT would also bypass the driver
	// of a cloud placeholder file.
	noFollow = 0

	// copiedAttributes can be set on a file after it has been written, and fixedAttributes cannot.
	copiedAttributes = windows.FILE_ATTRIBUTE_HIDDEN | windows.FILE_ATTRIBUTE_SYSTEM | windows.FILE_ATTRIBUTE_NOT_CONTENT_INDEXED
	fixedAttributes  = windows.FILE_ATTRIBUTE_ENCRYPTED | windows.FILE_ATTRIBUTE_COMPRESSED

	ownership    = windows.OWNER_SECURITY_INFORMATION | windows.GROUP_SECURITY_INFORMATION
	keptSecurity = ownership | windows.DACL_SECURITY_INFORMATION | windows.LABEL_SECURITY_INFORMATION
)

// renameOpenFile closes f and renames it. Windows does not rename a file that package os has open.
func renameOpenFile(f *os.File, to string) error {
	if err := f.Close(); err != nil {
		return err
	}
	return Rename(f.Name(), to)
}

// reserveSpace does nothing on Windows.
func reserveSpace(*os.File, int64) error { return nil }

// SyncAll writes many files to disk, one by one. Windows has no call that lets an ordinary user
// sync several at once.
func SyncAll(files []*os.File) error { return syncEach(files) }

// withAccess calls use with another handle of f that has the given rights. It reopens by handle,
// because somebody who may write to the folder could redirect a path.
func withAccess(f *os.File, rights uint32, use func(windows.Handle) error) error {
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	reopened, _, err := windows.NewLazySystemDLL("kernel32.dll").NewProc("ReOpenFile").Call(f.Fd(), uintptr(rights), shareAll, windows.FILE_FLAG_OPEN_REPARSE_POINT)
	h := windows.Handle(reopened)
	if h == windows.InvalidHandle {
		return err
	}
	return errors.Join(use(h), windows.CloseHandle(h))
}

func securityOf(f *os.File) (*windows.SECURITY_DESCRIPTOR, error) {
	return windows.GetSecurityInfo(windows.Handle(f.Fd()), windows.SE_FILE_OBJECT, keptSecurity)
}

// setSecurity copies the given parts of a security descriptor to f unchanged. It avoids
// SetSecurityInfo, which would replace inherited entries by the folder's current ones.
func setSecurity(f *os.File, rights uint32, parts windows.SECURITY_INFORMATION, from *windows.SECURITY_DESCRIPTOR) error {
	return withAccess(f, rights, func(h windows.Handle) error { return windows.SetKernelObjectSecurity(h, parts, from) })
}

// MakePrivate keeps everybody but the owner out of a new file, if the file system allows that. It
// replaces the ACL that the file has inherited from its folder.
func MakePrivate(f *os.File) {
	current, err := securityOf(f)
	if err != nil {
		return
	}
	owner, _, _ := current.Owner()
	if owner == nil {
		return
	}

	// This SDDL text means: inherit nothing, and allow the owner full access.
	if private, err := windows.SecurityDescriptorFromString("D:P(A;;FA;;;" + owner.String() + ")"); err == nil {
		_ = setSecurity(f, windows.WRITE_DAC, windows.DACL_SECURITY_INFORMATION, private)
	}
}

// canRenameOver reports whether a new file can take old's place without loss: old has no other hard
// links and no alternate data streams, and the user may delete it.
func canRenameOver(old *os.File) bool {
	var info windows.ByHandleFileInformation
	if windows.GetFileInformationByHandle(windows.Handle(old.Fd()), &info) != nil || info.NumberOfLinks > 1 || hasStreams(old) {
		return false
	}

	// Opening the file with the right to delete it only tests for that right.
	err := withAccess(old, windows.DELETE, func(windows.Handle) error { return nil })
	return !errors.Is(err, windows.ERROR_ACCESS_DENIED)
}

// hasStreams reports whether f has alternate data streams.
func hasStreams(f *os.File) bool {
	// The reply is a list of FILE_STREAM_INFO, each of which begins with the offset of the next.
	list := make([]byte, 1024)
	err := windows.GetFileInformationByHandleEx(windows.Handle(f.Fd()), windows.FileStreamInfo, &list[0], uint32(len(list)))
	return errors.Is(err, windows.ERROR_MORE_DATA) || binary.LittleEndian.Uint32(list) != 0
}

// CopyAccess gives the new file dst the ACL, owner and attributes of old, which dst is about to
// replace. It fails unless dst has all of them, and old's integrity level, afterwards.
func CopyAccess(dst, old *os.File) error {
	want, err := securityOf(old)
	if err != nil {
		return err
	}
	wantText := want.String()
	attributesErr := copyAttributes(dst, old)

	// Windows keeps the mark of automatic inheritance only on request.
	if control, _, _ := want.Control(); control&windows.SE_DACL_AUTO_INHERITED != 0 {
		_ = want.SetControl(windows.SE_DACL_AUTO_INHERIT_REQ, windows.SE_DACL_AUTO_INHERIT_REQ)
	}

	// Few users may change a file's owner, and FAT has no security at all. So errors are ignored,
	// and the result is checked.
	if setSecurity(dst, windows.WRITE_DAC|windows.WRITE_OWNER, ownership|windows.DACL_SECURITY_INFORMATION, want) != nil {
		_ = setSecurity(dst, windows.WRITE_DAC, windows.DACL_SECURITY_INFORMATION, want)
	}
	if got, err := securityOf(dst); err != nil || got.String() != wantText {
		return errAccessDiffers
	}
	return attributesErr
}

func copyAttributes(dst, old *os.File) error {
	var want, got windows.ByHandleFileInformation
	err := errors.Join(windows.GetFileInformationByHandle(windows.Handle(old.Fd()), &want), windows.GetFileInformationByHandle(windows.Handle(dst.Fd()), &got))
	switch different := want.FileAttributes ^ got.FileAttributes; {
	case err != nil, different&fixedAttributes != 0:
		return errAccessDiffers
	case different&copiedAttributes == 0:
		return nil
	}

	// This is FILE_BASIC_INFO, in which a time of zero changes nothing.
	basic := struct {
		_          [4]int64
		attributes uint32
		_          uint32
	}{attributes: want.FileAttributes&copiedAttributes | windows.FILE_ATTRIBUTE_ARCHIVE}
	return windows.SetFileInformationByHandle(windows.Handle(dst.Fd()), windows.FileBasicInfo, (*byte)(unsafe.Pointer(&basic)), uint32(unsafe.Sizeof(basic)))
}
