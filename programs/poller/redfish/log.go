package redfish

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/server"
	"warren/programs/poller/kind"
)

// maxPages bounds the pages of a log that one poll reads.
const maxPages = 50

// eventLog is how far a server's log has been read.
type eventLog struct {
	server.Log
	// entriesPath is the path of the log's entries. It is empty until a log is found.
	entriesPath string
	// newest identifies the last entry that was reported.
	newest  string
	omitted int // how many new entries the last poll has left out
}

// report adds the outcome of readLog to r.
func (l *eventLog) report(r *kind.Reading, entries []server.Entry, err error) {
	switch {
	case err != nil:
		r.Unread("event_log", err)
		r.Found("Its event log could not be read: %v.", err)
	case l.entriesPath == "":
		r.Found("It offers no event log.")
	default:
		l.Add(r, entries)
		r.Omitted["event"] = l.omitted
	}
}

// findLog returns the path of the entries of the best log. It prefers the log of hardware events to
// those of logins, boot codes and the like.
func (v *visit) findLog(ctx context.Context, system gjson.Result) (string, error) {
	managers, err := v.followAll(ctx, system.Get("Links.ManagedBy").Array())
	if len(managers) == 0 && err == nil {
		managers, err = v.collection(ctx, v.root.Get("Managers"))
	}
	errs := []error{err}
	bestRank := 0
	entries := ""
	for _, owner := range append([]gjson.Result{system}, managers...) {
		services, err := v.collection(ctx, owner.Get("LogServices"))
		errs = append(errs, err)
		for _, s := range services {
			// A log with an ID that is not listed has the rank 1, and later IDs in the list rank
			// higher.
			rank := 2 + slices.Index([]string{"log", "log1", "standardlog", "platformlog", "eventlog", "sel", "iml"}, strings.ToLower(text(s, "Id")))
			if rank == 1 && text(s, "LogEntryType") == "SEL" {
				rank = 2
			}
			if rank > bestRank && linkOf(s.Get("Entries")) != "" {
				bestRank = rank
				entries = linkOf(s.Get("Entries"))
			}
		}
	}
	isUnavailable := func(err error) bool {
		return statusOf(err) == http.StatusNotFound || statusOf(err) == http.StatusForbidden
	}
	if err := cmp.Or(slices.DeleteFunc(errs, isUnavailable)...); err != nil && bestRank < 2 {
		return "", err
	}
	return entries, nil
}

// readLog returns the entries that are newer than the last poll's, oldest first.
func (v *visit) readLog(ctx context.Context, system gjson.Result) (result []server.Entry, err error) {
	l := &v.log
	if l.entriesPath == "" {
		if l.entriesPath, err = v.findLog(ctx, system); l.entriesPath == "" {
			return nil, err
		}
	}
	all, err := v.logPages(ctx)
	if err != nil {
		if statusOf(err) == http.StatusNotFound {
			l.entriesPath = ""
		}
		return nil, err
	}
	// If the newest known entry is gone, the log was cleared, and all entries are fresh.
	fresh := all[1+slices.IndexFunc(all, l.isNewest):]
	limit := server.FirstEntries
	if l.Begun {
		limit = server.MaxEntries
		l.omitted = max(0, len(fresh)-server.MaxEntries)
	}
	entries, err := v.followAll(ctx, fresh[max(0, len(fresh)-limit):])
	if err != nil && statusOf(err) != http.StatusNotFound {
		return nil, err
	}
	l.newest = ""
	if len(all) > 0 {
		l.newest = keyOf(all[len(all)-1])
	}
	for _, e := range entries {
		severity := map[server.Health]string{server.Warning: "warning", server.Failed: "critical"}[healthOf(text(e, "Severity", "MessageSeverity"))]
		result = append(result, server.Entry{ID: idOf(e), Time: text(e, "Created", "EventTimestamp"), Severity: cmp.Or(severity, "info"), Text: text(e, "Message", "MessageId", "Name")})
	}
	return result, nil
}

// logPages returns the log's entries, or references to them, oldest first. If the log begins with
// its newest entry, it reads only as many pages as it needs.
func (v *visit) logPages(ctx context.Context) (all []gjson.Result, _ error) {
	next := v.log.entriesPath
	for pages := 1; ; pages++ {
		page, err := v.get(ctx, next)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Get("Members").Array()...)
		next = text(page, nextPage)
		descending := len(all) > 1 && isLater(all[0], all[len(all)-1])
		switch {
		case descending && (next == "" || pages == maxPages || !v.log.Begun || slices.ContainsFunc(all, v.log.isNewest)):
			slices.Reverse(all)
			return all, nil
		case next == "" || len(page.Get("Members").Array()) == 0:
			return all, nil
		case pages == maxPages:
			return nil, fmt.Errorf("it has more than %d pages; clear it on the management controller", maxPages)
		}
	}
}

func idOf(entry gjson.Result) string { return cmp.Or(text(entry, "Id"), path.Base(linkOf(entry))) }

// keyOf identifies an entry. It includes the time, since a log that was cleared uses its IDs again.
func keyOf(entry gjson.Result) string { return idOf(entry) + " " + text(entry, "Created") }

func (l *eventLog) isNewest(entry gjson.Result) bool { return keyOf(entry) == l.newest }

// isLater reports whether entry a is newer than b. It compares the IDs if they are numbers, since a
// controller's clock may have been set back.
func isLater(a, b gjson.Result) bool {
	idA, errA := strconv.ParseUint(idOf(a), 10, 64)
	idB, errB := strconv.ParseUint(idOf(b), 10, 64)
	if errA == nil && errB == nil {
		return idA > idB
	}
	return text(a, "Created") > text(b, "Created")
}
