package action

import (
	"fmt"
	"path"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

// maxFindings limits how many findings of a virus scan are kept and printed.
const maxFindings = 1000

func checkScan(a *jobv1.Action) error {
	for _, name := range a.GetArgs() {
		isAbsolute := path.IsAbs(name) || hasDrivePrefix(name)
		if !isAbsolute || strings.ContainsAny(name, "\r\n") {
			return fmt.Errorf("%.80q is not an absolute path, such as /home or C:\\Users", name)
		}
	}
	return checkArgsAndOptions(a)
}

// hasDrivePrefix reports whether a path begins with a drive, such as C:\. It works on any system.
func hasDrivePrefix(name string) bool {
	if len(name) < 3 {
		return false
	}

	isLetter := name[0]|0x20 >= 'a' && name[0]|0x20 <= 'z'
	isSeparator := name[2] == '\\' || name[2] == '/'
	return isLetter && name[1] == ':' && isSeparator
}
