package inventory

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// windowsSSHKeys reads the files that OpenSSH for Windows reads by default.
func windowsSSHKeys(_ context.Context, req request) (reading, error) {
	data, err := windows.KnownFolderPath(windows.FOLDERID_ProgramData, 0)
	if err != nil {
		return reading{}, fmt.Errorf("find the folder ProgramData: %w", err)
	}
	profiles, err := windows.KnownFolderPath(windows.FOLDERID_UserProfiles, 0)
	if err != nil {
		return reading{}, fmt.Errorf("find the users' folders: %w", err)
	}
	return readWindowsKeys(data, profiles, req)
}

func readWindowsKeys(data, profiles string, req request) (reading, error) {
	folders, err := os.ReadDir(profiles)
	if err != nil {
		return reading{}, err
	}

	files := []keyFile{{owner: "Administrators", path: filepath.Join(data, "ssh", "administrators_authorized_keys")}}
	for _, folder := range folders {
		if folder.Type().IsDir() { // "All Users" and "Default User" are links
			files = append(files, keyFile{owner: folder.Name(), path: filepath.Join(profiles, folder.Name(), ".ssh", "authorized_keys")})
		}
	}
	return machine{}.readKeyFiles(files, req)
}
