package sshconfig

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"warren/node/fault"
)

const (
	warrenFolder  = "warren/ssh" // in the user's configuration folder
	byteOrderMark = "\ufeff"
)

// Files holds the paths of one user's ssh files for one state folder.
type Files struct {
	Home    string
	HostKey string
	// Included is the file that holds warren's configuration, and that ~/.ssh/config includes. Its
	// name derives from the state folder, so that it can be found without a node.
	Included string
}

// Locate returns the current user's paths for a state folder. It creates nothing.
func Locate(state string) (Files, error) {
	home, err := os.UserHomeDir()
	if err != nil || !filepath.IsAbs(home) {
		return Files{}, fault.New(fault.Invalid, "cannot find your home folder").Try("set HOME to its absolute path")
	}
	if isRootInOthersHome(home) {
		return Files{}, fault.New(fault.Denied, "the home folder %s belongs to another user", home).Try("again without sudo")
	}

	config, err := configFolder(home)
	if err != nil {
		return Files{}, fault.New(fault.Invalid, "cannot find your configuration folder: %w", err).Try("unset XDG_CONFIG_HOME")
	}
	return filesIn(home, config, state), nil
}

func filesIn(home, configDir, state string) Files {
	return Files{
		Home:     home,
		HostKey:  filepath.Join(configDir, warrenFolder, "host_key"),
		Included: filepath.Join(configDir, warrenFolder, fmt.Sprintf("%.6x.conf", sha256.Sum256([]byte(state)))),
	}
}

// UserConfig returns the path of the user's own ssh configuration.
func (f Files) UserConfig() string { return filepath.Join(f.Home, ".ssh", "config") }

// Install writes text to f.Included, and adds an Include line for that file at the top of the
// user's configuration, after the lines of meshes that were installed earlier. It reports whether
// that changes anything. With dryRun it writes nothing.
func (f Files) Install(text string, dryRun bool) (changed bool, err error) {
	before, err := f.readUserConfig()
	if err != nil {
		return false, err
	}

	after := f.withInclude(before)
	changed = after != before || !hasText(f.Included, text)
	if dryRun {
		return changed, nil
	}

	if err := replaceFile(f.Included, text); err != nil {
		return false, err
	}
	if err := replaceFile(f.UserConfig(), after); err != nil {
		return false, fault.Of(err).Try("add this as its first line yourself: %s", f.includeLine())
	}
	return changed, nil
}

// Uninstall undoes Install. It keeps the host key, which the configurations of other meshes use
// too.
func (f Files) Uninstall(dryRun bool) (changed bool, err error) {
	before, err := f.readUserConfig()
	if err != nil {
		return false, err
	}

	after := f.withoutInclude(before)
	_, err = os.Lstat(f.Included)
	changed = after != before || err == nil
	if dryRun {
		return changed, nil
	}

	if after != before {
		if err := replaceFile(f.UserConfig(), after); err != nil {
			return false, err
		}
	}
	if err := os.Remove(f.Included); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fileFault("remove", f.Included, err)
	}
	return changed, nil
}

func (f Files) readUserConfig() (string, error) {
	text, err := readFile(f.UserConfig())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if slices.Contains(text, 0) {
		return "", fault.New(fault.Invalid, "%s is not text that ssh can read", f.UserConfig()).Try("save it as UTF-8")
	}
	return string(text), nil
}

// includeLine returns the Include line for f.Included. The argument of Include is a glob, in which
// only newer versions of OpenSSH expand %. So the wildcard ? replaces each special character.
func (f Files) includeLine() string {
	return "Include " + quoteConfigArg(strings.NewReplacer("%", "?", "*", "?", "[", "?").Replace(f.includePath()))
}

func (f Files) withInclude(text string) string {
	bom, lines := splitLines(text)
	ending := "\n"
	if len(lines) > 0 && strings.HasSuffix(lines[0], "\r\n") {
		ending = "\r\n"
	}

	// Insert the line after the leading Include lines of other meshes. Stop at a line without an
	// ending, to which the new line would be joined.
	insertAt := 0
	for insertAt < len(lines) && includedWarrenFile(lines[insertAt]) != "" && !f.isOwnInclude(lines[insertAt]) && strings.HasSuffix(lines[insertAt], "\n") {
		insertAt++
	}
	lines = slices.Insert(slices.DeleteFunc(lines, f.isOwnInclude), insertAt, f.includeLine()+ending)
	return bom + strings.Join(lines, "")
}

func (f Files) withoutInclude(text string) string {
	bom, lines := splitLines(text)
	return bom + strings.Join(slices.DeleteFunc(lines, f.isOwnInclude), "")
}

func (f Files) isOwnInclude(line string) bool {
	return includedWarrenFile(line) == filepath.Base(f.Included)
}

// includedWarrenFile returns the base name of the warren file that line includes, or "" for any
// other line.
func includedWarrenFile(line string) string {
	keyword, args := parseLine(line)
	if keyword != "include" || len(args) != 1 {
		return ""
	}
	if dir, name := filepath.Split(args[0]); strings.HasSuffix("/"+dir, "/"+warrenFolder+"/") {
		return name
	}
	return ""
}

// splitLines returns the byte order mark, if any, and the lines with their endings.
func splitLines(text string) (bom string, lines []string) {
	rest := strings.TrimPrefix(text, byteOrderMark)
	return text[:len(text)-len(rest)], slices.Collect(strings.Lines(rest))
}
