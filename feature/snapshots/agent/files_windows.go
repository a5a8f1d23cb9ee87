package agent

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
)

// systemExcludes are the patterns of files that no backup can read: the aliases of Store apps.
func systemExcludes() []string { return []string{`AppData\Local\Microsoft\WindowsApps`} }

// isOnlineOnly recognises the files of OneDrive and the like that restic leaves out. Reading one would
// download it.
func isOnlineOnly(info fs.FileInfo) bool {
	data, ok := info.Sys().(*syscall.Win32FileAttributeData)
	return ok && data.FileAttributes&windows.FILE_ATTRIBUTE_RECALL_ON_DATA_ACCESS != 0
}

// destinations puts files back onto their drives. The folder / stands for every drive, and one such as
// C:\ for its own. What has no drive, such as a dump, goes to that one or to the system's.
func (r *restore) destinations(ctx context.Context) (all []destination, _ error) {
	dir := filepath.Clean(r.permit.GetDir())
	if filepath.Dir(dir) != dir {
		return []destination{r.namedDestination()}, nil
	}
	everyDrive := dir == `\`
	if everyDrive {
		system, err := windows.GetSystemDirectory()
		if err != nil {
			return nil, err
		}
		dir = filepath.VolumeName(system) + `\`
	}

	paths, err := r.wantedOrTopFolders(ctx)
	for _, path := range paths {
		to := destination{dir: dir, top: "/", near: path}
		drive, below, _ := strings.Cut(path[1:], "/")
		isDrive := len(drive) == 1 && drive >= "A" && drive <= "Z"
		if isDrive && (everyDrive || strings.EqualFold(dir, drive+`:\`)) {
			to = destination{dir: drive + `:\`, top: "/" + drive, near: below}
		}

		i := slices.IndexFunc(all, func(other destination) bool { return other.top == to.top })
		if i < 0 {
			i = len(all)
			all = append(all, to)
		}
		all[i].wanted = append(all[i].wanted, path)
	}
	return all, err
}

// wantedOrTopFolders returns the permit's paths, or else the drives and dumps of the backup.
func (r *restore) wantedOrTopFolders(ctx context.Context) (paths []string, _ error) {
	for _, path := range r.permit.GetPaths() {
		paths = append(paths, restic.SnapshotPath(path))
	}
	if len(paths) > 0 {
		return paths, nil
	}

	for _, snapshot := range r.snapshots {
		err := r.repo.List(ctx, snapshot, []string{"/"}, func(path string, _ *snapshotv1.Entry) { paths = append(paths, restic.SnapshotPath(path)) })
		if err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// realPath is filepath.EvalSymlinks that also resolves junctions.
func realPath(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return filepath.EvalSymlinks(path) // a file that is in use is read from the shadow copy
	}
	defer file.Close()

	buffer := make([]uint16, windows.MAX_LONG_PATH)
	_, err = windows.GetFinalPathNameByHandle(windows.Handle(file.Fd()), &buffer[0], windows.MAX_LONG_PATH, 0)
	resolved := strings.TrimPrefix(windows.UTF16ToString(buffer), `\\?\`)
	if err != nil || !filepath.IsAbs(resolved) { // a share, or a volume without a letter
		return filepath.EvalSymlinks(path)
	}
	return resolved, nil
}
