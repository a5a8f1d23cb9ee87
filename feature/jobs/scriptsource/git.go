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

// gitTimeout bounds the clone and the reading together.
const gitTimeout = 5 * time.Minute

func isBare(folder string) bool {
	head, noHead := os.Stat(filepath.Join(folder, "HEAD"))
	_, noObjects := os.Stat(filepath.Join(folder, "objects"))
	return noHead == nil && noObjects == nil && head.Mode().IsRegular()
}

func (s Source) readRepository(ctx context.Context, within string) ([]File, error) {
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
	if _, err := git(ctx, append(args, "--", s.Location, clone)...); err != nil {
		return nil, err
	}
	listing, err := git(ctx, "--git-dir="+clone, "ls-tree", "-r", "-l", "-z", "--full-tree", "HEAD")
	if err != nil {
		return nil, fault.New(fault.NotFound, "the repository has no commit on its default branch").Try("--ref BRANCH")
	}
	var entries []entry
	for line := range strings.SplitSeq(string(listing), "\x00") {
		about, name, _ := strings.Cut(line, "\t")
		fields := strings.Fields(about) // mode, type, object, size
		name, inside := strings.CutPrefix(name, within+"/")
		isOutside := !inside && within != "."
		if len(fields) != 4 || isOutside || hidden(name) {
			continue
		}
		if len(entries) == maxEntries {
			return nil, tooMany(maxEntries, "files")
		}
		size, _ := strconv.ParseInt(fields[3], 10, 64) // a submodule has none
		entries = append(entries, entry{
			path: name, size: size, mode: map[string]fs.FileMode{"120000": fs.ModeSymlink, "160000": fs.ModeDir}[fields[0]],
			read: func() ([]byte, error) { return git(ctx, "--git-dir="+clone, "cat-file", "blob", fields[2]) },
		})
	}
	if len(entries) == 0 && within != "." {
		return nil, noFolder(within)
	}
	files, err := scripts(entries)
	if ctx.Err() != nil {
		return nil, unfinished()
	}
	return files, err
}

func unfinished() error {
	return fault.New(fault.Unavailable, "git was interrupted, or took longer than %s", gitTimeout).Try("git clone, and import the folder")
}

// git runs with the person's own settings and credentials, but with no transport that
// is a command, and apart from any repository whose hook has called warren.
func git(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		return slices.Contains([]string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY", "GIT_QUARANTINE_PATH"}, name)
	})
	cmd.Env = append(cmd.Env, "GIT_ALLOW_PROTOCOL=https:ssh:file")
	cmd.WaitDelay = time.Second
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	switch {
	case err == nil:
		return out, nil
	case errors.Is(err, exec.ErrNotFound):
		return nil, fault.New(fault.Unavailable, "importing a repository needs the program git").Try("install git, or import a folder")
	case ctx.Err() != nil:
		return nil, unfinished()
	}
	why := strings.Join(strings.Fields(said.String()), " ")
	why = regexp.MustCompile(`://[^/ ]*@`).ReplaceAllString(why, "://") // a token in the URL
	return nil, fault.New(fault.Unavailable, "git says %.300q", cmp.Or(why, err.Error())).Try("a repository that git clone can read over https or ssh")
}
