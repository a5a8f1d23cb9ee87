package inventory

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// windowsSSHKeys reads the files that OpenSSH for Windows reads.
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

	settings := filepath.ToSlash(filepath.Join(data, "ssh"))
	files := []keyFile{{owner: "Administrators", path: settings + "/administrators_authorized_keys"}}
	var users [][]string
	for _, folder := range folders {
		if folder.Type().IsDir() { // "All Users" and "Default User" are links
			home := filepath.ToSlash(filepath.Join(profiles, folder.Name()))
			users = append(users, []string{folder.Name(), "", "", "", "", home})
			files = append(files, keyFile{owner: folder.Name(), path: home + "/.ssh/authorized_keys2", home: home, isNewlyWatched: true})
		}
	}
	return machine{}.readUsersKeys(settings, users, files, req)
}
