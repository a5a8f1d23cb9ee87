package filecopy

import "strings"

var errOtherCase = causeError{InTheWay, "differs only in case from a name before it, and macOS would overwrite that; rename it"}

// spellings are the names that have arrived in a folder, by their upper case.
type spellings map[string]string

// admit refuses a name that the usual file system of a Mac takes for an earlier one.
func (s *spellings) admit(_ folder, name string) error {
	upper := strings.ToUpper(name)
	if earlier, ok := (*s)[upper]; ok && earlier != name {
		return errOtherCase
	}
	if *s == nil {
		*s = spellings{}
	}
	(*s)[upper] = name
	return nil
}
