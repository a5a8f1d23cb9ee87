package restic

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"path"
	"runtime"
	"strings"
	"time"

	snapshotv1 "warren/api/warren/snapshot/v1"
)

// Result is what a backup or a restore has done so far.
type Result struct {
	// Snapshot is the ID of a backup that is complete.
	Snapshot                 string
	Files, Bytes, TotalBytes int64
	// Complaints are about files that were left out.
	Complaints string
	// Warning is about metadata that was left out.
	Warning string
}

// counted runs a backup or a restore.
func (r Repository) counted(ctx context.Context, stdin io.Reader, progress func(Result), args ...string) (out Result, err error) {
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
	complained, err := r.run(ctx, stdin, messages(func(s status) {
		if s.Type != "status" && s.Type != "summary" {
			return
		}
		// Each kind of message has one of the three counts.
		out = Result{
			Snapshot: s.Snapshot, TotalBytes: s.TotalBytes,
			Files: s.FilesDone + s.FilesProcessed + s.FilesRestored, Bytes: s.BytesDone + s.BytesProcessed + s.BytesRestored,
		}
		progress(out)
	}), args...)
	out.Complaints = complained
	return out, err
}

// Label is what people who use plain restic tell snapshots apart by.
type Label struct{ Host, Plan string }

// Backup saves files and folders. On Windows it reads them from a shadow copy.
func (r Repository) Backup(ctx context.Context, l Label, paths, excludes []string, progress func(Result)) (Result, error) {
	r.background = true
	args := []string{"backup", "--host=" + l.Host, "--tag=" + l.Plan, "--group-by=host,tags", "--files-from-raw=-"}
	if runtime.GOOS == "windows" {
		args = append(args, "--use-fs-snapshot")
	}
	for _, pattern := range excludes {
		args = append(args, "--exclude="+pattern)
	}
	return r.counted(ctx, strings.NewReader(strings.Join(paths, "\x00")+"\x00"), progress, args...)
}

// BackupStream saves a stream as one file. restic takes any end of the stream for its proper
// end, so a stream that breaks has to cancel ctx before it returns its error.
func (r Repository) BackupStream(ctx context.Context, l Label, name string, stream io.Reader, progress func(Result)) (Result, error) {
	r.background = true
	return r.counted(ctx, stream, progress, "backup", "--host="+l.Host, "--tag="+l.Plan+",dump", "--stdin", "--stdin-filename="+name)
}

// Restore writes paths of a snapshot below a new folder; no path is all of them. Its Files count
// folders too. An extended attribute that the folder's file system refuses is only a Warning.
func (r Repository) Restore(ctx context.Context, snapshot string, paths []string, dir string, progress func(Result)) (Result, error) {
	args := []string{"restore", "--no-lock", "--sparse", "--target=" + dir}
	for _, p := range paths {
		args = append(args, "--include="+Literal(p))
	}
	first, err := r.counted(ctx, nil, progress, append(args, "--", snapshot)...)
	if !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), "xattr.") {
		return first, err
	}
	// The second run checks the files, keeps the attributes that were set, and shows any other error.
	second, secondErr := r.counted(ctx, nil, func(Result) {}, append(args, "--exclude-xattr=*", "--", snapshot)...)
	first.Complaints = second.Complaints
	cause := strings.TrimPrefix(err.Error(), ErrFailed.Error()+": ")
	cause = strings.ReplaceAll(cause, dir, "")
	first.Warning = "some extended attributes could not be restored: " + cause
	return first, secondErr
}

// Literal is the pattern that matches one path alone.
func Literal(path string) string {
	if runtime.GOOS != "windows" {
		path = strings.ReplaceAll(path, `\`, `\\`)
	}
	return strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]").Replace(path)
}

// SnapshotPath is what a snapshot calls an absolute path: /C/Users for C:\Users.
func SnapshotPath(p string) string {
	if len(p) >= 2 && p[0] != '/' && p[1] == ':' {
		p = strings.ToUpper(p[:1]) + "/" + strings.ReplaceAll(p[2:], `\`, "/")
	}
	return path.Clean("/" + p)
}

// Init makes the repository.
func (r Repository) Init(ctx context.Context) error {
	_, err := r.run(ctx, nil, nil, "init")
	return err
}

// Check reads all data, and fails with ErrFailed where some is damaged.
func (r Repository) Check(ctx context.Context) error {
	r.background = true
	_, err := r.run(ctx, nil, nil, "check", "--read-data")
	return err
}

// Prune removes the data that no snapshot needs.
func (r Repository) Prune(ctx context.Context) error {
	r.background = true
	_, err := r.run(ctx, nil, nil, "prune")
	return err
}

// List calls each for those of the paths that a snapshot has, and for what is directly in them.
func (r Repository) List(ctx context.Context, snapshot string, paths []string, each func(path string, e *snapshotv1.Entry)) error {
	type node struct {
		Message          string `json:"message_type"`
		Name, Type, Path string
		Size             int64
		Mtime            time.Time
	}
	_, err := r.run(ctx, nil, messages(func(n node) {
		if n.Message == "node" {
			each(n.Path, &snapshotv1.Entry{Name: n.Name, Type: n.Type, Bytes: n.Size, Modified: n.Mtime.UnixMilli()})
		}
	}), append([]string{"ls", "--no-lock", "--", snapshot}, paths...)...)
	return err
}

// ErrDiffers says that a restored sample does not have the hash that its machine has read.
var ErrDiffers = errors.New("it differs from what the machine has read")

// Compare restores a sample from a snapshot, and compares its hash.
func (r Repository) Compare(ctx context.Context, snapshot string, sample *snapshotv1.Sample) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	start := &prefix{sum: sha256.New(), left: sample.GetLength(), enough: cancel}
	_, err := r.run(ctx, nil, start, "dump", "--no-lock", "--", snapshot, sample.GetPath())
	if start.left < 0 || err == nil {
		err = nil
		if !bytes.Equal(start.sum.Sum(nil), sample.GetSha256()) {
			err = ErrDiffers
		}
	}
	if err != nil {
		return fmt.Errorf("restore %.200s: %w", sample.GetPath(), err)
	}
	return nil
}

// prefix hashes the first bytes that are written to it, and calls enough when more follow.
type prefix struct {
	sum    hash.Hash
	left   int64
	enough func()
}

func (p *prefix) Write(b []byte) (int, error) {
	p.sum.Write(b[:max(0, min(int64(len(b)), p.left))])
	if p.left -= int64(len(b)); p.left < 0 {
		p.enough()
	}
	return len(b), nil
}
