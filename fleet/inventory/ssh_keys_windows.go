package inventory

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// readWindowsSSHKeys reads the authorised keys from the files that OpenSSH for Windows uses.
func readWindowsSSHKeys(_ context.Context, req readRequest) (reading, error) {
	programDataDir, err := windows.KnownFolderPath(windows.FOLDERID_ProgramData, 0)
	if err != nil {
		return reading{}, fmt.Errorf("find the folder ProgramData: %w", err)
	}
	profilesDir, err := windows.KnownFolderPath(windows.FOLDERID_UserProfiles, 0)
	if err != nil {
		return reading{}, fmt.Errorf("find the users' folders: %w", err)
	}
	return readWindowsKeyFiles(programDataDir, profilesDir, req)
}

// readWindowsKeyFiles reads the administrators' key file, and the key files in each user's profile
// folder.
func readWindowsKeyFiles(programDataDir, profilesDir string, req readRequest) (reading, error) {
	folders, err := os.ReadDir(profilesDir)
	if err != nil {
		return reading{}, err
	}

	configFolder := filepath.ToSlash(filepath.Join(programDataDir, "ssh"))
	files := []keyFile{{owner: "Administrators", path: configFolder + "/administrators_authorized_keys"}}
	var users [][]string
	for _, folder := range folders {
		if folder.Type().IsDir() { // "All Users" and "Default User" are links
			home := filepath.ToSlash(filepath.Join(profilesDir, folder.Name()))
			// Build a row of passwd(5) with only the name and the home folder.
			users = append(users, []string{folder.Name(), "", "", "", "", home})
			files = append(files, keyFile{owner: folder.Name(), path: home + "/.ssh/authorized_keys2", home: home, isNewlyWatched: true})
		}
	}
	return machine{}.readUsersKeys(configFolder, users, files, req)
}
