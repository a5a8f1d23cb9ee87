package problem

import (
	"fmt"
	"strconv"
)

// nearPercent is how much of a limit is used when people are warned.
const nearPercent = 80

// Limit is something of which a mesh or a machine can hold only so much.
type Limit struct {
	// Word identifies the limit in the console's texts.
	Word string
	// Of names what is limited, ready to follow "the limit on".
	Of string
	// Then says what happens at the limit, and Hint what makes room.
	Then, Hint string
	// Whose is the technician or the machine, if each has a limit of their own.
	Whose string
}

// Check returns a warning if used is near most, and otherwise nothing.
func (l Limit) Check(used, most int64) []Problem {
	if most <= 0 || used*100/most < nearPercent {
		return nil
	}
	percent := strconv.FormatInt(min(used*100/most, 100), 10)
	if l.Whose != "" {
		l.Of += " of " + l.Whose
	}
	return []Problem{{
		Code: NearLimit, Severity: Warning, ID: l.Word + " " + l.Whose, Args: []string{l.Word, percent, l.Whose},
		Summary: fmt.Sprintf("%s %% of the limit on %s is used; at the limit, %s", percent, l.Of, l.Then), Hint: l.Hint,
	}}
}

// IsLimit tells that a code warns of a limit. Admins' machines repeat those of the controllers.
func (c Code) IsLimit() bool { return c == NearLimit || c == ControllersFull }
