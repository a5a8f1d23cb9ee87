package staging

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/sys/windows"

	"warren/internal/privilege"
	"warren/session/files/winfs"
)

const ownerAndAccessList = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION

// These patterns match parts of a security descriptor in its text form, SDDL.
var (
	// inheritedEntryPattern matches an access control entry with the flag "ID", which means
	// inherited.
	inheritedEntryPattern = regexp.MustCompile(`\([A-Z]+;([A-Z]{2})*ID([A-Z]{2})*;[^()]*\)`)
	// autoInheritPattern matches the flags AR and AI, which only say how an access list was made.
	autoInheritPattern = regexp.MustCompile(`(D:P?)(AR|AI)+`)
	// accountSIDPattern matches the SID of a user or a group of a machine or a domain.
	accountSIDPattern = regexp.MustCompile(`S-1-5-21(-\d+)+`)
)

// permissions holds a folder's owner and access list.
type permissions struct {
	// descriptor is the owner and the access list in SDDL, without inherited entries.
	descriptor string
	// uid exists for the portable code, which compares it with the UID of links. Both are always 0
	// on Windows.
	uid uint32
}

func parsePermissions(descriptor string) permissions {
	explicit := inheritedEntryPattern.ReplaceAllString(descriptor, "")
	return permissions{descriptor: autoInheritPattern.ReplaceAllString(explicit, "$1")}
}

func readPermissions(path string) (permissions, error) {
	folder, err := winfs.Open(path, windows.READ_CONTROL)
	if err != nil {
		return permissions{}, err
	}
	defer folder.Close()

	descriptor, err := windows.GetSecurityInfo(windows.Handle(folder.Fd()), windows.SE_FILE_OBJECT, ownerAndAccessList)
	if err != nil || descriptor == nil { // FAT has no security descriptors
		return permissions{}, err
	}
	return parsePermissions(descriptor.String()), nil
}

// isProtected reports whether the access list inherits no entries from the parent folder.
func (p permissions) isProtected() bool { return strings.Contains(p.descriptor, "D:P") }

// isMoreOpenThan reports whether p inherits rights while saved does not.
func (p permissions) isMoreOpenThan(saved permissions) bool {
	return saved.isProtected() && !p.isProtected()
}

// checkApplicable fails if p, read from a staged folder, must not be applied to an existing folder.
// An access list without entries of its own may differ from the saved list, which restic may have
// failed to restore. An access list with an unknown account would lock the folder's user out after
// a reinstall.
func (p permissions) checkApplicable() error {
	if !strings.Contains(p.descriptor, "(") {
		return errors.New("it keeps its owner and access list, because the backup has only inherited rights for it")
	}

	for _, id := range accountSIDPattern.FindAllString(p.descriptor, -1) {
		sid, err := windows.StringToSid(id)
		if err == nil {
			_, _, _, err = sid.LookupAccount("")
		}
		if err != nil {
			return fmt.Errorf("it keeps its owner and access list, because this machine does not know the account %s of the saved one", id)
		}
	}
	return nil
}

// applyTo gives the owner and the access list to the folder at path. On Windows, finish does
// nothing.
func (p permissions) applyTo(path string) (finish func(), _ error) {
	if err := p.checkApplicable(); err != nil {
		return nil, err
	}

	descriptor, err := windows.SecurityDescriptorFromString(p.descriptor)
	if err != nil {
		return nil, err
	}
	owner, _, ownerErr := descriptor.Owner()
	list, _, listErr := descriptor.DACL()
	if err := errors.Join(ownerErr, listErr); err != nil {
		return nil, err
	}

	// Without this privilege, a process can make only its own user the owner.
	if disable, err := privilege.Enable("SeRestorePrivilege"); err == nil {
		defer disable()
	}

	// Open does not follow a junction. That matters because a user may have turned the folder into
	// one meanwhile.
	folder, err := winfs.Open(path, windows.READ_CONTROL|windows.WRITE_DAC|windows.WRITE_OWNER|windows.FILE_LIST_DIRECTORY)
	if err != nil {
		return nil, err
	}
	defer folder.Close()

	var inheritance windows.SECURITY_INFORMATION = windows.UNPROTECTED_DACL_SECURITY_INFORMATION
	if p.isProtected() {
		inheritance = windows.PROTECTED_DACL_SECURITY_INFORMATION
	}
	return func() {}, windows.SetSecurityInfo(windows.Handle(folder.Fd()), windows.SE_FILE_OBJECT, ownerAndAccessList|inheritance, owner, nil, list, nil)
}
