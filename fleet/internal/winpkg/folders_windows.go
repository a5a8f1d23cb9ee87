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
	// Chocolatey is Chocolatey's folder, and Apps that of the Store's apps.
	Chocolatey, Apps string
}

// UsualFolders returns the folders of this machine.
func UsualFolders() Folders {
	// Without them the paths are on no drive, and are not trusted.
	data, _ := windows.KnownFolderPath(windows.FOLDERID_ProgramData, 0)
	programs, _ := windows.KnownFolderPath(windows.FOLDERID_ProgramFiles, 0)
	return Folders{Chocolatey: cmp.Or(os.Getenv("ChocolateyInstall"), data+`\chocolatey`), Apps: programs + `\WindowsApps`}
}

// Choco gives Chocolatey's program; empty where the machine has none.
func (from Folders) Choco() (string, error) {
	return optionalProgram(filepath.Join(from.Chocolatey, "choco.exe"))
}

// Winget returns the newest App Installer's program, empty where the machine has none, and
// the variables that it needs. The command winget is an alias that each user gets at
// login, so SYSTEM lacks it. Started as a file, it finds its C++ runtime only by PATH.
func (from Folders) Winget() (path string, env []string, err error) {
	path, architecture := from.newestApp("Microsoft.DesktopAppInstaller", "", "winget.exe")
	if path == "" {
		return "", nil, nil
	}
	if library, _ := from.newestApp("Microsoft.VCLibs.140.00.UWPDesktop", architecture, "vcruntime140.dll"); library != "" {
		if library, err = TrustedProgram(library); err != nil {
			return "", nil, err
		}
		env = []string{"PATH=" + filepath.Dir(library) + ";" + os.Getenv("PATH")}
	}
	path, err = TrustedProgram(path)
	return path, env, err
}

// newestApp finds a file in the newest version of one of Microsoft's packages, for one
// architecture or, if that is empty, for any. path is empty where there is none.
func (from Folders) newestApp(name, only, file string) (path, architecture string) {
	entries, _ := os.ReadDir(from.Apps) // a server may have no such folder
	var newest string
	for _, e := range entries {
		// NAME_VERSION_ARCHITECTURE_RESOURCE_PUBLISHER, of which the last is Microsoft's.
		f := strings.Split(e.Name(), "_")
		if len(f) != 5 || f[0] != name || only != "" && f[2] != only || f[4] != "8wekyb3d8bbwe" || CompareDotted(f[1], newest) <= 0 {
			continue
		}
		candidate := filepath.Join(from.Apps, e.Name(), file)
		if _, err := os.Stat(candidate); err == nil {
			path = candidate
			newest = f[1]
			architecture = f[2]
		}
	}
	return path, architecture
}

func optionalProgram(path string) (string, error) {
	if _, err := os.Stat(path); err != nil {
		return "", nil
	}
	return TrustedProgram(path)
}
