package fault

import (
	"fmt"
	"strings"
)

// RunOlder says of some machines that they run an older version.
func RunOlder(names []string) string {
	if len(names) == 1 {
		return names[0] + " runs an older one"
	}
	return FirstNames(names) + " run an older one"
}

// FirstNames lists a few names and counts the rest.
func FirstNames(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
