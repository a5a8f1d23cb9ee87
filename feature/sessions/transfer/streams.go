package transfer

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"warren/node/fault"
)

// refuseStreams returns an error if a local operand stands for a stream. /dev/stdin and the shell's
// <(command) are symbolic links, so copying them would replace the target with a dead link.
func (t Transfer) refuseStreams() error {
	for _, s := range t.Sources {
		if !s.IsRemote() && isStream(s.Path) {
			return fault.New(fault.Invalid, "cannot copy %.200q: it is a stream or a special file", s.Path).
				Try("COMMAND | warren shell DEVICE -- tee PATH > /dev/null")
		}
	}
	if !t.Target.IsRemote() && t.Target.Path == "-" {
		return fault.New(fault.Invalid, "cannot copy to standard output").Try("warren shell DEVICE -- cat PATH")
	}
	return nil
}

func isStream(name string) bool {
	if name == "-" {
		return true
	}
	if abs, err := filepath.Abs(name); err == nil {
		for _, descriptorDir := range []string{"/dev/stdin/", "/dev/fd/", "/proc/self/fd/"} {
			if strings.HasPrefix(abs+"/", descriptorDir) {
				return true
			}
		}
	}
	info, err := os.Stat(name)
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket|fs.ModeDevice) != 0
}
