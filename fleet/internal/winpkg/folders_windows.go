package winpkg

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

// Folders are where the package managers are installed.
type Folders struct {
	// Chocolatey is Chocolatey's folder. Apps is the folder of the Microsoft Store's apps, which
	// include winget.
	Chocolatey, Apps string
}

// DefaultFolders returns the folders of this machine.
func DefaultFolders() Folders {
	// If these calls fail, the resulting paths name no drive, and TrustedFile refuses them.
	programData, _ := windows.KnownFolderPath(windows.FOLDERID_ProgramData, 0)
	programFiles, _ := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, 0)
	return Folders{Chocolatey: cmp.Or(os.Getenv("ChocolateyInstall"), programData+`\chocolatey`), Apps: programFiles + `\WindowsApps`}
}

// Choco returns the path of choco.exe, or "" if the machine has no Chocolatey.
func (f Folders) Choco() (string, error) {
	return optionalProgram(filepath.Join(f.Chocolatey, "choco.exe"))
}

// Winget returns the path of winget.exe in the newest App Installer, and the environment variables
// that it needs. The path is empty if the machine has no winget.
//
// The command winget is an alias that each user gets at login, so SYSTEM lacks it. When winget.exe
// is started by its path, it finds its C++ runtime only through PATH.
func (f Folders) Winget() (path string, env []string, err error) {
	path, architecture := f.newestApp("Microsoft.DesktopAppInstaller", "", "winget.exe")
	if path == "" {
		return "", nil, nil
	}

	if library, _ := f.newestApp("Microsoft.VCLibs.140.00.UWPDesktop", architecture, "vcruntime140.dll"); library != "" {
		if library, err = TrustedProgram(library); err != nil {
			return "", nil, err
		}
		env = []string{"PATH=" + filepath.Dir(library) + ";" + os.Getenv("PATH")}
	}

	path, err = TrustedProgram(path)
	return path, env, err
}

// newestApp finds a file in the newest version of one of Microsoft's Store packages, and returns
// the file's path and the package's architecture. An empty wantArch accepts any architecture. The
// path is empty if there is no such file.
func (f Folders) newestApp(name, wantArch, file string) (path, architecture string) {
	entries, _ := os.ReadDir(f.Apps) // a server may have no such folder
	var newest string
	for _, e := range entries {
		// A folder is named NAME_VERSION_ARCHITECTURE_RESOURCE_PUBLISHER. The publisher must be
		// Microsoft.
		parts := strings.Split(e.Name(), "_")
		if len(parts) != 5 || parts[0] != name || wantArch != "" && parts[2] != wantArch || parts[4] != "8wekyb3d8bbwe" || CompareDotted(parts[1], newest) <= 0 {
			continue
		}

		candidate := filepath.Join(f.Apps, e.Name(), file)
		if _, err := os.Stat(candidate); err == nil {
			path = candidate
			newest = parts[1]
			architecture = parts[2]
		}
	}
	return path, architecture
}

// optionalProgram is like TrustedProgram, but returns "" and no error if the file does not exist.
func optionalProgram(path string) (string, error) {
	if _, err := os.Stat(path); err != nil {
		return "", nil
	}
	return TrustedProgram(path)
}
