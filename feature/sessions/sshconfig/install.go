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
	folder        = "warren/ssh" // in the user's configuration folder
	byteOrderMark = "\ufeff"
)

// Files are the paths of one user for one state folder.
type Files struct {
	Home    string
	HostKey string
	// Included is named after the state folder, so that it is found without a node.
	Included string
}

// Locate finds the files of the current user. It creates nothing.
func Locate(state string) (Files, error) {
	home, err := os.UserHomeDir()
	if err != nil || !filepath.IsAbs(home) {
		return Files{}, fault.New(fault.Invalid, "cannot find your home folder").Try("set HOME to its absolute path")
	}
	if rootInOthersHome(home) {
		return Files{}, fault.New(fault.Denied, "the home folder %s belongs to another user", home).Try("again without sudo")
	}
	config, err := configFolder(home)
	if err != nil {
		return Files{}, fault.New(fault.Invalid, "cannot find your configuration folder: %w", err).Try("unset XDG_CONFIG_HOME")
	}
	return filesIn(home, config, state), nil
}

func filesIn(home, config, state string) Files {
	return Files{
		Home:     home,
		HostKey:  filepath.Join(config, folder, "host_key"),
		Included: filepath.Join(config, folder, fmt.Sprintf("%.6x.conf", sha256.Sum256([]byte(state)))),
	}
}

// UserConfig is the user's own ssh configuration.
func (f Files) UserConfig() string { return filepath.Join(f.Home, ".ssh", "config") }

// Install writes text to the included file and includes that at the top of the
// user's configuration, behind the meshes installed before. It reports whether
// that is a change; a dry run only reports.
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

// Uninstall undoes Install. The host key stays, as other configurations use it.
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

// includeLine names the included file. The argument is a glob in which only newer
// versions of OpenSSH expand %, so ? stands in for the special characters.
func (f Files) includeLine() string {
	return "Include " + configWord(strings.NewReplacer("%", "?", "*", "?", "[", "?").Replace(f.includePath()))
}

func (f Files) withInclude(text string) string {
	mark, lines := splitLines(text)
	ending := "\n"
	if len(lines) > 0 && strings.HasSuffix(lines[0], "\r\n") {
		ending = "\r\n"
	}
	at := 0
	for at < len(lines) && includedMesh(lines[at]) != "" && !f.includedBy(lines[at]) && strings.HasSuffix(lines[at], "\n") {
		at++
	}
	lines = slices.Insert(slices.DeleteFunc(lines, f.includedBy), at, f.includeLine()+ending)
	return mark + strings.Join(lines, "")
}

func (f Files) withoutInclude(text string) string {
	mark, lines := splitLines(text)
	return mark + strings.Join(slices.DeleteFunc(lines, f.includedBy), "")
}

func (f Files) includedBy(line string) bool { return includedMesh(line) == filepath.Base(f.Included) }

// includedMesh is the name of the file of ours that line includes, if any.
func includedMesh(line string) string {
	keyword, args := parseLine(line)
	if keyword != "include" || len(args) != 1 {
		return ""
	}
	if dir, name := filepath.Split(args[0]); strings.HasSuffix("/"+dir, "/"+folder+"/") {
		return name
	}
	return ""
}

// splitLines returns the byte order mark, if any, and the lines with their endings.
func splitLines(text string) (mark string, lines []string) {
	rest := strings.TrimPrefix(text, byteOrderMark)
	return text[:len(text)-len(rest)], slices.Collect(strings.Lines(rest))
}
