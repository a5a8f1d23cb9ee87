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

// These match parts of a security descriptor's text form, SDDL.
var (
	// inheritedEntry is an entry with the flag ID.
	inheritedEntry = regexp.MustCompile(`\([A-Z]+;([A-Z]{2})*ID([A-Z]{2})*;[^()]*\)`)
	// automaticFlags only say how a list was made.
	automaticFlags = regexp.MustCompile(`(D:P?)(AR|AI)+`)
	// accountID is that of a user or a group of a machine or a domain.
	accountID = regexp.MustCompile(`S-1-5-21(-\d+)+`)
)

// permissions say who may use a folder.
type permissions struct {
	// descriptor has the owner and the access list in SDDL, without what is inherited from above.
	descriptor string
	// uid is always 0, like that of the links that are followed.
	uid uint32
}

func permissionsOf(descriptor string) permissions {
	own := inheritedEntry.ReplaceAllString(descriptor, "")
	return permissions{descriptor: automaticFlags.ReplaceAllString(own, "$1")}
}

func readPermissions(path string) (permissions, error) {
	folder, err := winfs.Open(path, windows.READ_CONTROL)
	if err != nil {
		return permissions{}, err
	}
	defer folder.Close()

	descriptor, err := windows.GetSecurityInfo(windows.Handle(folder.Fd()), windows.SE_FILE_OBJECT, ownerAndAccessList)
	if err != nil || descriptor == nil { // FAT has none
		return permissions{}, err
	}
	return permissionsOf(descriptor.String()), nil
}

// isProtected reports whether the folder inherits nothing.
func (p permissions) isProtected() bool { return strings.Contains(p.descriptor, "D:P") }

func (p permissions) isMoreOpenThan(saved permissions) bool {
	return saved.isProtected() && !p.isProtected()
}

// checkSaved fails for an access list that may not be the saved one, since restic could not restore that,
// and for one that would lock a folder's user out after a reinstall.
func (p permissions) checkSaved() error {
	if !strings.Contains(p.descriptor, "(") {
		return errors.New("it keeps its owner and access list, because the backup has only inherited rights for it")
	}
	for _, id := range accountID.FindAllString(p.descriptor, -1) {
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

// apply has nothing left to do in finish.
func (p permissions) apply(path string) (finish func(), _ error) {
	if err := p.checkSaved(); err != nil {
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

	// Without this privilege, only oneself can become the owner.
	if disable, err := privilege.Enable("SeRestorePrivilege"); err == nil {
		defer disable()
	}

	// The handle does not follow a junction, into which a user may have turned the folder meanwhile.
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
