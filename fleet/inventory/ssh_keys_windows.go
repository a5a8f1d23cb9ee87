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

	var users [][]string
	for _, folder := range folders {
		if folder.Type().IsDir() { // "All Users" and "Default User" are links
			users = append(users, []string{folder.Name(), "", "", "", "", filepath.ToSlash(filepath.Join(profiles, folder.Name()))})
		}
	}
	settings := filepath.ToSlash(filepath.Join(data, "ssh"))
	admins := keyFile{owner: "Administrators", path: settings + "/administrators_authorized_keys"}
	return machine{}.readUsersKeys(settings, users, []keyFile{admins}, req)
}
