package transfer

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"warren/node/fault"
	"warren/session/files/filecopy"
)

// Result describes the outcome of a Transfer at one target.
type Result struct {
	// Device is empty for this machine.
	Device string
	Status
	Reconnects int
	// Errors and Warnings hold only the first few of each kind, and Failed and Warned count them
	// all. An error that ended the copy comes first.
	Errors         []*fault.Error
	Warnings       []string
	Failed, Warned int64
}

// Err returns the error that decides the exit code, or nil.
func (r Result) Err() error {
	if len(r.Errors) == 0 {
		return nil
	}
	return r.Errors[0]
}

func (r *Result) addLeg(l *leg, outcome filecopy.Result, err error) {
	r.Status = r.Plus(outcome.Status)
	r.Reconnects += max(l.attempts-1, 0)
	r.Failed += outcome.Failed
	r.Warned += outcome.Warned

	if err != nil {
		r.Errors = append(r.Errors, withUserHint(fault.Of(err)))
		r.Failed++
	}
	for _, f := range outcome.Failures {
		r.Errors = append(r.Errors, l.withRepeatHint(l.explainFailure(f), outcome))
	}
	for _, f := range outcome.Warnings {
		r.Warnings = append(r.Warnings, l.explainFailure(f).Message)
	}
}

// withUserHint replaces the advice to use --user, which conflicts with USER@.
func withUserHint(f *fault.Error) *fault.Error {
	if f.Said.Code != fault.NoUser {
		return f
	}
	if choice, ok := strings.CutPrefix(f.Hint, "--user NAME, where "); ok {
		return f.Try("USER@DEVICE:PATH, where %s", choice)
	}
	return f.Try("a user that exists on the device, as in USER@DEVICE:PATH")
}

// withRepeatHint adds a warning to f if repeating the command would not complete the copy, but
// would put a second copy inside the first. No warning is needed after a full disk, because the
// target is then marked as unfinished.
func (l *leg) withRepeatHint(f *fault.Error, outcome filecopy.Result) *fault.Error {
	source := strings.TrimRight(l.copy.Sources[0], "/")
	isDiskFull := slices.ContainsFunc(outcome.Failures, func(f filecopy.Failure) bool { return f.Cause == filecopy.Full })
	if !outcome.NewFolder || isDiskFull || path.Base(source) == "." {
		return f
	}
	return f.Try("%s (the target folder exists now: to complete it, write the source as %q)", f.Hint, source+"/.")
}

// explainFailure converts the failure of one file to a fault with a hint.
func (l *leg) explainFailure(f filecopy.Failure) *fault.Error {
	side := l.from
	location := f.Path
	if f.AtTarget {
		side = l.to
	}

	// Quote the path only if it has characters that need escaping.
	if quoted := strconv.Quote(location); quoted != `"`+location+`"` {
		location = quoted
	}
	if side.device != "" {
		location = side.device + ":" + location
	}

	kind := fault.Internal
	hint := "the same command again"
	switch f.Cause {
	case filecopy.Missing:
		kind = fault.NotFound
		hint = "check the path"
		if f.AtTarget {
			hint = "create the folder first"
		}
	case filecopy.Denied:
		kind = fault.Denied
		hint = "check its permissions and those of its folder"
		if side.device != "" {
			hint = "another path, or --user with another user than " + side.user
		}
		if side.device != "" && f.AtTarget && !strings.ContainsAny(f.Path, `/\`) {
			hint += "; if that user has no home folder yet, a first terminal may create it"
		}
	case filecopy.Invalid:
		kind = fault.Invalid
		hint = "warren cp --help"
	case filecopy.NotRecursive:
		kind = fault.Invalid
		hint = "-r to copy folders"
	case filecopy.InTheWay:
		kind = fault.Conflict
		hint = "move it away, or choose another target"
	case filecopy.Changed:
		kind = fault.Conflict
		hint = "again when nothing is writing to it"
	case filecopy.Full:
		hint = "free some space there, then run the same command again"
	// These causes keep the default kind and hint.
	case filecopy.Other, filecopy.Warning:
	}

	return fault.New(kind, "%s: %s", location, strings.TrimSuffix(f.Message, ".")).Try("%s", cmp.Or(f.Hint, hint)) // Windows ends its errors with a full stop
}
