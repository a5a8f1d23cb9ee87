package audit

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Older controllers refuse a note with a new field. So a device marks a routine run of a job in the
// ID of its session, and counts repeats in the note's cause.
const (
	runVerb     = "run"
	routineMark = "auto"
)

// MarkSession returns the ID of a session. That of a run has the mark only if the run is routine,
// because the author of a job chooses its ID, and could otherwise pass it off as routine.
func MarkSession(id [sessionSize]byte, verb string, routine bool) [sessionSize]byte {
	switch {
	case verb != runVerb:
	case routine:
		copy(id[sessionSize-len(routineMark):], routineMark)
	case isRoutineSession(id[:]):
		id[sessionSize-1] = 0
	}
	return id
}

func isRoutineSession(id []byte) bool { return bytes.HasSuffix(id, []byte(routineMark)) }

// RepeatsCause is the cause of a note that stands for several runs of a job.
func RepeatsCause(runs uint32, since time.Time, outcome, what string) string {
	first := since.UTC().Format("2006-01-02 15:04 MST")
	if runs == 1 {
		return fmt.Sprintf("1 run at %s, %s; %s", first, outcome, what)
	}
	return fmt.Sprintf("%d runs since %s, each %s; %s", runs, first, outcome, what)
}

// ParseRepeats reads what RepeatsCause has written. For any other cause, runs is 0.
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
