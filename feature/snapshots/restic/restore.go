package restic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// Restored is the outcome of a restore that has run to its end. Its paths are paths within the
// snapshot, as ReportedPath returns them.
type Restored struct {
	Result
	// Failed has the reason for each file or folder that is missing or incomplete.
	Failed map[string]string
	// Unowned has the files that did not get their owners.
	Unowned map[string]bool
	// ReadError is the first failure that lies with the repository, and not with the target's disk.
	ReadError string
	// MetadataError is the first owner, mode, time or attribute that the target has refused.
	MetadataError string
}

// ReportedPath returns a path as restic's JSON has it, with U+FFFD for each byte that is not UTF-8.
func ReportedPath(path string) string { return string([]rune(path)) }

// metadataError matches the errors that leave a file's content whole. Any other fails the file.
var metadataError = regexp.MustCompile(`^(lchown |chmod |xattr\.|failed to restore timestamp|[gs]et EA failed|error restoring (creation time|file attributes|security descriptor))`)

// Restore writes the given paths of a snapshot, or all of it if there are none, below the new folder
// dir. If it returns an error, nothing in dir can be trusted.
func (r Repository) Restore(ctx context.Context, snapshot string, paths []string, dir string, progress func(Result)) (Restored, error) {
	args := []string{"restore", "--no-lock", "--sparse", "--target=" + dir}
	for _, p := range paths {
		args = append(args, "--include="+LiteralPattern(p))
	}

	restored := Restored{Failed: map[string]string{}, Unowned: map[string]bool{}}
	var errorCount int
	var exitMessage string
	r.errorOutput = jsonLines(func(line errorLine) {
		if line.Type == "error" {
			errorCount++
			restored.addError(line, dir)
		} else {
			exitMessage = line.Message
		}
	})
	result, err := r.runWithProgress(ctx, nil, progress, append(args, "--", snapshot)...)
	restored.Result = result

	// restic counts its errors only after the last file, so this message shows that all are known.
	if errors.Is(err, ErrFailed) && strings.Contains(exitMessage, fmt.Sprintf("There were %d errors", errorCount)) {
		err = nil
	}
	return restored, err
}

func (r *Restored) addError(line errorLine, dir string) {
	path := filepath.ToSlash(line.Item)
	message := line.Error.Message
	reason := strings.Join(strings.Fields(strings.ReplaceAll(message, dir, "")), " ")
	reason = fmt.Sprintf("%.*s", maxComplaintLength, reason)

	switch {
	case r.Failed[path] != "": // the later errors follow from the first
	case metadataError.MatchString(message):
		r.MetadataError = cmp.Or(r.MetadataError, reason)
		if strings.HasPrefix(message, "lchown ") {
			r.Unowned[path] = true
		}
	case strings.Contains(message, dir):
		r.Failed[path] = "it cannot be written: " + strings.Replace(reason, " "+line.Item+":", ":", 1)
	case strings.Contains(message, "(403)"):
		r.Failed[path] = "it cannot be read from the store's disk or bucket; warren snapshots says why"
		r.ReadError = cmp.Or(r.ReadError, reason)
	default:
		r.Failed[path] = "it cannot be read from the store: " + reason
		r.ReadError = cmp.Or(r.ReadError, reason)
	}
}
