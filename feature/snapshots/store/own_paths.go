package store

import (
	"os"
	"path/filepath"
	"slices"

	"warren/feature/snapshots/backend"
	"warren/feature/snapshots/signed"
)

// OwnPaths returns the paths that belong to the store in a folder. It returns just the folder if
// the folder holds nothing else, and otherwise the store's own entries in it.
func OwnPaths(folder string) []string {
	entries, _ := os.ReadDir(folder) // a folder that cannot be listed cannot be backed up either
	var own []string
	for _, entry := range entries {
		_, _, isRepository := signed.ParseRepositoryName(entry.Name())
		if isRepository || slices.Contains([]string{markerFile, copiesFolder, backend.IncomingFolder, "lost+found"}, entry.Name()) {
			own = append(own, filepath.Join(folder, entry.Name()))
		}
	}

	if len(own) == len(entries) {
		return []string{folder}
	}
	return own
}
