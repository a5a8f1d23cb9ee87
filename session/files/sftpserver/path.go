package sftpserver

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"warren/session/account"
)

// maxLinks is how many links Linux follows in one path.
const maxLinks = 40

var errNoUser = errors.New("no such user")

// lookUp performs a request whose response is a single path.
func (s *server) lookUp(r request) (found string, err error) {
	switch r.op {
	case opReadlink:
		err = s.withLocalPath(r.path, func(path string) (err error) {
			found, err = os.Readlink(path)
			return err
		})
		return toSFTPPath(found), err
	case opHomeDirectory:
		if r.user == "" {
			return s.realPath(".")
		}
		if found, err = account.HomeOf(r.user); err != nil {
			return "", fmt.Errorf("there is no user %.64q", r.user)
		}
		return toSFTPPath(found), nil
	case opExpandPath:
		return s.expandPath(r.path)
	default:
		return s.realPath(r.path)
	}
}

// expandPath returns the canonical form of a path that may begin with ~ or ~user.
func (s *server) expandPath(path string) (string, error) {
	if rest, tilde := strings.CutPrefix(path, "~"); tilde {
		user, inside, _ := strings.Cut(rest, "/")
		home := "."
		if user != "" {
			found, err := account.HomeOf(user)
			if err != nil {
				return "", errNoUser
			}
			home = toSFTPPath(found)
		}

		path = home
		if inside != "" {
			path += "/" + inside
		}
	}

	// A path with a final slash must exist. The response has no such slash, so scp would otherwise
	// create a file of that name.
	if strings.HasSuffix(path, "/") {
		const followLinks = true
		if _, err := s.statPath(path, followLinks); err != nil {
			return "", err
		}
	}
	return s.realPath(path)
}

// resolvePath removes links and dots from an absolute local path. The last element need not exist,
// because scp -r resolves a folder before it creates it.
func resolvePath(path string) (string, error) {
	for range maxLinks {
		_, err := os.Stat(path) // EvalSymlinks has no error number for a loop
		if err == nil {
			return filepath.EvalSymlinks(path)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}

		dir, name := filepath.Split(strings.TrimRight(path, string(filepath.Separator)))
		if dir, err = filepath.EvalSymlinks(dir); err != nil {
			return "", err
		}

		// The last element is missing, or is a dangling link, which the next round follows.
		missing := filepath.Join(dir, name)
		if path, err = os.Readlink(missing); err != nil {
			return missing, nil
		}
		if !filepath.IsAbs(path) {
			path = dir + string(filepath.Separator) + path
		}
	}
	return "", syscall.ELOOP
}
