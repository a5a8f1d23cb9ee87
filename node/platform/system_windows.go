package platform

import (
	"fmt"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"
)

// SystemName returns the operating system's product name, such as "Windows 11 Pro". It is empty if
// unknown.
func SystemName() string {
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, `SOFTWARE\Microsoft\Windows NT\CurrentVersion`, registry.QUERY_VALUE)
	if err != nil {
		return ""
	}
	defer key.Close()

	name, _, _ := key.GetStringValue("ProductName")
	const firstWindows11Build = 22000 // the registry of Windows 11 still says "Windows 10"
	if windows.RtlGetVersion().BuildNumber >= firstWindows11Build {
		name = strings.Replace(name, "Windows 10", "Windows 11", 1)
	}
	return name
}

// Kernel returns the kernel's release.
func Kernel() string {
	v := windows.RtlGetVersion()
	return fmt.Sprintf("%d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber)
}

// Routes returns no IPv4 routes on Windows. Only a machine that creates a mesh needs them.
func Routes() []netip.Prefix { return nil }

// Program returns the path with which this binary can start another copy of itself.
func Program() string {
	path, _ := os.Executable() // with an empty path, the start fails and reports an error
	return path
}
