package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// fileAccess summarises who may use a file, according to its Windows security descriptor.
type fileAccess struct {
	owner *windows.SID
	// others are the untrusted accounts and groups that the access list lets read or change the
	// file.
	others []string
	// othersWrite is set if any of others may change the file.
	othersWrite bool
	// protected is set if the access list inherits nothing from the parent folder.
	protected bool
}

// isTrusted reports whether sid is SYSTEM, Administrators or the account of this process.
func isTrusted(sid *windows.SID) bool {
	return sid.IsWellKnown(windows.WinLocalSystemSid) || sid.IsWellKnown(windows.WinBuiltinAdministratorsSid) || isOwnAccount(sid)
}

func isOwnAccount(sid *windows.SID) bool {
	own, err := ownSID()
	return err == nil && own.Equals(sid)
}

// harmlessRights neither reveal a file's contents nor change anything.
const harmlessRights = windows.SYNCHRONIZE | windows.READ_CONTROL | windows.FILE_READ_ATTRIBUTES | windows.FILE_TRAVERSE

// readAccess reads the security descriptor of a file. It does not follow a link.
func readAccess(path string) (fileAccess, error) {
	h, err := openNoFollow(path, windows.READ_CONTROL)
	if err != nil {
		return fileAccess{}, err
	}
	defer closeHandle(h)

	sd, err := windows.GetSecurityInfo(h, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return fileAccess{}, fmt.Errorf("read access list: %w", err)
	}
	return accessOf(sd)
}

func accessOf(sd *windows.SECURITY_DESCRIPTOR) (fileAccess, error) {
	owner, _, err := sd.Owner()
	if err != nil || owner == nil {
		return fileAccess{}, errors.New("it has no owner; its file system may keep no access lists")
	}

	control, _, _ := sd.Control()
	a := fileAccess{owner: owner, protected: control&windows.SE_DACL_PROTECTED != 0}
	list, _, err := sd.DACL()
	if err != nil || list == nil { // without an access list, everybody has all rights
		a.others = []string{"Everyone"}
		a.othersWrite = true
		return a, nil
	}

	for i := range uint32(list.AceCount) {
		var ace *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &ace); err != nil {
			return fileAccess{}, fmt.Errorf("read access list: %w", err)
		}

		const allowedCallback = 9 // ACCESS_ALLOWED_CALLBACK_ACE_TYPE, which starts with the same fields
		kind := ace.Header.AceType
		grantsAccess := kind == windows.ACCESS_ALLOWED_ACE_TYPE || kind == allowedCallback
		if !grantsAccess || ace.Mask&^harmlessRights == 0 {
			continue
		}

		sid := (*windows.SID)(unsafe.Pointer(&ace.SidStart))
		if isTrusted(sid) || sid.IsWellKnown(windows.WinCreatorOwnerSid) || sid.IsWellKnown(windows.WinCreatorOwnerRightsSid) {
			continue
		}

		const readRights = windows.FILE_GENERIC_READ | windows.FILE_GENERIC_EXECUTE | windows.GENERIC_READ | windows.GENERIC_EXECUTE
		a.othersWrite = a.othersWrite || ace.Mask&^readRights != 0
		if name := accountName(sid); !slices.Contains(a.others, name) {
			a.others = append(a.others, name)
		}
	}
	return a, nil
}

// privateDescriptor returns a security descriptor that inherits nothing, and grants all rights to
// SYSTEM and Administrators. With includeSelf it also grants them to this process's account. For a
// folder, new entries inherit these rights.
func privateDescriptor(includeSelf, folder bool) (*windows.SECURITY_DESCRIPTOR, error) {
	trustees := []string{"BA", "SY"} // SDDL for Administrators and SYSTEM; the first entry is the owner
	if includeSelf {
		own, err := ownSID()
		if err != nil {
			return nil, err
		}
		trustees = slices.Insert(trustees, 0, own.String())
	}

	inherit := ""
	if folder {
		inherit = "OICI" // files and subfolders inherit the entry
	}

	// In SDDL, O: is the owner, D:P a list that inherits nothing, and (A;;FA;;;SID) allows
	// everything.
	var text strings.Builder
	fmt.Fprintf(&text, "O:%sD:P", trustees[0])
	for _, sid := range trustees {
		fmt.Fprintf(&text, "(A;%s;FA;;;%s)", inherit, sid)
	}
	return windows.SecurityDescriptorFromString(text.String())
}

// shouldIncludeSelf reports whether files created in dir should also grant access to this process's
// account. For an elevated administrator they should not, unless the folder belongs to that
// account.
func shouldIncludeSelf(dir string) bool {
	if !isElevated() {
		return true
	}

	a, err := readAccess(dir)
	if err != nil || Dir(dir).System() { // the system-wide state folder belongs to no single account
		return false
	}
	return isOwnAccount(a.owner) && CallerUID() != 0 // user ID 0 is SYSTEM, which has access anyway
}

// OthersMayChange reports whether other users may be able to change a file. It does not follow a
// link, and returns true if the file cannot be inspected.
func OthersMayChange(path string) bool {
	a, err := readAccess(path)
	return err != nil || !isTrusted(a.owner) || a.othersWrite
}

// Restrict denies other users access to a file or an empty folder.
func Restrict(path string, folder bool) error {
	includeSelf := !isElevated()
	return makePrivate(path, includeSelf, folder)
}

// makePrivate gives a file the owner and access list of privateDescriptor. It does not follow a
// link.
func makePrivate(path string, includeSelf, folder bool) error {
	sd, err := privateDescriptor(includeSelf, folder)
	if err != nil {
		return err
	}

	h, err := openNoFollow(path, windows.WRITE_DAC|windows.WRITE_OWNER)
	if err != nil {
		return err
	}
	defer closeHandle(h)

	const parts = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	return windows.SetKernelObjectSecurity(h, parts, sd)
}

// walkContents visits everything in dir, each folder before its contents. It follows no links. It
// skips a folder to which an administrator has given its own access list, such as the folder of a
// job that runs as a user.
func walkContents(dir string, visit func(path string, e fs.DirEntry, a fileAccess) error) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var a fileAccess
		if err == nil {
			a, err = readAccess(path)
		}

		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil || path == dir:
			return err
		case e.IsDir() && a.protected && isTrusted(a.owner):
			return fs.SkipDir
		}
		return visit(path, e, a)
	})
}

func securityAttributes(sd *windows.SECURITY_DESCRIPTOR) *windows.SecurityAttributes {
	return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: sd}
}

// openNoFollow opens a file, a folder or a link itself, without locking out other processes.
func openNoFollow(path string, rights uint32) (windows.Handle, error) {
	name, err := windows.UTF16PtrFromString(longPath(path))
	if err != nil {
		return 0, err
	}

	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	h, err := windows.CreateFile(name, rights, share, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS|windows.FILE_FLAG_OPEN_REPARSE_POINT, 0)
	if err != nil {
		return 0, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return h, nil
}
