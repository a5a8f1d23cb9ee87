package winsys

import (
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/windows"
)

// PrivateAccess returns security attributes that admit SYSTEM, administrators and this process's
// user. extraEntries holds further access control entries, in SDDL.
func PrivateAccess(extraEntries string) (*windows.SecurityAttributes, error) {
	self, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	return AdminAccess("(A;OICI;GA;;;" + self.User.Sid.String() + ")" + extraEntries)
}

// AdminAccess is like PrivateAccess, but does not admit this process's user, since that user may
// also run programs without elevation.
func AdminAccess(extraEntries string) (*windows.SecurityAttributes, error) {
	descriptor, err := windows.SecurityDescriptorFromString("D:P(A;OICI;GA;;;SY)(A;OICI;GA;;;BA)" + extraEntries)
	return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: descriptor}, err
}

// TempPath returns a path in the Temp folder of Windows. Every user can reach that folder, but no
// user can rename or remove another user's files in it.
func TempPath(name string) string {
	dir, _ := windows.GetSystemWindowsDirectory() // if this fails, so does creating the file
	return filepath.Join(dir+`\`, "Temp", "warren-"+name)
}
