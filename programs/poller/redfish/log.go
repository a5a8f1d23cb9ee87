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

// eventLog records how far a server's event log has been read.
type eventLog struct {
	server.Log
	// entriesPath is the path of the log's entries. It is empty until a log is found.
	entriesPath string
	// newestKey is the entryKey of the last entry that was reported.
	newestKey string
	omitted   int // how many new entries the last poll left out
}

// addToReading adds the results of readLog to r.
func (l *eventLog) addToReading(r *kind.Reading, entries []server.Entry, err error) {
	switch {
	case err != nil:
		r.MarkUnread("event_log", err)
		r.AddFinding("Its event log could not be read: %v.", err)
	case l.entriesPath == "":
		r.AddFinding("It offers no event log.")
	default:
		l.Add(r, entries)
		r.Omitted["event"] = l.omitted
	}
}

// findLog chooses one of the logs of the system and its managers, and returns the path of that
// log's entries, or "" if there is no log. It prefers the log of hardware events to the logs of
// logins, boot codes and the like.
func (c *connection) findLog(ctx context.Context, system gjson.Result) (string, error) {
	managers, err := c.followLinks(ctx, system.Get("Links.ManagedBy").Array())
	if len(managers) == 0 && err == nil {
		managers, err = c.readCollection(ctx, c.root.Get("Managers"))
	}

	errs := []error{err}
	bestRank := 0
	entriesPath := ""
	for _, owner := range append([]gjson.Result{system}, managers...) {
		services, err := c.readCollection(ctx, owner.Get("LogServices"))
		errs = append(errs, err)
		for _, service := range services {
			// A log whose ID is not in the list has the rank 1. The later an ID comes in the list,
			// the higher its rank.
			rank := 2 + slices.Index([]string{"log", "log1", "standardlog", "platformlog", "eventlog", "sel", "iml"}, strings.ToLower(textAt(service, "Id")))
			if rank == 1 && textAt(service, "LogEntryType") == "SEL" {
				rank = 2
			}
			if rank > bestRank && linkOf(service.Get("Entries")) != "" {
				bestRank = rank
				entriesPath = linkOf(service.Get("Entries"))
			}
		}
	}

	// If only a log of unknown purpose was found, or none, an error may have hidden a better log.
	isUnavailable := func(err error) bool {
		return statusOf(err) == http.StatusNotFound || statusOf(err) == http.StatusForbidden
	}
	if err := cmp.Or(slices.DeleteFunc(errs, isUnavailable)...); err != nil && bestRank < 2 {
		return "", err
	}
	return entriesPath, nil
}

// readLog returns the log entries that have been added since the last poll, oldest first.
func (c *connection) readLog(ctx context.Context, system gjson.Result) (result []server.Entry, err error) {
	l := &c.log
	if l.entriesPath == "" {
		if l.entriesPath, err = c.findLog(ctx, system); l.entriesPath == "" {
			return nil, err
		}
	}

	allEntries, err := c.readLogPages(ctx)
	if err != nil {
		if statusOf(err) == http.StatusNotFound {
			l.entriesPath = ""
		}
		return nil, err
	}

	// If the newest known entry is gone, the log was cleared, and all entries are new.
	newEntries := allEntries[1+slices.IndexFunc(allEntries, l.isNewest):]
	limit := server.FirstEntries
	if l.ReadBefore {
		limit = server.MaxEntries
		l.omitted = max(0, len(newEntries)-server.MaxEntries)
	}
	entries, err := c.followLinks(ctx, newEntries[max(0, len(newEntries)-limit):])
	if err != nil && statusOf(err) != http.StatusNotFound {
		return nil, err
	}

	l.newestKey = ""
	if len(allEntries) > 0 {
		l.newestKey = entryKey(allEntries[len(allEntries)-1])
	}

	for _, e := range entries {
		severity := map[server.Health]string{server.Warning: "warning", server.Failed: "critical"}[parseHealth(textAt(e, "Severity", "MessageSeverity"))]
		result = append(result, server.Entry{ID: entryID(e), Time: textAt(e, "Created", "EventTimestamp"), Severity: cmp.Or(severity, "info"), Text: textAt(e, "Message", "MessageId", "Name")})
	}
	return result, nil
}

// readLogPages returns the log's entries, or references to them, oldest first. If the controller
// lists the newest entry first, readLogPages stops as soon as it has the pages that it needs.
func (c *connection) readLogPages(ctx context.Context) (all []gjson.Result, _ error) {
	next := c.log.entriesPath
	for pages := 1; ; pages++ {
		page, err := c.getResource(ctx, next)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Get("Members").Array()...)
		next = textAt(page, nextPageLink)

		descending := len(all) > 1 && isLater(all[0], all[len(all)-1])
		switch {
		// The newest entries come first. No further pages are needed in the first poll, or once the
		// last reported entry has been found.
		case descending && (next == "" || pages == maxPages || !c.log.ReadBefore || slices.ContainsFunc(all, c.log.isNewest)):
			slices.Reverse(all)
			return all, nil
		case next == "" || len(page.Get("Members").Array()) == 0:
			return all, nil
		case pages == maxPages:
			return nil, fmt.Errorf("it has more than %d pages; clear it on the management controller", maxPages)
		}
	}
}

func entryID(entry gjson.Result) string { return cmp.Or(textAt(entry, "Id"), path.Base(linkOf(entry))) }

// entryKey returns a string that identifies an entry. It includes the time, since a log that was
// cleared reuses its IDs.
func entryKey(entry gjson.Result) string { return entryID(entry) + " " + textAt(entry, "Created") }

func (l *eventLog) isNewest(entry gjson.Result) bool { return entryKey(entry) == l.newestKey }

// isLater reports whether entry a is newer than b. It compares the IDs if they are numbers, since a
// controller's clock may have been set back.
func isLater(a, b gjson.Result) bool {
	idA, errA := strconv.ParseUint(entryID(a), 10, 64)
	idB, errB := strconv.ParseUint(entryID(b), 10, 64)
	if errA == nil && errB == nil {
		return idA > idB
	}
	return textAt(a, "Created") > textAt(b, "Created")
}
