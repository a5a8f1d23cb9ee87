package main

import (
	"fmt"
	"strings"
	"time"

	"warren/feature/sessions/transfer"
	"warren/node/fault"
)

type copyJSON struct {
	// Device is empty for this machine.
	Device string `json:"device"`
	// State is `done`, `failed`, `offline` or `denied`.
	State   string `json:"state"`
	Files   int64  `json:"files"`
	Folders int64  `json:"folders"`
	Links   int64  `json:"links"`
	Bytes   int64  `json:"bytes"`
	// ResumedBytes is the part of `bytes` that was already there.
	ResumedBytes int64 `json:"resumed_bytes"`
	Reconnects   int   `json:"reconnects"`
	// Failed counts the errors.
	Failed int64 `json:"failed"`
	// Errors lists the first hundred.
	Errors   []copyErrorJSON `json:"errors"`
	Warnings []string        `json:"warnings"`
}

type copyErrorJSON struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
}

func copyJSONOf(r transfer.Result) copyJSON {
	out := copyJSON{
		Device: r.Device, State: copyState(r), Files: r.Files, Folders: r.Folders, Links: r.Links, Bytes: r.Bytes,
		ResumedBytes: r.Reused, Reconnects: r.Reconnects, Failed: r.Failed, Errors: []copyErrorJSON{}, Warnings: nonNil(r.Warnings),
	}
	for _, e := range r.Errors {
		out.Errors = append(out.Errors, copyErrorJSON{e.Kind.String(), e.Message})
	}
	return out
}

func copyState(r transfer.Result) string {
	switch fault.KindOf(r.Err()) {
	case 0:
		return "done"
	case fault.Unavailable:
		return "offline"
	case fault.Denied:
		return "denied"
	default:
		return "failed"
	}
}

func (a *app) printCopies(results []transfer.Result, took time.Duration, many, quiet bool) error {
	if a.json {
		var list []copyJSON
		for _, r := range results {
			list = append(list, copyJSONOf(r))
		}
		// JSON of cp: There is one result for each target.
		return a.printJSON(map[string]any{"results": list, "seconds": took.Round(time.Millisecond).Seconds()})
	}
	var rows [][]string
	warned := map[string]bool{} // every target hears the same about the source
	for _, r := range results {
		rows = append(rows, []string{r.Device, copyState(r), fmt.Sprint(r.Files), size(uint64(r.Bytes)), size(uint64(r.Reused))})
		warnings := r.Warnings
		if more := r.Warned - int64(len(warnings)); more > 0 {
			warnings = append(warnings, fmt.Sprintf("and %d more", more))
		}
		for _, w := range warnings {
			if !warned[w] {
				warned[w] = true
				a.say("warning: %s", printable(w))
			}
		}
	}
	switch r := results[0]; {
	case quiet:
	case many:
		return a.table([]string{"DEVICE", "STATE", "FILES", "SIZE", "ALREADY THERE"}, rows)
	case r.Failed == 0 || r.Files > 0:
		a.say("%s", copySummary(r.Status, took))
	}
	return nil
}

func copySummary(s transfer.Status, took time.Duration) string {
	parts := []string{count(uint64(s.Files), "file")}
	if s.Folders > 0 {
		parts = append(parts, count(uint64(s.Folders), "folder"))
	}
	if s.Links > 0 {
		parts = append(parts, count(uint64(s.Links), "link"))
	}
	rate := float64(max(s.Bytes-s.Reused, 0)) / max(took, time.Millisecond).Seconds()
	text := fmt.Sprintf("Copied %s: %s in %.1f s (%s/s).", strings.Join(parts, ", "), size(uint64(s.Bytes)), took.Seconds(), size(uint64(rate)))
	if s.Reused > 0 {
		text += fmt.Sprintf(" Resumed: %s was already there.", size(uint64(s.Reused)))
	}
	return text
}

// failedCopy lists one target's errors and returns the last word on them.
func (a *app) failedCopy(r transfer.Result) error {
	if r.Failed <= 1 {
		return r.Err()
	}
	if !a.json {
		for _, e := range r.Errors {
			a.say("warren: %s", printable(e.Message))
		}
	}
	first := r.Errors[0]
	return fault.New(first.Kind, "the copy is incomplete after %d errors", r.Failed).Try("%s", first.Hint)
}

// failedCopies has the exit code of the targets' error if all of them share it.
func (a *app) failedCopies(results []transfer.Result) error {
	failed := 0
	kind := fault.KindOf(results[0].Err())
	for _, r := range results {
		err := a.failedCopy(r)
		if fault.KindOf(err) != kind {
			kind = fault.Internal
		}
		if err == nil {
			continue
		}
		failed++
		if !strings.HasPrefix(err.Error(), r.Device+":") {
			err = fmt.Errorf("%s: %w", r.Device, err)
		}
		if !a.json {
			a.say("%s", fault.Format(err))
		}
	}
	if failed == 0 {
		return nil
	}
	return fault.New(kind, "the copy failed on %d of %s", failed, count(uint64(len(results)), "device")).Try("again for those devices")
}
