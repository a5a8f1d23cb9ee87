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

// RestoreResult is the outcome of a restore that has run to its end. Its paths are paths within the
// snapshot, in the form that ReportedPath returns.
type RestoreResult struct {
	Result
	// Failed maps each file or folder that is missing or incomplete to the reason.
	Failed map[string]string
	// ChownFailed is the set of files that restic could not give their saved owners.
	ChownFailed map[string]bool
	// ReadError is the first failure that was caused by the repository, and not by the target's
	// disk.
	ReadError string
	// MetadataError is the first failure to set an owner, a mode, a time or an attribute.
	MetadataError string
}

// ReportedPath returns a path as restic reports it in JSON, with U+FFFD for each byte that is not
// UTF-8.
func ReportedPath(path string) string { return string([]rune(path)) }

// metadataErrorPattern matches the errors that leave a file's content intact. After any other
// error, the file counts as failed.
var metadataErrorPattern = regexp.MustCompile(`^(lchown |chmod |xattr\.|failed to restore timestamp|[gs]et EA failed|error restoring (creation time|file attributes|security descriptor))`)

// Restore writes the given paths of a snapshot below the new folder dir. Without paths, it restores
// the whole snapshot. If it returns an error, nothing in dir can be trusted.
func (r Repository) Restore(ctx context.Context, snapshot string, paths []string, dir string, progress func(Result)) (RestoreResult, error) {
	args := []string{"restore", "--no-lock", "--sparse", "--target=" + dir}
	for _, p := range paths {
		args = append(args, "--include="+LiteralPattern(p))
	}

	restored := RestoreResult{Failed: map[string]string{}, ChownFailed: map[string]bool{}}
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

	// restic prints its count of errors only after the last file. If the count matches, the restore
	// has run to its end and every failed file is known, so the restore as a whole has not failed.
	if errors.Is(err, ErrFailed) && strings.Contains(exitMessage, fmt.Sprintf("There were %d errors", errorCount)) {
		err = nil
	}
	return restored, err
}

// addError classifies one error that restic has printed during a restore into dir, and records it.
func (r *RestoreResult) addError(line errorLine, dir string) {
	path := filepath.ToSlash(line.Item)
	message := line.Error.Message
	reason := strings.Join(strings.Fields(strings.ReplaceAll(message, dir, "")), " ")
	reason = fmt.Sprintf("%.*s", maxErrorLength, reason)

	switch {
	case r.Failed[path] != "": // a file's later errors follow from its first
	case metadataErrorPattern.MatchString(message):
		r.MetadataError = cmp.Or(r.MetadataError, reason)
		if strings.HasPrefix(message, "lchown ") {
			r.ChownFailed[path] = true
		}
	// An error that names the target folder comes from the local disk.
	case strings.Contains(message, dir):
		r.Failed[path] = "it cannot be written: " + strings.Replace(reason, " "+line.Item+":", ":", 1)
	// The store answers with status 403 when it has given up on a file that its disk or bucket
	// cannot read.
	case strings.Contains(message, "(403)"):
		r.Failed[path] = "it cannot be read from the store's disk or bucket; warren snapshots says why"
		r.ReadError = cmp.Or(r.ReadError, reason)
	default:
		r.Failed[path] = "it cannot be read from the store: " + reason
		r.ReadError = cmp.Or(r.ReadError, reason)
	}
}
