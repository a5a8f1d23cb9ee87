package audit

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A device reports each run of a job in a signed note, and the audit log need not retain routine
// runs. The device marks a routine run in the session ID, and puts the number of repeats into the
// note's Cause text. Stored notes have this form, and controllers reject a field they do not know.
const (
	runVerb     = "run"
	routineMark = "auto"
)

// MarkSession returns the session ID to put into a note. A job run's ID ends in routineMark only if
// the run is routine. The mark is removed from other runs, because the author of a job chooses its
// ID and could otherwise pass the job off as routine.
func MarkSession(id [sessionSize]byte, verb string, routine bool) [sessionSize]byte {
	if verb != runVerb {
		return id
	}

	switch {
	case routine:
		copy(id[sessionSize-len(routineMark):], routineMark)
	case isRoutineSession(id[:]):
		id[sessionSize-1] = 0
	}
	return id
}

func isRoutineSession(id []byte) bool { return bytes.HasSuffix(id, []byte(routineMark)) }

// RepeatsCause returns the Cause text of a note that summarises several runs of a job.
func RepeatsCause(runs uint32, since time.Time, outcome, what string) string {
	first := since.UTC().Format("2006-01-02 15:04 MST")
	if runs == 1 {
		return fmt.Sprintf("1 run at %s, %s; %s", first, outcome, what)
	}
	return fmt.Sprintf("%d runs since %s, each %s; %s", runs, first, outcome, what)
}

// ParseRepeats parses the output of RepeatsCause. For any other cause, runs is 0.
func ParseRepeats(cause string) (runs int, what string) {
	const runsADay = 24 * 60
	number, rest, found := strings.Cut(cause, " run")
	runs, err := strconv.Atoi(number)
	if !found || err != nil || runs < 0 {
		return 0, ""
	}

	_, what, _ = strings.Cut(rest, "; ")
	return min(runs, runsADay), what
}
