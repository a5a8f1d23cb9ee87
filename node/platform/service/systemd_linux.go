package service

import (
	"context"
	"strings"

	"warren/node/fault"
	"warren/node/platform"
)

// Place is where Install puts the service, and StartCommand how a person starts it.
const (
	Place        = File
	StartCommand = "systemctl start warren"
)

// LogCommand shows the log of the service.
func LogCommand(platform.Dir) string { return "journalctl -u warren" }

// Definition is what Install would write.
func Definition(program string, dir platform.Dir) string { return Unit(program, dir) }

// Run refuses: systemd runs a program as it is.
func Run(context.Context, platform.Dir, Node) error {
	return fault.New(fault.Invalid, "--service is for the service managers of Windows and macOS").Try("warren install")
}

// older tells that text is a unit for dir that another version of warren install
// wrote.
func older(text string, dir platform.Dir) bool {
	return strings.HasPrefix(text, mark) && strings.Contains(text, " --state "+quoted(string(dir))+" up") &&
		settings(text) != settings(Unit(PackageProgram, dir))
}

// folderOf is the state folder of a unit that warren install wrote.
func folderOf(text string) platform.Dir {
	for line := range strings.Lines(text) {
		if member, ok := strings.CutPrefix(line, "ConditionPathExists="); ok {
			return platform.Dir(strings.ReplaceAll(strings.TrimSuffix(member, "/member\n"), "%%", "%"))
		}
	}
	return systemFolder
}

// settings is a unit without the lines that name the program.
func settings(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "Exec") {
			out.WriteString(line)
		}
	}
	return out.String()
}
