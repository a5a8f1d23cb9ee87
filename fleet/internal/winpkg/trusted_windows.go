package winpkg

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// These are sets of access rights on files and folders.
const (
	// mayReplace holds the rights to replace a file or folder, or an entry within a folder.
	mayReplace = windows.DELETE | windows.WRITE_DAC | windows.WRITE_OWNER | windows.GENERIC_ALL | 0x40 // FILE_DELETE_CHILD
	// MayWrite holds the rights to change a file, or to add to a folder.
	MayWrite = windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA | windows.GENERIC_WRITE

	trustedInstallerSID = "S-1-5-80-956008885-3418522649-1831038044-1853292631-2271478464"
)

// ExposedError reports a file through which a user could make SYSTEM run their code. Who names the
// account or other party that can change Path.
type ExposedError struct{ Path, Who string }

func (e *ExposedError) Error() string {
	return fmt.Sprintf("%s can change %s, so SYSTEM does not run it", e.Who, e.Path)
}

// TrustedProgram is TrustedFile for an executable. It adds advice to an ExposedError.
func TrustedProgram(path string) (string, error) {
	path, err := TrustedFile(path, true)
	if _, isExposed := errors.AsType[*ExposedError](err); isExposed {
		err = fmt.Errorf("%w: check the program, and close its folder to users or start it with warren run", err)
	}
	return path, err
}

// TrustedFile checks that only administrators can change or replace a file, and returns its path
// with all links resolved. If isProgram is true, nobody else may add to the file's folder either,
// since a program loads the files beside it.
func TrustedFile(path string, isProgram bool) (string, error) {
	// Only an absolute path with a drive letter can be trusted, and not one on a share.
	if len(filepath.VolumeName(path)) != len("C:") || !filepath.IsAbs(path) {
		return "", &ExposedError{path, "another machine or user"}
	}
	resolved, err := resolvePath(path)
	if err != nil {
		return "", err
	}

	// Check both paths, up to their roots. The given path counts too, since a user who can redirect
	// it chooses the file.
	for _, current := range []string{filepath.Clean(path), resolved} {
		for depth := 0; ; depth, current = depth+1, filepath.Dir(current) {
			rights := windows.ACCESS_MASK(mayReplace)
			isRoot := current == filepath.Dir(current)
			// Nobody else may replace any part of the path. Nor may they write to the file itself,
			// at depth 0, or to a program's folder, at depth 1.
			if depth == 0 || depth == 1 && isProgram {
				rights |= MayWrite
			}
			if isRoot {
				rights &^= windows.DELETE // a drive cannot be renamed
			}

			if err := CheckAdminsOnly(current, rights); err != nil {
				return "", err
			}
			if isRoot {
				break
			}
		}
	}
	return resolved, nil
}

// resolvePath returns path with all links resolved. It fails if the links lead to another machine.
func resolvePath(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()

	name := make([]uint16, windows.MAX_LONG_PATH)
	if _, err := windows.GetFinalPathNameByHandle(windows.Handle(f.Fd()), &name[0], uint32(len(name)), 0); err != nil {
		return "", &os.PathError{Op: "resolve", Path: path, Err: err}
	}

	resolved := strings.TrimPrefix(windows.UTF16ToString(name), `\\?\`)
	if len(filepath.VolumeName(resolved)) != len("C:") {
		return "", &ExposedError{path, "another machine"}
	}
	return resolved, nil
}

// CheckAdminsOnly returns an ExposedError if anybody but an administrator owns a file, or has one
// of the given rights on it.
func CheckAdminsOnly(path string, rights windows.ACCESS_MASK) error {
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return &os.PathError{Op: "read the access list of", Path: path, Err: err}
	}
	owner, _, _ := sd.Owner()
	entries, _, _ := sd.DACL()
	if owner == nil || entries == nil { // as on FAT
		return &ExposedError{path, "everybody"}
	}

	// Collect the owner and every account to which an entry grants one of the rights.
	holders := []*windows.SID{owner}
	for i := range uint32(entries.AceCount) {
		// ACCESS_ALLOWED_CALLBACK_ACE_TYPE, whose entries begin with the same fields
		const allowedCallback = 9
		var ace *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(entries, i, &ace); err != nil {
			return &os.PathError{Op: "read the access list of", Path: path, Err: err}
		}
		allows := ace.Header.AceType == windows.ACCESS_ALLOWED_ACE_TYPE || ace.Header.AceType == allowedCallback
		if allows && ace.Header.AceFlags&windows.INHERIT_ONLY_ACE == 0 && ace.Mask&rights != 0 {
			holders = append(holders, (*windows.SID)(unsafe.Pointer(&ace.SidStart)))
		}
	}

	for _, sid := range holders {
		if isAdministrator(sid) {
			continue
		}
		who, _, _, err := sid.LookupAccount("")
		if err != nil {
			who = sid.String()
		}
		return &ExposedError{path, who}
	}
	return nil
}

// isAdministrator reports whether sid is trusted like an administrator. That includes this
// process's own user, who is an administrator.
func isAdministrator(sid *windows.SID) bool {
	self, err := windows.GetCurrentProcessToken().GetTokenUser()
	return sid.IsWellKnown(windows.WinLocalSystemSid) || sid.IsWellKnown(windows.WinBuiltinAdministratorsSid) ||
		sid.IsWellKnown(windows.WinCreatorOwnerSid) || sid.IsWellKnown(windows.WinCreatorOwnerRightsSid) ||
		sid.String() == trustedInstallerSID || err == nil && sid.Equals(self.User.Sid)
}
