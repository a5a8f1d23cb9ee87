package filecopy

import "strings"

var errOtherCase = causeError{InTheWay, "differs only in case from a name before it, and macOS would overwrite that; rename it"}

// seenNames holds the names that have been copied into a folder, keyed by their upper-case form.
type seenNames map[string]string

// checkAndAdd records a name. It refuses a name that differs only in case from an earlier one,
// because the usual macOS file system treats both as one file.
func (s *seenNames) checkAndAdd(_ folder, name string) error {
	upper := strings.ToUpper(name)
	if earlier, ok := (*s)[upper]; ok && earlier != name {
		return errOtherCase
	}

	if *s == nil {
		*s = seenNames{}
	}
	(*s)[upper] = name
	return nil
}
