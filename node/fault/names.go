package fault

import (
	"fmt"
	"strings"
)

// RunOlder returns the end of an error message about versions, such as "hub runs an older one".
func RunOlder(names []string) string {
	if len(names) == 1 {
		return names[0] + " runs an older one"
	}
	return FirstNames(names) + " run an older one"
}

// FirstNames joins the first few names for a message, and counts the rest.
func FirstNames(names []string) string {
	const limit = 5
	if len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
	}
	return strings.Join(names, ", ")
}
