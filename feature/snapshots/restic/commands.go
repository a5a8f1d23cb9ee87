package restic

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/url"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// Result is the progress or the outcome of a backup or a restore.
type Result struct {
	// Snapshot is the ID of the snapshot that a backup has made. It is empty until the backup ends.
	Snapshot string
	// Files and Bytes count the work done so far. TotalBytes is the total that restic expects.
	Files, Bytes, TotalBytes int64
	// FileErrors sums up the errors about files that restic has left out. It is empty if there were
	// none.
	FileErrors string
}

// runWithProgress runs a backup or a restore. It calls progress for each status message of restic,
// and returns the counts of the last message.
func (r Repository) runWithProgress(ctx context.Context, stdin io.Reader, progress func(Result), args ...string) (result Result, err error) {
	type status struct {
		Type           string `json:"message_type"`
		Snapshot       string `json:"snapshot_id"`
		TotalBytes     int64  `json:"total_bytes"`
		FilesDone      int64  `json:"files_done"`
		BytesDone      int64  `json:"bytes_done"`
		FilesProcessed int64  `json:"total_files_processed"`
		BytesProcessed int64  `json:"total_bytes_processed"`
		FilesRestored  int64  `json:"files_restored"`
		BytesRestored  int64  `json:"bytes_restored"`
	}

	stdout := jsonLines(func(s status) {
		if s.Type != "status" && s.Type != "summary" {
			return
		}
		// A backup's status, a backup's summary and a restore's messages name their counts
		// differently. Only one term of each sum is set.
		result = Result{
			Snapshot: s.Snapshot, TotalBytes: s.TotalBytes,
			Files: s.FilesDone + s.FilesProcessed + s.FilesRestored, Bytes: s.BytesDone + s.BytesProcessed + s.BytesRestored,
		}
		progress(result)
	})

	fileErrors, err := r.runRestic(ctx, stdin, stdout, args...)
	result.FileErrors = fileErrors
	return result, err
}

// dumpTag is the second tag of a dump's snapshot, after the plan's name.
const dumpTag = "dump"

// Label describes a new snapshot.
type Label struct {
	// Host and Plan become the snapshot's host and tag, by which users of plain restic tell
	// snapshots apart.
	Host, Plan string
	// Parent is the ID of an earlier snapshot. Backup does not read the files that are unchanged
	// since that snapshot. If Parent is empty, restic uses the last snapshot with the same host,
	// tag and paths. The tag alone would also match the plan's dumps.
	Parent string
	// Accounts is stored in the snapshot, from which Repository.Accounts reads it back.
	Accounts Accounts
}

// Backup saves files and folders. On Windows it reads them from a shadow copy, and leaves out files
// that exist only in a cloud.
func (r Repository) Backup(ctx context.Context, label Label, paths, excludes []string, progress func(Result)) (Result, error) {
	r = r.avoidFullDisks()
	r.lowPriority = true

	args := []string{"backup", "--host=" + label.Host, "--tag=" + label.Plan, "--parent=" + label.Parent, "--group-by=host,tags,paths", "--files-from-raw=-"}
	if runtime.GOOS == "windows" {
		args = append(args, "--use-fs-snapshot", "--exclude-cloud-files")
	}
	for _, pattern := range slices.Concat(excludes, label.Accounts.asExcludePatterns()) {
		args = append(args, "--exclude="+pattern)
	}

	if r.BlocksLinks {
		r.extraEnv = append(slices.Clip(r.extraEnv), checkedFoldersVariable(paths))
	}

	list := strings.Join(paths, "\x00") + "\x00"
	result, err := r.runWithProgress(ctx, strings.NewReader(list), progress, args...)
	// If the cache's disk has failed during the backup, try again without a cache.
	if r.Cache != "" && errors.Is(err, ErrFailed) && strings.Contains(err.Error(), r.Cache) {
		r.Cache = ""
		return r.Backup(ctx, label, paths, excludes, progress)
	}
	return result, err
}

// checkedFoldersVariable returns the environment variable that lists the parent folders of paths.
// warren's build of restic follows links only on the way to those folders.
func checkedFoldersVariable(paths []string) string {
	var folders []string
	for _, file := range paths {
		folders = append(folders, filepath.Dir(file))
	}
	slices.Sort(folders)
	return "RESTIC_WARREN_CHECKED=" + url.Values{"folder": slices.Compact(folders)}.Encode()
}

// BackupStream saves a stream as one file with the given name. restic treats any end of the stream
// as success, so a stream that fails has to cancel ctx before it returns its error.
func (r Repository) BackupStream(ctx context.Context, label Label, name string, stream io.Reader, progress func(Result)) (Result, error) {
	r = r.avoidFullDisks()
	r.lowPriority = true
	return r.runWithProgress(ctx, stream, progress, "backup", "--host="+label.Host, "--tag="+label.Plan+","+dumpTag, "--stdin", "--stdin-filename="+name)
}

// SnapshotPath returns the name that an absolute path has inside a snapshot: /C/Users for C:\Users.
func SnapshotPath(p string) string {
	if len(p) >= 2 && p[0] != '/' && p[1] == ':' {
		p = strings.ToUpper(p[:1]) + "/" + strings.ReplaceAll(p[2:], `\`, "/")
	}
	return path.Clean("/" + p)
}

// Contains reports whether path is folder or lies below it. Both are paths within a snapshot.
func Contains(folder, path string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(folder, "/")+"/")
}

// Init creates the repository.
func (r Repository) Init(ctx context.Context) error {
	_, err := r.runRestic(ctx, nil, nil, "init")
	return err
}

// Check reads all data in the repository. It fails with ErrFailed if any data is damaged.
func (r Repository) Check(ctx context.Context) error {
	r.lowPriority = true
	_, err := r.runRestic(ctx, nil, nil, "check", "--read-data")
	return err
}

// Prune removes the data that no snapshot needs.
func (r Repository) Prune(ctx context.Context) error {
	r.lowPriority = true
	_, err := r.runRestic(ctx, nil, nil, "prune")
	return err
}

// Snapshot is restic's own description of a snapshot. All its fields but ID come from the machine
// that made the snapshot, and are not verified.
type Snapshot struct {
	ID   string `json:"-"`
	Time time.Time
	// Paths keeps the order in which the paths were passed to Backup.
	Paths, Tags, Excludes []string
	// Original is set for a snapshot that a person has rewritten or repaired.
	Original string
	Summary  struct {
		Files int64 `json:"total_files_processed"`
		Bytes int64 `json:"total_bytes_processed"`
	}
}

// IsDump reports whether BackupStream has made the snapshot.
func (s Snapshot) IsDump() bool { return len(s.Tags) == 2 && s.Tags[1] == dumpTag }

// Describe reads a snapshot's description exactly as it is stored. It does not use "restic
// snapshots", which would sort the paths.
func (r Repository) Describe(ctx context.Context, id string) (Snapshot, error) {
	snapshot := Snapshot{ID: id}
	var output bytes.Buffer
	_, err := r.runRestic(ctx, nil, &output, "cat", "--no-lock", "--", "snapshot", id)
	if err == nil {
		err = json.Unmarshal(output.Bytes(), &snapshot)
	}
	return snapshot, err
}

// List calls visit for each of the given paths that the snapshot contains, and for the entries
// directly inside those paths.
func (r Repository) List(ctx context.Context, snapshot string, paths []string, visit func(path string, entry *snapshotv1.Entry)) error {
	type node struct {
		Message          string `json:"message_type"`
		Name, Type, Path string
		Size             int64
		Mtime            time.Time
	}
	stdout := jsonLines(func(n node) {
		if n.Message == "node" {
			visit(n.Path, &snapshotv1.Entry{Name: n.Name, Type: n.Type, Bytes: n.Size, Modified: n.Mtime.UnixMilli()})
		}
	})

	args := append([]string{"ls", "--no-lock", "--", snapshot}, paths...)
	_, err := r.runRestic(ctx, nil, stdout, args...)
	return err
}

// ErrSampleDiffers means that a restored sample does not have the hash that the backed-up machine
// computed from the original file.
var ErrSampleDiffers = errors.New("it differs from what the machine has read")

// CompareSample restores the beginning of a file from a snapshot, and fails with ErrSampleDiffers
// unless those bytes have the sample's hash.
func (r Repository) CompareSample(ctx context.Context, snapshot string, sample *snapshotv1.Sample) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	hasher := &prefixHasher{sum: sha256.New(), remaining: sample.GetLength(), onExcess: cancel}
	_, err := r.runRestic(ctx, nil, hasher, "dump", "--no-lock", "--", snapshot, sample.GetPath())
	if hasher.remaining < 0 {
		err = nil // restic was stopped on purpose, because the file is longer than the sample
	}

	if err == nil && !bytes.Equal(hasher.sum.Sum(nil), sample.GetSha256()) {
		err = ErrSampleDiffers
	}
	if err != nil {
		return fmt.Errorf("restore %.200s: %w", sample.GetPath(), err)
	}
	return nil
}

// prefixHasher hashes the first bytes that are written to it, and calls onExcess when more follow.
type prefixHasher struct {
	sum hash.Hash
	// remaining is the number of bytes still to be hashed. It is negative once excess bytes have
	// arrived.
	remaining int64
	onExcess  func()
}

func (p *prefixHasher) Write(b []byte) (int, error) {
	wanted := max(0, min(int64(len(b)), p.remaining))
	p.sum.Write(b[:wanted])
	p.remaining -= int64(len(b))
	if p.remaining < 0 {
		p.onExcess()
	}
	return len(b), nil
}
