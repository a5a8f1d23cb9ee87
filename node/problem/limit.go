package problem

import (
	"fmt"
	"strconv"
)

// nearPercent is the usage of a limit, in percent, from which users are warned.
const nearPercent = 80

// Limit describes a capacity limit of a mesh or a machine, for warning before it is reached.
type Limit struct {
	// Word identifies the limit in the console's texts.
	Word string
	// Of names what is limited, ready to follow "the limit on".
	Of string
	// Then says what happens at the limit, and Hint says how to free capacity.
	Then, Hint string
	// Whose names the technician or the machine, if each has a separate limit.
	Whose string
}

// Check returns a warning if used is near capacity, and otherwise nothing.
func (l Limit) Check(used, capacity int64) []Problem {
	if capacity <= 0 || used*100/capacity < nearPercent {
		return nil
	}

	percent := strconv.FormatInt(min(used*100/capacity, 100), 10)
	if l.Whose != "" {
		l.Of += " of " + l.Whose
	}
	return []Problem{{
		Code: NearLimit, Severity: Warning, ID: l.Word + " " + l.Whose, Args: []string{l.Word, percent, l.Whose},
		Summary: fmt.Sprintf("%s %% of the limit on %s is used; at the limit, %s", percent, l.Of, l.Then), Hint: l.Hint,
	}}
}

// IsLimit reports whether a code warns about a limit. Admins' machines also show the controllers'
// warnings of this kind.
func (c Code) IsLimit() bool { return c == NearLimit || c == ControllersFull }
