package service

import (
	"context"
	"strings"

	"warren/node/fault"
	"warren/node/platform"
)

// Place is where Install puts the service, and StartCommand is the command that starts it.
const (
	Place        = File
	StartCommand = "systemctl start warren"
)

// LogCommand returns the command that shows the service's log.
func LogCommand(platform.Dir) string { return "journalctl -u warren" }

// Definition returns the systemd unit that Install would write.
func Definition(program string, dir platform.Dir) string { return Unit(program, dir) }

// Run always fails on Linux, because systemd needs no special service mode in the binary.
func Run(context.Context, platform.Dir, Node) error {
	return fault.New(fault.Invalid, "--service is for the service managers of Windows and macOS").Try("warren install")
}

// isOutdatedUnit reports whether text is a unit for dir that another version of "warren install"
// wrote.
func isOutdatedUnit(text string, dir platform.Dir) bool {
	return strings.HasPrefix(text, installHeader) && strings.Contains(text, " --state "+quotePath(string(dir))+" up") &&
		withoutExecLines(text) != withoutExecLines(Unit(PackageProgram, dir))
}

// stateDirOfUnit returns the state folder in a unit that "warren install" wrote.
func stateDirOfUnit(text string) platform.Dir {
	for line := range strings.Lines(text) {
		if member, ok := strings.CutPrefix(line, "ConditionPathExists="); ok {
			return platform.Dir(strings.ReplaceAll(strings.TrimSuffix(member, "/member\n"), "%%", "%"))
		}
	}
	return systemFolder
}

// withoutExecLines returns a unit without the lines that name the binary.
func withoutExecLines(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "Exec") {
			out.WriteString(line)
		}
	}
	return out.String()
}
