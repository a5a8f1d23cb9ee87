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

// trustedArguments fails if a user can change or create what a program's arguments name,
// such as the script of cmd or the library of rundll32. Variables count as cmd and
// PowerShell would expand them.
func trustedArguments(args string) error {
	args, err := registry.ExpandString(regexp.MustCompile(`(?i)\$env:(\w+)|\$\{env:([^}]+)\}`).ReplaceAllString(args, "%${1}${2}%"))
	if err != nil {
		return fmt.Errorf("expand the variables in its arguments: %w", err)
	}
	for _, readings := range namedPaths(args) {
		if err := trustedPath(readings); err != nil {
			return fmt.Errorf("its uninstaller's arguments name a path that is not safe: %w: check it, and close it to users or start the uninstaller with warren run", err)
		}
	}
	return nil
}

// trustedPath checks each reading of a path that exists. If the longest leads further
// than those, it checks the folder in which what is missing could be created.
func trustedPath(readings []string) error {
	var path, found string
	for _, path = range readings {
		system := winsys.SystemFile("") // where the program starts
		switch {
		case strings.HasPrefix(path, `\\`):
			return &winpkg.ExposedError{Path: readings[len(readings)-1], Who: "another machine"}
		case path[0] == '\\':
			path = filepath.VolumeName(system) + path
		case path[0] == '.':
			path = filepath.Join(system, path)
		}
		if info, err := os.Stat(path); err == nil {
			if _, err := winpkg.TrustedFile(path, !info.IsDir()); err != nil {
				return err
			}
			found = path
		}
	}
	for path = filepath.Clean(path); len(path) > len(found); path = filepath.Dir(path) {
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
