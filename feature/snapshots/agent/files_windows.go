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

// systemExcludes returns the patterns of files that no backup can read: the aliases of Store apps.
func systemExcludes() []string { return []string{`AppData\Local\Microsoft\WindowsApps`} }

// isOnlineOnly reports whether a file exists only in a cloud such as OneDrive. restic leaves such
// files out, since reading one would download it.
func isOnlineOnly(info fs.FileInfo) bool {
	data, ok := info.Sys().(*syscall.Win32FileAttributeData)
	return ok && data.FileAttributes&windows.FILE_ATTRIBUTE_RECALL_ON_DATA_ACCESS != 0
}

// listDestinations returns the folders into which the files are restored. Usually that is the one
// folder that the permit names. If the permit names "/", all files go back to their own drives. If
// it names a drive's root such as C:\, that drive's files go back to their places. All other paths,
// such as dumps, go below the named drive, or below the system drive for "/".
func (r *restore) listDestinations(ctx context.Context) (all []destination, _ error) {
	dir := filepath.Clean(r.permit.GetDir())
	// Only a root is its own parent. Any other folder receives all the files.
	if filepath.Dir(dir) != dir {
		return []destination{r.permitDestination()}, nil
	}

	allDrives := dir == `\`
	if allDrives {
		systemDir, err := windows.GetSystemDirectory()
		if err != nil {
			return nil, err
		}
		dir = filepath.VolumeName(systemDir) + `\`
	}

	// Group the paths by destination. A snapshot has C:\Users as /C/Users.
	paths, err := r.wantedOrTopFolders(ctx)
	for _, path := range paths {
		dest := destination{dir: dir, root: "/", near: path}
		drive, below, _ := strings.Cut(path[1:], "/")
		isDrive := len(drive) == 1 && drive >= "A" && drive <= "Z"
		if isDrive && (allDrives || strings.EqualFold(dir, drive+`:\`)) {
			dest = destination{dir: drive + `:\`, root: "/" + drive, near: below}
		}

		i := slices.IndexFunc(all, func(other destination) bool { return other.root == dest.root })
		if i < 0 {
			i = len(all)
			all = append(all, dest)
		}
		all[i].wanted = append(all[i].wanted, path)
	}
	return all, err
}

// wantedOrTopFolders returns the permit's paths. If the permit has none, it returns the top-level
// entries of the backup, which are its drives and dumps.
func (r *restore) wantedOrTopFolders(ctx context.Context) (paths []string, _ error) {
	for _, path := range r.permit.GetPaths() {
		paths = append(paths, restic.SnapshotPath(path))
	}
	if len(paths) > 0 {
		return paths, nil
	}

	for _, snapshot := range r.snapshotIDs {
		err := r.repo.List(ctx, snapshot, []string{"/"}, func(path string, _ *snapshotv1.Entry) { paths = append(paths, restic.SnapshotPath(path)) })
		if err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// realPath is like filepath.EvalSymlinks, but also resolves junctions.
func realPath(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		// The file may be in use. restic can still read it from the shadow copy.
		return filepath.EvalSymlinks(path)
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
