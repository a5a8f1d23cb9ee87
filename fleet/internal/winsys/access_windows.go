package winsys

import (
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Private admits SYSTEM, administrators and this process's user, and those of more, which
// is in SDDL.
func Private(more string) (*windows.SecurityAttributes, error) {
	own, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	return AdminsAnd("(A;OICI;GA;;;" + own.User.Sid.String() + ")" + more)
}

// AdminsAnd is Private without this process's user, who may also work without elevation.
func AdminsAnd(more string) (*windows.SecurityAttributes, error) {
	d, err := windows.SecurityDescriptorFromString("D:P(A;OICI;GA;;;SY)(A;OICI;GA;;;BA)" + more)
	return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: d}, err
}

// Temporary is a path that every user can reach, and at which none can rename or
// remove what another has made.
func Temporary(name string) string {
	dir, _ := windows.GetSystemWindowsDirectory() // without it, making the file fails
	return filepath.Join(dir+`\`, "Temp", "warren-"+name)
}
