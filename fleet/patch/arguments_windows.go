package patch

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/windows/registry"

	"warren/fleet/internal/winpkg"
	"warren/fleet/internal/winsys"
)

// checkTrustedArguments fails if a user can change or create a file that a program's arguments
// name, such as the script of cmd or the library of rundll32. It first expands environment
// variables, as cmd and PowerShell would.
func checkTrustedArguments(args string) error {
	args, err := registry.ExpandString(regexp.MustCompile(`(?i)\$env:(\w+)|\$\{env:([^}]+)\}`).ReplaceAllString(args, "%${1}${2}%"))
	if err != nil {
		return fmt.Errorf("expand the variables in its arguments: %w", err)
	}

	for _, candidates := range namedPaths(args) {
		if err := checkTrustedPath(candidates); err != nil {
			return fmt.Errorf("its uninstaller's arguments name a path that is not safe: %w: check it, and close it to users or start the uninstaller with warren run", err)
		}
	}
	return nil
}

// checkTrustedPath checks those candidates for one path that exist. If the longest candidate does
// not exist, a user might create it, so its nearest existing parent folder is checked too.
func checkTrustedPath(candidates []string) error {
	var path, longestExisting string
	for _, path = range candidates {
		system32 := winsys.SystemFile("") // the program's working folder
		// Refuse a path on a share, and make any other path absolute.
		switch {
		case strings.HasPrefix(path, `\\`):
			return &winpkg.ExposedError{Path: candidates[len(candidates)-1], Who: "another machine"}
		case path[0] == '\\':
			path = filepath.VolumeName(system32) + path
		case path[0] == '.':
			path = filepath.Join(system32, path)
		}
		if info, err := os.Stat(path); err == nil {
			if _, err := winpkg.TrustedFile(path, !info.IsDir()); err != nil {
				return err
			}
			longestExisting = path
		}
	}

	// path is now the longest candidate. Go up from it to the nearest folder that exists. If not
	// even the drive exists, somebody could still connect one under that letter.
	for path = filepath.Clean(path); len(path) > len(longestExisting); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			_, err = winpkg.TrustedFile(path, false)
			return err
		}
		if path == filepath.Dir(path) {
			return &winpkg.ExposedError{Path: path, Who: "whoever connects a drive"}
		}
	}
	return nil
}
