package inventory

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

const (
	sshdFolder = "/etc/ssh"
	// maxMatches bounds three things: the files that match one pattern, the entries of a folder
	// that is searched, and the files of sshd's settings.
	maxMatches = 1000
)

// sshdSettings returns the arguments of all lines with the given keyword in sshd_config(5) and in
// the files that it includes. It ignores the conditions of Match blocks. After an error it still
// returns the arguments that it could read.
func (m machine) sshdSettings(folder, keyword string) (arguments []string, firstErr error) {
	// Always read sshd_config.d, because some systems keep the main file below /usr and include
	// that folder from there.
	patterns := []string{folder + "/sshd_config", folder + "/sshd_config.d/*.conf"}
	seen := map[string]bool{}
	for ; len(patterns) > 0 && len(seen) < maxMatches; patterns = patterns[1:] {
		names, err := m.expandPattern(patterns[0])
		firstErr = cmp.Or(firstErr, err)
		for _, name := range names {
			if seen[name] {
				continue
			}
			seen[name] = true

			text, err := os.ReadFile(m.fullPath(name))
			if !isAbsent(err) && !errors.Is(err, syscall.EISDIR) {
				firstErr = cmp.Or(firstErr, err)
			}
			arguments = append(arguments, sshdArguments(string(text), keyword, folder)...)
			for _, included := range sshdArguments(string(text), "Include", folder) {
				patterns = append(patterns, path.Join(ifElse(isAbsolute(included), "", folder), included))
			}
		}
	}
	return arguments, firstErr
}

// sshdArguments returns the arguments of the lines with the given keyword in one file's text. On
// Windows an argument can contain __PROGRAMDATA__, which stands for the parent of the settings
// folder.
func sshdArguments(text, keyword, folder string) (arguments []string) {
	wordPattern := regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\\ |\S)+`)
	unquote := strings.NewReplacer(`"`, "", `'`, "", `\ `, " ", "__PROGRAMDATA__", path.Dir(folder))

	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line = strings.TrimSpace(line)
		end := strings.IndexAny(line, " \t=")
		if end < 0 || !strings.EqualFold(line[:end], keyword) {
			continue
		}

		for _, argument := range wordPattern.FindAllString(strings.TrimLeft(line[end:], " \t="), -1) {
			if strings.HasPrefix(argument, "#") {
				break
			}
			arguments = append(arguments, filepath.ToSlash(unquote.Replace(argument)))
		}
	}
	return arguments
}

// isAbsolute reports whether a path with forward slashes is absolute. On Windows it may begin with
// a drive.
func isAbsolute(name string) bool { return path.IsAbs(name) || filepath.IsAbs(name) }

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// expandPattern returns the paths that match a pattern, as in glob(3). Parts without wildcards are
// not checked, so the paths need not exist. Unlike filepath.Glob, it is bounded, and returns an
// error for a folder that it cannot read.
func (m machine) expandPattern(pattern string) (matches []string, firstErr error) {
	if !strings.ContainsAny(pattern, "*?[") {
		return []string{pattern}, nil
	}

	parent, last := path.Split(path.Clean(pattern))
	folders, firstErr := m.expandPattern(path.Clean(parent))
	for _, folder := range folders {
		names, err := m.matchInFolder(folder, last)
		if !isAbsent(err) {
			firstErr = cmp.Or(firstErr, err)
		}
		for _, name := range names {
			if len(matches) == maxMatches {
				return matches, fmt.Errorf("more than %d files match %s", maxMatches, pattern)
			}
			matches = append(matches, path.Join(folder, name))
		}
	}
	return matches, firstErr
}

// matchInFolder returns the sorted names in a folder that match one path element of a pattern.
func (m machine) matchInFolder(folder, pattern string) ([]string, error) {
	if !strings.ContainsAny(pattern, "*?[") {
		return []string{pattern}, nil
	}

	f, err := os.Open(m.fullPath(folder) + "/.") // the dot keeps a pipe of that name from being opened
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(maxMatches + 1)
	if len(names) > maxMatches {
		err = fmt.Errorf("%s has more than %d files", folder, maxMatches)
	}

	slices.Sort(names)
	names = slices.DeleteFunc(names, func(name string) bool {
		matches, _ := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name) // a malformed pattern matches only itself
		isHidden := strings.HasPrefix(name, ".") && !strings.HasPrefix(pattern, ".")
		return name != pattern && (!matches || isHidden)
	})
	return names, ifElse(errors.Is(err, io.EOF), nil, err)
}
