package scriptsource

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"warren/node/fault"
)

// gitTimeout limits the total time for cloning a repository and reading its files.
const gitTimeout = 5 * time.Minute

func isBareRepository(folder string) bool {
	head, headErr := os.Stat(filepath.Join(folder, "HEAD"))
	_, objectsErr := os.Stat(filepath.Join(folder, "objects"))
	return headErr == nil && objectsErr == nil && head.Mode().IsRegular()
}

// readRepository makes a bare, shallow clone of the source in a temporary folder, and returns the
// files under subdir.
func (s Source) readRepository(ctx context.Context, subdir string) ([]File, error) {
	if strings.HasPrefix(s.Location, "-") || strings.HasPrefix(s.Ref, "-") {
		return nil, fault.New(fault.Invalid, "a repository or a ref cannot begin with -").Try("a URL such as https://example.com/scripts.git")
	}

	ctx, cancel := context.WithTimeout(ctx, gitTimeout)
	defer cancel()
	clone, err := os.MkdirTemp("", "warren-import-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(clone) }()

	args := []string{"clone", "--quiet", "--bare", "--no-local", "--depth=1", "--template="}
	if s.Ref != "" {
		args = append(args, "--branch="+s.Ref)
	}
	if _, err := runGit(ctx, append(args, "--", s.Location, clone)...); err != nil {
		return nil, err
	}

	listing, err := runGit(ctx, "--git-dir="+clone, "ls-tree", "-r", "-l", "-z", "--full-tree", "HEAD")
	if err != nil {
		return nil, fault.New(fault.NotFound, "the repository has no commit on its default branch").Try("--ref BRANCH")
	}

	var entries []entry
	for line := range strings.SplitSeq(string(listing), "\x00") {
		metadata, name, _ := strings.Cut(line, "\t")
		fields := strings.Fields(metadata) // mode, type, object, size
		name, inside := strings.CutPrefix(name, subdir+"/")
		isOutside := !inside && subdir != "."
		if len(fields) != 4 || isOutside || isHidden(name) {
			continue
		}
		if len(entries) == maxEntries {
			return nil, tooManyError(maxEntries, "files")
		}

		size, _ := strconv.ParseInt(fields[3], 10, 64) // a submodule has no size
		// In git, mode 120000 is a symbolic link, and mode 160000 is a submodule.
		entries = append(entries, entry{
			path: name, size: size, mode: map[string]fs.FileMode{"120000": fs.ModeSymlink, "160000": fs.ModeDir}[fields[0]],
			read: func() ([]byte, error) { return runGit(ctx, "--git-dir="+clone, "cat-file", "blob", fields[2]) },
		})
	}
	if len(entries) == 0 && subdir != "." {
		return nil, noFolderError(subdir)
	}

	files, err := readScripts(entries)
	if ctx.Err() != nil {
		return nil, interruptedError()
	}
	return files, err
}

func interruptedError() error {
	return fault.New(fault.Unavailable, "git was interrupted, or took longer than %s", gitTimeout).Try("git clone, and import the folder")
}

// runGit runs git and returns its standard output. Git uses the user's own settings and
// credentials, but may not use a transport that runs a command. In case a git hook has called
// warren, the variables that point to the hook's repository are removed.
func runGit(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return slices.Contains([]string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY", "GIT_QUARANTINE_PATH"}, name)
	})
	cmd.Env = append(cmd.Env, "GIT_ALLOW_PROTOCOL=https:ssh:file")
	cmd.WaitDelay = time.Second

	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, exec.ErrNotFound):
		return nil, fault.New(fault.Unavailable, "importing a repository needs the program git").Try("install git, or import a folder")
	case ctx.Err() != nil:
		return nil, interruptedError()
	}

	message := strings.Join(strings.Fields(stderr.String()), " ")
	message = regexp.MustCompile(`://[^/ ]*@`).ReplaceAllString(message, "://") // remove any token from a URL
	return nil, fault.New(fault.Unavailable, "git says %.300q", cmp.Or(message, err.Error())).Try("a repository that git clone can read over https or ssh")
}
