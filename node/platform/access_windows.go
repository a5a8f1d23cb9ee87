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

// access is what a file's security descriptor says of who may get at it.
type access struct {
	owner *windows.SID
	// others are the accounts and groups, beside the trusted, that its list lets
	// read or change it.
	others []string
	// othersWrite tells that one of them may change it.
	othersWrite bool
	// protected tells that it inherits nothing from its folder.
	protected bool
}

// trusted are SYSTEM, Administrators and the account of this process.
func trusted(sid *windows.SID) bool {
	return sid.IsWellKnown(windows.WinLocalSystemSid) || sid.IsWellKnown(windows.WinBuiltinAdministratorsSid) || isOwn(sid)
}

func isOwn(sid *windows.SID) bool {
	own, err := ownSID()
	return err == nil && own.Equals(sid)
}

// harmless are rights that show nothing of a file's contents and change nothing.
const harmless = windows.SYNCHRONIZE | windows.READ_CONTROL | windows.FILE_READ_ATTRIBUTES | windows.FILE_TRAVERSE

// inspect reads the descriptor of the file itself, not of what it links to.
func inspect(path string) (access, error) {
	h, err := openItself(path, windows.READ_CONTROL)
	if err != nil {
		return access{}, err
	}
	defer closeHandle(h)
	sd, err := windows.GetSecurityInfo(h, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return access{}, fmt.Errorf("read access list: %w", err)
	}
	return accessOf(sd)
}

func accessOf(sd *windows.SECURITY_DESCRIPTOR) (access, error) {
	owner, _, err := sd.Owner()
	if err != nil || owner == nil {
		return access{}, errors.New("it has no owner; its file system may keep no access lists")
	}
	control, _, _ := sd.Control()
	a := access{owner: owner, protected: control&windows.SE_DACL_PROTECTED != 0}
	list, _, err := sd.DACL()
	if err != nil || list == nil { // without a list everybody may do everything
		a.others = []string{"Everyone"}
		a.othersWrite = true
		return a, nil
	}
	for i := range uint32(list.AceCount) {
		var ace *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &ace); err != nil {
			return access{}, fmt.Errorf("read access list: %w", err)
		}
		const allowedIf = 9 // ACCESS_ALLOWED_CALLBACK_ACE_TYPE, which begins alike
		if kind := ace.Header.AceType; kind != windows.ACCESS_ALLOWED_ACE_TYPE && kind != allowedIf || ace.Mask&^harmless == 0 {
			continue
		}
		sid := (*windows.SID)(unsafe.Pointer(&ace.SidStart))
		if trusted(sid) || sid.IsWellKnown(windows.WinCreatorOwnerSid) || sid.IsWellKnown(windows.WinCreatorOwnerRightsSid) {
			continue
		}
		const reading = windows.FILE_GENERIC_READ | windows.FILE_GENERIC_EXECUTE | windows.GENERIC_READ | windows.GENERIC_EXECUTE
		a.othersWrite = a.othersWrite || ace.Mask&^reading != 0
		if name := accountName(sid); !slices.Contains(a.others, name) {
			a.others = append(a.others, name)
		}
	}
	return a, nil
}

// private is a protected descriptor, which inherits nothing: all rights for SYSTEM
// and Administrators and, where personal, for this process's account. What is made
// in a folder inherits them.
func private(personal, folder bool) (*windows.SECURITY_DESCRIPTOR, error) {
	who := []string{"BA", "SY"}
	if personal {
		own, err := ownSID()
		if err != nil {
			return nil, err
		}
		who = slices.Insert(who, 0, own.String())
	}
	inherit := ""
	if folder {
		inherit = "OICI"
	}
	var text strings.Builder
	fmt.Fprintf(&text, "O:%sD:P", who[0])
	for _, sid := range who {
		fmt.Fprintf(&text, "(A;%s;FA;;;%s)", inherit, sid)
	}
	return windows.SecurityDescriptorFromString(text.String())
}

// personal tells whether what is made in dir is for this process's account too. What
// an administrator makes is not, unless the folder is that account's own.
func personal(dir string) bool {
	if !elevated() {
		return true
	}
	a, err := inspect(dir)
	return err == nil && !Dir(dir).System() && isOwn(a.owner) && CallerUID() != 0
}

// OthersMayChange tells that a file, or a link itself, is not known to be safe from other users.
func OthersMayChange(path string) bool {
	a, err := inspect(path)
	return err != nil || !trusted(a.owner) || a.othersWrite
}

// Restrict closes a file or an empty folder to other users.
func Restrict(path string, folder bool) error { return restrict(path, !elevated(), folder) }

// restrict gives the file itself the owner and list of private.
func restrict(path string, personal, folder bool) error {
	sd, err := private(personal, folder)
	if err != nil {
		return err
	}
	h, err := openItself(path, windows.WRITE_DAC|windows.WRITE_OWNER)
	if err != nil {
		return err
	}
	defer closeHandle(h)
	const what = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	return windows.SetKernelObjectSecurity(h, what, sd)
}

// within visits what is in dir, folders first. It follows no link, and leaves out a
// folder that an administrator has given a list of its own, as that of a user's job.
func within(dir string, visit func(path string, e fs.DirEntry, a access) error) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var a access
		if err == nil {
			a, err = inspect(path)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil || path == dir:
			return err
		case e.IsDir() && a.protected && trusted(a.owner):
			return fs.SkipDir
		}
		return visit(path, e, a)
	})
}

func attributes(sd *windows.SECURITY_DESCRIPTOR) *windows.SecurityAttributes {
	return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: sd}
}

// openItself opens a file, a folder or a link, and is in nobody's way.
func openItself(path string, rights uint32) (windows.Handle, error) {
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
