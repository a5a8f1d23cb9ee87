package winpkg

import (
	"errors"
	"fmt"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
)

// These are the names of the package managers, as in the field OutdatedProgram.manager.
const (
	Choco  = "choco"
	Winget = "winget"
)

// ErrNotInstalled is returned for a manager that the machine does not have.
var ErrNotInstalled = errors.New("it is not installed")

// PackageName returns the name by which jobs and lists know a program, such as winget:Git.Git.
func PackageName(p *fleetv1.OutdatedProgram) string { return p.GetManager() + ":" + p.GetId() }

// ParseChoco reads the output of "choco outdated --limit-output", which has a line
// ID|INSTALLED|AVAILABLE|PINNED for each package. A package that no source has is returned
// without an available version. Any other line is a warning, and becomes the error.
func ParseChoco(output string) (programs []*fleetv1.OutdatedProgram, err error) {
	for _, line := range visibleLines(output) {
		fields := strings.Split(line, "|")
		isHeading := len(fields) == 4 && fields[3] == "Pinned" // the feature alwaysDisplayHeaders adds it
		if isHeading {
			continue
		}

		isPackage := len(fields) == 4 && fields[0] != "" && (fields[3] == "true" || fields[3] == "false")
		if !isPackage {
			if err == nil {
				err = fmt.Errorf("choco's list may be incomplete; run choco outdated on the machine. It says: %.120s", line)
			}
			continue
		}

		p := &fleetv1.OutdatedProgram{Manager: Choco, Id: fields[0], Name: fields[0], Installed: fields[1], Pinned: fields[3] == "true"}
		if fields[2] != fields[1] { // Chocolatey repeats the installed version of a package that it cannot find
			p.Available = fields[2]
		}
		programs = append(programs, p)
	}
	return programs, err
}

// visibleLines returns the non-empty lines that a terminal would show after all of the output. That
// drops spinners and progress bars, which return to the start of their line and are overwritten.
func visibleLines(output string) (lines []string) {
	for line := range strings.Lines(strings.ToValidUTF8(output, "\uFFFD")) {
		line = strings.TrimRight(line, "\r\n")
		line = line[strings.LastIndexAny(line, "\r\b")+1:]
		line = strings.TrimRight(line, " ")
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
