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
	runVerb      = "run"
	routineMark  = "auto"
	repeatsWords = " more since "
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
	return fmt.Sprintf("%d%s%s, each %s; %s", runs, repeatsWords, since.UTC().Format("2006-01-02 15:04 MST"), outcome, what)
}

// ParseRepeats reads what RepeatsCause has written. For any other cause, runs is 0.
func ParseRepeats(cause string) (runs int, what string) {
	const runsADay = 24 * 60
	number, rest, found := strings.Cut(cause, repeatsWords)
	runs, err := strconv.Atoi(number)
	if !found || err != nil || runs < 0 {
		return 0, ""
	}
	_, what, _ = strings.Cut(rest, "; ")
	return min(runs, runsADay), what
}
