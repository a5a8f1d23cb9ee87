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

// Rights on files and folders.
const (
	// mayReplace lets somebody put another in its place, or in that of one inside it.
	mayReplace = windows.DELETE | windows.WRITE_DAC | windows.WRITE_OWNER | windows.GENERIC_ALL | 0x40 // FILE_DELETE_CHILD
	// MayWrite is to change a file, or to add to a folder.
	MayWrite = windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA | windows.GENERIC_WRITE

	trustedInstaller = "S-1-5-80-956008885-3418522649-1831038044-1853292631-2271478464"
)

// ExposedError is about a file through which a user could make SYSTEM run their code.
type ExposedError struct{ Path, Who string }

func (e *ExposedError) Error() string {
	return fmt.Sprintf("%s can change %s, so SYSTEM does not run it", e.Who, e.Path)
}

// TrustedProgram is TrustedFile for a program.
func TrustedProgram(path string) (string, error) {
	path, err := TrustedFile(path, true)
	if _, exposed := errors.AsType[*ExposedError](err); exposed {
		err = fmt.Errorf("%w: check the program, and close its folder to users or start it with warren run", err)
	}
	return path, err
}

// TrustedFile returns the path without links, if only administrators can change the file or
// put another in its place. A program also loads what is beside it, so nobody else may
// add to its folder.
func TrustedFile(path string, program bool) (string, error) {
	if len(filepath.VolumeName(path)) != len("C:") || !filepath.IsAbs(path) {
		return "", &ExposedError{path, "another machine or user"}
	}
	final, err := finalPath(path)
	if err != nil {
		return "", err
	}
	// The way that was named counts too: whoever can bend it chooses the file.
	for _, at := range []string{filepath.Clean(path), final} {
		for depth := 0; ; depth, at = depth+1, filepath.Dir(at) {
			rights := windows.ACCESS_MASK(mayReplace)
			isRoot := at == filepath.Dir(at)
			if depth == 0 || depth == 1 && program {
				rights |= MayWrite
			}
			if isRoot {
				rights &^= windows.DELETE // a drive cannot be renamed
			}
			if err := OnlyAdministrators(at, rights); err != nil {
				return "", err
			}
			if isRoot {
				break
			}
		}
	}
	return final, nil
}

func finalPath(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	name := make([]uint16, windows.MAX_LONG_PATH)
	if _, err := windows.GetFinalPathNameByHandle(windows.Handle(f.Fd()), &name[0], uint32(len(name)), 0); err != nil {
		return "", &os.PathError{Op: "resolve", Path: path, Err: err}
	}
	final := strings.TrimPrefix(windows.UTF16ToString(name), `\\?\`)
	if len(filepath.VolumeName(final)) != len("C:") {
		return "", &ExposedError{path, "another machine"}
	}
	return final, nil
}

// OnlyAdministrators fails if anybody else owns a file or has one of the rights on it.
func OnlyAdministrators(path string, rights windows.ACCESS_MASK) error {
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return &os.PathError{Op: "read the access list of", Path: path, Err: err}
	}
	owner, _, _ := sd.Owner()
	entries, _, _ := sd.DACL()
	if owner == nil || entries == nil { // as on FAT
		return &ExposedError{path, "everybody"}
	}
	holders := []*windows.SID{owner}
	for i := range uint32(entries.AceCount) {
		const allowedIf = 9 // ACCESS_ALLOWED_CALLBACK_ACE_TYPE, which begins alike
		var ace *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(entries, i, &ace); err != nil {
			return &os.PathError{Op: "read the access list of", Path: path, Err: err}
		}
		allows := ace.Header.AceType == windows.ACCESS_ALLOWED_ACE_TYPE || ace.Header.AceType == allowedIf
		if allows && ace.Header.AceFlags&windows.INHERIT_ONLY_ACE == 0 && ace.Mask&rights != 0 {
			holders = append(holders, (*windows.SID)(unsafe.Pointer(&ace.SidStart)))
		}
	}
	for _, sid := range holders {
		if administers(sid) {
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

// administers is true of this process's own user too, who is an administrator.
func administers(sid *windows.SID) bool {
	own, err := windows.GetCurrentProcessToken().GetTokenUser()
	return sid.IsWellKnown(windows.WinLocalSystemSid) || sid.IsWellKnown(windows.WinBuiltinAdministratorsSid) ||
		sid.IsWellKnown(windows.WinCreatorOwnerSid) || sid.IsWellKnown(windows.WinCreatorOwnerRightsSid) ||
		sid.String() == trustedInstaller || err == nil && sid.Equals(own.User.Sid)
}
